package script

import (
	"cmp"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/model/op"
	"purgelab/model/operation"
)

const (
	// pace is the granularity of wait steps: one is added once this much history time has passed.
	pace = 200 * time.Millisecond
	// unknownLatency is how long a request without an answer counts as in flight.
	unknownLatency = 20 * time.Millisecond
)

// timed is a step with its start and end times in the history, in microseconds.
type timed struct {
	Step
	from, to int64
}

// Transcribe converts a history, up to the time end, into script steps: its requests in call order,
// its faults, and the points at which the broker had caught up. Requests that overlapped stay
// concurrent, and wait steps preserve the timing. Beyond MaxSteps, the earliest steps are dropped.
func Transcribe(ops []operation.Op, faults []fault.Event, end int64) []Step {
	events := slices.Concat(requests(ops), faultSteps(faults))
	slices.SortStableFunc(events, func(a, b timed) int { return cmp.Compare(a.from, b.from) })
	var steps []Step
	var first, previous timed // the step that began the latest race, and the latest step
	racers, waited := 0, int64(0)
	for _, e := range events {
		if e.from > end {
			break
		}
		if e.Races = e.from < first.to && (racers < MaxRacers || e.IsFault()) && mayRace(steps, &e.Step); e.Races {
			e.Delay = time.Duration(e.from-previous.from) * time.Microsecond
			racers++
		} else {
			first, racers = e, 1
			if gap := time.Duration(e.from-waited) * time.Microsecond; gap >= pace {
				if len(steps) > 0 {
					steps = append(steps, Step{Verb: Wait, Delay: min(gap, 25*pace).Round(pace)})
				}
				waited = e.from
			}
		}
		steps, previous = append(steps, e.Step), e
	}
	whole := Script{Steps: steps}
	return whole.lastSteps(MaxSteps).Steps
}

func faultSteps(faults []fault.Event) (steps []timed) {
	for _, f := range faults {
		switch {
		case !f.Effect:
		case f.Fault == Elect || f.Fault == Snapshot || f.Fault == KillCatchUp:
			steps = append(steps, timed{Step: Step{Verb: f.Fault}, from: f.From})
		default:
			steps = append(steps,
				timed{Step: Step{Verb: fault.Named(f.Fault).Verb, Role: f.Role}, from: f.From},
				timed{Step: Step{Verb: Heal}, from: f.To})
		}
	}
	return steps
}

// stored holds the position and timestamp that the broker gave to an appended message. A script
// expresses other positions and timestamps relative to such messages.
type stored struct {
	name op.Payload
	at   *operation.Position
	time *op.Timestamp
}

func requests(ops []operation.Op) (steps []timed) {
	var messages []stored
	settled := int64(operation.Never)
	for i := range ops {
		o := &ops[i]
		if o.Settled() && o.Under().Settled != settled {
			settled = o.Under().Settled
			steps = append(steps, timed{Step: Step{Verb: CatchUp}, from: settled})
		}
		// A step repeats its re-creation by itself.
		if o.Outcome == operation.NoEffect || o.F == operation.RecreateTopic && o.Again {
			continue
		}
		s := Step{Verb: o.F, Ask: o.Ask, Line: o.Line}
		s.Ask.Session, s.Ask.Sequence, s.Ask.Intent, s.Ask.Incarnation, s.Ask.Expected = 0, nil, 0, 0, nil
		s.Ask.Gradual, s.Ask.Wire = false, nil // the client sets them, according to the settings of the replay
		if s.Ask.Key != "" && s.Ask.Key != operation.NewConsumer && !slices.Contains(adapter.Keys, s.Ask.Key) {
			s.Ask.Key = adapter.Keys[0] // replaces a channel's name with a standard consumer
		}
		if s.isAck() {
			s.Ask.Payloads = s.Ask.Payloads[:1] // a cumulative ack also records the messages that it covers
		}
		if s.isPull() {
			s.Ask.Subject = "" // the subject is the consumer's filter, not an argument
		}
		// Positions up to 0 have a meaning of their own, such as the end of the log.
		if at := s.Ask.At; at != nil && (at.Offset > 0 || !at.Bare()) {
			s.At = nearest(messages, func(m stored) (int64, bool) { return distance(m.at, at) })
		}
		if t := s.Ask.Timestamp; t != nil && *t > 0 && o.F != operation.Append {
			s.Time = nearest(messages, func(m stored) (int64, bool) {
				if m.time == nil {
					return 0, false
				}
				return int64(*t - *m.time), true
			})
		}
		to := o.Return
		if to == operation.Never {
			to = o.Call + unknownLatency.Microseconds()
		}
		steps, messages = append(steps, timed{s, o.Call, to}), append(messages, storedBy(o)...)
		learnTimes(messages, o.Answer.Records)
	}
	return steps
}

// learnTimes gives the messages whose append reported no timestamp the one that a poll shows.
func learnTimes(messages []stored, read []operation.Record) {
	for _, r := range read {
		for i := len(messages) - 1; i >= 0 && r.Timestamp != nil; i-- {
			if m := &messages[i]; m.name == r.Payload {
				m.time = cmp.Or(m.time, r.Timestamp)
				break
			}
		}
	}
}

// storedBy returns the messages of an acknowledged append. The reply has only the first message's
// position; the others are derived from it if positions are numbers.
func storedBy(o *operation.Op) (messages []stored) {
	if o.F != operation.Append || o.Answer.Code != op.OK {
		return nil
	}
	at := o.Answer.Position
	for _, name := range o.Ask.Payloads {
		messages = append(messages, stored{name, at, o.Answer.Timestamp})
		at = moved(at, 1)
	}
	return messages
}

// moved returns the given log position advanced by offset messages. It returns nil if the position is
// nil. It also returns nil for an opaque message ID, which allows no arithmetic, unless offset is 0.
func moved(at *operation.Position, offset int64) *operation.Position {
	if at == nil || at.Opaque() && offset != 0 {
		return nil
	}
	to := *at
	to.Offset = max(to.Offset+offset, 0)
	return &to
}

// distance returns the second log position minus the first, in messages. It returns false if they
// cannot be subtracted, for example because they are in different generations.
func distance(from, to *operation.Position) (int64, bool) {
	if from == nil || from.Opaque() != to.Opaque() {
		return 0, false
	}
	offset := to.Offset - from.Offset
	return offset, *moved(from, offset) == *to
}

// nearest converts a log position or a timestamp into a reference to the closest message, so that
// it stays meaningful when a script is replayed. The callback returns the value's signed distance
// from a message. Of equally close messages, the newest is chosen.
func nearest(messages []stored, offset func(stored) (int64, bool)) (best Reference) {
	for _, m := range slices.Backward(messages) {
		n, ok := offset(m)
		if ok && (best.Message == "" || max(n, -n) < max(best.Offset, -best.Offset)) {
			best = Reference{m.name, n}
		}
		if ok && n == 0 {
			break
		}
	}
	return best
}

// SincePreviousTopic returns a copy of a history that begins with the creation of the topic before the one that exists at a
// time. That topic may have left something behind.
func SincePreviousTopic(ops []operation.Op, at int64) []operation.Op {
	var previous, current int64
	for _, o := range ops {
		if o.F == operation.RecreateTopic && !o.Again && o.Call < at {
			previous, current = current, o.Call
		}
	}
	return slices.DeleteFunc(slices.Clone(ops), func(o operation.Op) bool { return o.Call < previous })
}
