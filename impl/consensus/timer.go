package consensus

import "math/rand/v2"

const (
	// longTimeout is the number of ticks above which an election timeout includes a grace period.
	longTimeout = 100
	// drawnPart says which part of such a timeout is not the grace period: one in drawnPart.
	drawnPart = 5
)

// electionTimer decides when a member that does not lead campaigns.
//
// A member sends nothing while it waits for an fsync, so only a long election timeout sits out a slow disk. Raft's usual
// timer would then also delay the first election, and spread a failover over twice that timeout. A long timeout therefore
// has two parts. The first is drawn as usual. The second, the grace period, applies only while the member waits for a leader or
// for an election in progress. An early campaign cannot depose a leader, because its followers refuse the pre-vote.
type electionTimer struct {
	rand *rand.Rand
	// minimum + grace = Config.ElectionTicks. grace is 0 unless the timeout is long.
	minimum, grace int

	elapsed int  // ticks since the last reset
	timeout int  // in [minimum, 2*minimum)
	waiting bool // the grace period applies
}

func newElectionTimer(c Config) electionTimer {
	minimum := c.ElectionTicks
	if minimum > longTimeout {
		minimum /= drawnPart
	}
	return electionTimer{rand: c.Rand, minimum: minimum, grace: c.ElectionTicks - minimum}
}

// reset restarts the timer with a new random timeout.
func (t *electionTimer) reset(waiting bool) {
	t.elapsed, t.waiting = 0, waiting
	t.timeout = t.minimum + t.rand.IntN(t.minimum)
}

// tick advances the timer. A long timeout pauses while a candidate saves its own vote. Otherwise the timers of two rivals
// would both expire during their fsyncs, and they would split the next vote too.
func (t *electionTimer) tick(savingVote bool) {
	if !savingVote || t.grace == 0 {
		t.elapsed++
	}
}

// expired reports whether the member should campaign.
func (t *electionTimer) expired() bool {
	if t.waiting {
		return t.elapsed >= t.timeout+t.grace
	}
	return t.elapsed >= t.timeout
}
