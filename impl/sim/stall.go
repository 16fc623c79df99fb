package sim

import (
	"math/rand/v2"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// With Options.Stalls, a replica's disk work hangs for longer than an election, while ticks and
// messages keep arriving. A leader is then deposed, or a snapshot withdrawn, between two steps that
// are normally microseconds apart. Each run stalls after one kind of event.

// stalls schedules injected pauses in a replica's disk work.
type stalls struct {
	rand  *rand.Rand
	after observe.Event // stalls follow events with this Action and Asks
	count int
	due   bool // the current step had such an event
}

var stallPoints = []observe.Event{
	{Action: "Commit", Asks: op.Poll}, {Action: "Commit", Asks: op.Poll}, {Action: "Commit", Asks: op.Purge}, {Action: "Commit", Asks: op.Append},
	{Action: "PurgeBegin"}, {Action: "PurgeSwitch"}, {Action: "BecomeLeader"}, {Action: "ChangeMembers"},
	{Action: "OfferTransfer"}, {Action: "StageManifest"}, {Action: "Answer"},
}

const minStall, maxStall = 300 * Millisecond, 900 * Millisecond

func (c *Cluster) initStalls() {
	if s := &c.stalls; c.o.Stalls > 0 {
		s.rand = Split(c.o.Seed, "stalls")
		s.after = stallPoints[s.rand.IntN(len(stallPoints))]
	}
}

// noteStallPoint decides whether a replica's disk work should hang after trace event e. The hang outlasts
// an election, so the leader can change between two actions that are normally microseconds apart. Each
// run picks one event type that may trigger a hang. If that type is a commit, only the leader hangs.
func (c *Cluster) noteStallPoint(e *observe.Event) {
	s := &c.stalls
	if e.Action == s.after.Action && e.Asks == s.after.Asks && (e.Action != "Commit" || e.Replica == c.trace.leader[e.Partition]) {
		s.due = s.count < c.o.Stalls && !c.patient && s.rand.IntN(3) == 0
	}
}

// stall returns the injected delay, if any, for a replica's next piece of disk work.
func (c *Cluster) stall() int64 {
	s := &c.stalls
	if !s.due {
		return 0
	}
	s.count++
	return minStall + s.rand.Int64N(maxStall-minStall)
}
