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
	*env

	rand  *rand.Rand
	after observe.Event // stalls follow events with this Action and Asks
	count int
	due   bool // the current step had such an event
}

var stallPoints = []observe.Event{
	{Action: observe.Commit, Asks: op.Poll}, {Action: observe.Commit, Asks: op.Poll}, {Action: observe.Commit, Asks: op.Purge}, {Action: observe.Commit, Asks: op.Append},
	{Action: observe.PurgeBegin}, {Action: observe.PurgeSwitch}, {Action: observe.BecomeLeader}, {Action: observe.ChangeMembers},
	{Action: observe.OfferTransfer}, {Action: observe.StageManifest}, {Action: observe.Answer},
}

const minStall, maxStall = 300 * Millisecond, 900 * Millisecond

func newStalls(env *env) *stalls {
	s := &stalls{env: env, rand: Split(env.o.Seed, "stalls")}
	s.after = stallPoints[s.rand.IntN(len(stallPoints))]
	return s
}

// noteStallPoint decides whether a replica's disk work should hang after trace event e. The hang outlasts
// an election, so the leader can change between two actions that are normally microseconds apart. Each
// run picks one event type that may trigger a hang. If that type is a commit, only the leader hangs.
func (s *stalls) noteStallPoint(e *observe.Event, leader int) {
	if e.Action == s.after.Action && e.Asks == s.after.Asks && (e.Action != observe.Commit || e.Replica == leader) {
		s.due = s.count < s.o.Stalls && !s.patient && s.rand.IntN(3) == 0
	}
}

// stall returns the injected delay, if any, for a replica's next piece of disk work.
func (s *stalls) stall() int64 {
	if !s.due {
		return 0
	}
	s.count++
	return minStall + s.rand.Int64N(maxStall-minStall)
}
