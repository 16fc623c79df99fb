package machine

import (
	"slices"
	"sort"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Volume is the number and size of some messages.
type Volume struct{ messages, bytes int64 }

// Plus returns the sum of v and w.
func (v Volume) Plus(w Volume) Volume { return Volume{v.messages + w.messages, v.bytes + w.bytes} }

// Minus returns the difference of v and w.
func (v Volume) Minus(w Volume) Volume { return Volume{v.messages - w.messages, v.bytes - w.bytes} }

// Reaches reports whether v is at or above a limit on the number or the size of messages.
func (v Volume) Reaches(l *broker.Limits) bool {
	return l.Messages > 0 && v.messages >= l.Messages || l.Bytes > 0 && v.bytes >= l.Bytes
}

// Exceeds reports whether v is above a limit on the number or the size of messages.
func (v Volume) Exceeds(l *broker.Limits) bool { return v.Minus(Volume{1, 1}).Reaches(l) }

// VolumeOf measures one message.
func VolumeOf(m *Message) Volume { return Volume{1, m.Size} }

// expiries returns the earliest possible retention schedule, as pairs of a time and an offset. From
// that time on, retention may remove the messages below that offset. A message at an unknown offset
// may expire as early as the message before it. A message whose append is not in the history may
// expire at any time.
func (p *History) expiries() (list offsets.HighWater) {
	if p.Limits.Aged == nil && !p.Limits.Stated && (p.Kind != broker.Log || p.Limits.Messages == 0 && p.Limits.Bytes == 0) || p.ReusesOffsets() {
		return nil
	}
	due, later := p.displacements(), int64(search.Forever)
	for n, m := range slices.Backward(p.ByPosition) {
		if p.Limits.Aged != nil && m.AppendedBy != NoOp {
			due[n] = min(due[n], min(p.Limits.Aged(p.Ops[m.AppendedBy].Call), search.Forever-1)+1)
		}
		// A stream's timestamps are in order. In a log, an older message may follow a newer one, and
		// may expire once a deletion has removed the newer one.
		if p.Kind == broker.Log && m.AppendedBy != NoOp {
			later = min(later, due[n])
			due[n] = later
		}
	}
	if p.Limits.Stated {
		p.applyStatedLimits(due)
	}
	list = offsets.HighWater{{Time: 0, End: offsets.Infinite}}
	for n, m := range p.ByPosition {
		if last := &list[len(list)-1]; m.AppendedBy != NoOp && due[n] > last.Time {
			last.End = m.At
			list = append(list, offsets.TimedEnd{Time: due[n], End: offsets.Infinite})
		}
	}
	return list
}

// displacements returns the earliest time at which size-based retention may remove each message whose
// offset is known, or Forever. That is when enough newer messages have been sent to reach the limit.
// An append counts from its call, even if it is later lost, because a leader also counts unreplicated
// messages.
func (p *History) displacements() []int64 {
	due := slices.Repeat([]int64{search.Forever}, len(p.ByPosition))
	if p.Kind != broker.Log {
		return due
	}
	unplaced := slices.DeleteFunc(slices.Clone(p.Messages), func(m *Message) bool { return m.At != offsets.Unknown || m.AppendedBy == NoOp })
	through := make([]Volume, len(p.ByPosition)) // through[n] measures placed[:n+1]
	var total Volume
	for n, m := range p.ByPosition {
		total = total.Plus(VolumeOf(m))
		through[n] = total
	}
	// filled returns the call time of the append with which the messages after placed[n], plus
	// others, reach a size limit.
	filled := func(n int, others Volume) int64 {
		k := n + sort.Search(len(through)-n, func(k int) bool { return through[n+k].Minus(through[n]).Plus(others).Reaches(&p.Limits) })
		switch {
		case k == len(through):
			return search.Forever
		case p.ByPosition[k].AppendedBy == NoOp:
			return 0
		}
		return p.Ops[p.ByPosition[k].AppendedBy].Call
	}
	for n, m := range p.ByPosition {
		var others Volume
		without := filled(n, Volume{})
		for _, u := range unplaced {
			if m.AppendedBy != NoOp && p.Ops[u.AppendedBy].Call < without && p.Latest(u.AppendedBy) >= p.Ops[m.AppendedBy].Call {
				others = others.Plus(VolumeOf(u))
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
func (p *History) addExpiries() {
	var last int64
	for i := range p.Ops {
		if o := &p.Ops[i]; request.Answered(o) {
			last = max(last, o.Return)
		}
	}
	for n := 1; n < len(p.Expiry) && p.Expiry[n].Time <= last; n++ {
		at, _ := p.PlacedAt(p.Expiry[n-1].End)
		s := search.Step{Op: p.ByPosition[at].PlacedBy, Call: p.Expiry[n].Time, Return: p.Expiry[n].Time, Hi: search.Unbounded, Flags: search.Commutes}
		p.Push(s, Part{Phase: Expiry, Nth: int32(n)})
	}
}

// NoCause builds a phrase for the report of a lost message. For example, NoCause(" it") returns "no
// request removed it", or "no request or limit removed it" if retention limits are set.
func (p *History) NoCause(object string) string {
	if p.Limits.IsSet() {
		return "no request or limit removed" + object
	}
	return "no request removed" + object
}

// Superseded lists, newest first, the entries that exceed the limit on messages per subject.
func (p *History) Superseded(entries []Entry) (out []Entry) {
	if !p.Compacts() {
		return nil
	}
	newer := map[string]int{}
	for _, e := range slices.Backward(entries) {
		newer[e.Subject]++
		if newer[e.Subject] > p.Limits.PerSubject && e.Subject != "" {
			out = append(out, e)
		}
	}
	return out
}

// ExpiresApart reports whether poll o may miss messages that have reached their maximum age although
// the leader still stores them. A consumer may read from another replica, and each replica expires
// messages by its own timer.
func (p *History) ExpiresApart(o *operation.Op) bool {
	return p.Limits.Aged != nil && p.LaggingConsumers && request.Consumes(o)
}
