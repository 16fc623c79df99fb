package broker

import (
	"slices"
	"sort"

	"purgelab/model/search"
)

// Limits are the retention limits, under which a broker may remove messages without a request. Zero
// sets no limit.
//
// A JetStream-style stream enforces its size limits before it acknowledges an append
// (stream_limits.go). Expiry by age, and all retention in a Kafka-style log, runs in the background
// and may be arbitrarily late. For those, the checker computes from the history the earliest time at
// which each message may be removed. After that time, a reply may show that the message is gone.
type Limits struct {
	Messages, Bytes int64
	// The size of a message is that of its payload, but at least PaddedTo, plus
	// MessageOverhead. The first message of an append also has AppendOverhead.
	PaddedTo, MessageOverhead, AppendOverhead int64
	// PerSubject is the number of messages that each subject keeps.
	PerSubject int
	// Aged maps an append's call time to the last instant at which its messages are within the age
	// limit.
	Aged func(called int64) int64
	// AckDeadline maps a delivery of a stream to the last instant of its ack wait. It removes
	// nothing; see stream_ackwait.go.
	AckDeadline func(delivered int64) int64
	// Unacked is a consumer's window: with that many unacknowledged messages, it gets no new one. It removes
	// nothing either; see stream_unacked.go.
	Unacked int64
}

// bySize reports whether an append can cause the removal of other messages.
func (l *Limits) bySize() bool { return l.Messages > 0 || l.Bytes > 0 || l.PerSubject > 0 }

func (l *Limits) isSet() bool { return l.bySize() || l.Aged != nil }

// RemovesByItself reports whether the broker may remove messages without a request.
func (r *Rules) RemovesByItself() bool { return r.Retention || r.Limits.isSet() }

// volume is the number and size of some messages.
type volume struct{ messages, bytes int64 }

func (v volume) plus(w volume) volume  { return volume{v.messages + w.messages, v.bytes + w.bytes} }
func (v volume) minus(w volume) volume { return volume{v.messages - w.messages, v.bytes - w.bytes} }

func (l *Limits) reachedBy(v volume) bool {
	return l.Messages > 0 && v.messages >= l.Messages || l.Bytes > 0 && v.bytes >= l.Bytes
}

func (l *Limits) exceededBy(v volume) bool { return l.reachedBy(v.minus(volume{1, 1})) }

func volumeOf(m *message) volume { return volume{1, m.size} }

// expiries returns the earliest possible retention schedule, as pairs of a time and an offset. From
// that time on, retention may remove the messages below that offset. A message at an unknown offset
// may expire as early as the message before it. A message whose append is not in the history may
// expire at any time.
func (p *Partition) expiries() (list highWater) {
	if p.Limits.Aged == nil && (p.Kind != Log || p.Limits.Messages == 0 && p.Limits.Bytes == 0) {
		return nil
	}
	due, later := p.displacements(), int64(search.Forever)
	for n, m := range slices.Backward(p.placed) {
		if p.Limits.Aged != nil && m.append != noOp {
			due[n] = min(due[n], min(p.Limits.Aged(p.Ops[m.append].Call), search.Forever-1)+1)
		}
		// A stream's timestamps are in order. In a log, an older message may follow a newer one, and
		// may expire once a deletion has removed the newer one.
		if p.Kind == Log && m.append != noOp {
			later = min(later, due[n])
			due[n] = later
		}
	}
	list = highWater{{0, infinite}}
	for n, m := range p.placed {
		if last := &list[len(list)-1]; m.append != noOp && due[n] > last.time {
			last.end = m.at
			list = append(list, timedEnd{due[n], infinite})
		}
	}
	return list
}

// displacements returns the earliest time at which size-based retention may remove each message whose
// offset is known, or Forever. That is when enough newer messages have been sent to reach the limit.
// An append counts from its call, even if it is later lost, because a leader also counts unreplicated
// messages.
func (p *Partition) displacements() []int64 {
	due := slices.Repeat([]int64{search.Forever}, len(p.placed))
	if p.Kind != Log {
		return due
	}
	unplaced := slices.DeleteFunc(slices.Clone(p.all), func(m *message) bool { return m.at != unknown || m.append == noOp })
	through := make([]volume, len(p.placed)) // through[n] measures placed[:n+1]
	var total volume
	for n, m := range p.placed {
		total = total.plus(volumeOf(m))
		through[n] = total
	}
	// filled returns the call time of the append with which the messages after placed[n], plus
	// others, reach a size limit.
	filled := func(n int, others volume) int64 {
		k := n + sort.Search(len(through)-n, func(k int) bool { return p.Limits.reachedBy(through[n+k].minus(through[n]).plus(others)) })
		switch {
		case k == len(through):
			return search.Forever
		case p.placed[k].append == noOp:
			return 0
		}
		return p.Ops[p.placed[k].append].Call
	}
	for n, m := range p.placed {
		var others volume
		without := filled(n, volume{})
		for _, u := range unplaced {
			if m.append != noOp && p.Ops[u.append].Call < without && p.latest(u.append) >= p.Ops[m.append].Call {
				others = others.plus(volumeOf(u))
			}
		}
		due[n] = filled(n, others)
	}
	return due
}

// addExpiries adds retention to the linearizability search. It inserts a pseudo-operation at each
// time when more messages become eligible for removal, up to the last reply. After it, those messages
// may be present or gone. It therefore never invalidates a reply, and the search can apply it without
// backtracking.
func (p *Partition) addExpiries() {
	var last int64
	for i := range p.Ops {
		if o := &p.Ops[i]; answered(o) {
			last = max(last, o.Return)
		}
	}
	for n := 1; n < len(p.expiry) && p.expiry[n].time <= last; n++ {
		at, _ := p.placedAt(p.expiry[n-1].end)
		s := search.Step{Op: p.placed[at].placedBy, Call: p.expiry[n].time, Return: p.expiry[n].time, Hi: search.Unbounded, Flags: search.Commutes}
		p.push(s, part{phase: expiry, nth: int32(n)})
	}
}

// noCause builds a phrase for the report of a lost message. For example, noCause(" it") returns "no
// request removed it", or "no request or limit removed it" if retention limits are set.
func (p *Partition) noCause(object string) string {
	if p.Limits.isSet() {
		return "no request or limit removed" + object
	}
	return "no request removed" + object
}
