package broker

import (
	"slices"
	"sort"

	"purgelab/model/operation"
	"purgelab/model/search"
)

// volume is the number and size of some messages.
type volume struct{ messages, bytes int64 }

func (v volume) plus(w volume) volume  { return volume{v.messages + w.messages, v.bytes + w.bytes} }
func (v volume) minus(w volume) volume { return volume{v.messages - w.messages, v.bytes - w.bytes} }

func (v volume) reaches(l *Limits) bool {
	return l.Messages > 0 && v.messages >= l.Messages || l.Bytes > 0 && v.bytes >= l.Bytes
}

func (v volume) exceeds(l *Limits) bool { return v.minus(volume{1, 1}).reaches(l) }

func volumeOf(m *message) volume { return volume{1, m.size} }

// expiries returns the earliest possible retention schedule, as pairs of a time and an offset. From
// that time on, retention may remove the messages below that offset. A message at an unknown offset
// may expire as early as the message before it. A message whose append is not in the history may
// expire at any time.
func (p *History) expiries() (list highWater) {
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
func (p *History) displacements() []int64 {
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
		k := n + sort.Search(len(through)-n, func(k int) bool { return through[n+k].minus(through[n]).plus(others).reaches(&p.Limits) })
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
func (p *History) addExpiries() {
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
func (p *History) noCause(object string) string {
	if p.Limits.isSet() {
		return "no request or limit removed" + object
	}
	return "no request removed" + object
}

// superseded lists, newest first, the entries that exceed the limit on messages per subject.
func (p *History) superseded(entries []entry) (out []entry) {
	if !p.compacts() {
		return nil
	}
	newer := map[string]int{}
	for _, e := range slices.Backward(entries) {
		if newer[e.subject]++; newer[e.subject] > p.Limits.PerSubject && e.subject != "" {
			out = append(out, e)
		}
	}
	return out
}

// expiresApart reports whether poll o may miss messages that have reached their maximum age although
// the leader still stores them. A consumer may read from another replica, and each replica expires
// messages by its own timer.
func (p *History) expiresApart(o *operation.Op) bool {
	return p.Limits.Aged != nil && p.LaggingConsumers && consumes(o)
}
