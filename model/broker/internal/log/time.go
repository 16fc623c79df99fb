package log

import (
	"cmp"
	"slices"
	"sort"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// timeFacts indexes the offsets and timestamps that appear in a history. The linearizability checker
// uses it to guess the timestamp of an append that got no reply. It does so only if no reply in the
// history omits a field (Rules.Complete).
type timeFacts struct {
	// ends maps a generation, or anyGeneration, to the highest end offset that an operation may need.
	ends map[int64]int64
	// appends are the acknowledged appends, sorted by position.
	appends []placedAppend
	// shown holds, by position, the timestamps from replies that do not include the payload.
	shown map[logPosition][]int64
	// asked are the times from which polls of unknown outcome read, sorted.
	asked []int64
}

type placedAppend struct{ at, timestamp int64 }

type logPosition struct{ generation, offset int64 }

func (m *Model) findTimes() {
	f := timeFacts{ends: map[int64]int64{}, shown: map[logPosition][]int64{}}
	needs := func(at *operation.Position, end int64) {
		g := int64(anyGeneration)
		if offsets.IsTagged(at) {
			g = int64(at.Generation)
		}
		if end > f.ends[g] {
			f.ends[g] = end
		}
	}
	for i := range int32(len(m.Ops)) {
		o := &m.Ops[i]
		if at := o.Ask.Expected; at != nil {
			needs(at, at.Offset+1)
		}
		if unseen := !request.Answered(o) || o.Again && m.RollsBack; unseen && !request.IsRead(o) && o.Outcome != operation.NoEffect {
			if at := o.Ask.At; at != nil {
				needs(at, at.Offset+1)
			}
			if o.F == operation.Poll && o.Ask.Strategy == op.AtTimestamp {
				f.asked = append(f.asked, m.AskedTime(o))
			}
		}
		if !request.Answered(o) {
			continue
		}
		at := o.Answer.Position
		needs(m.shownPosition(i), m.neededEnd(i).Lo)
		if at == nil {
			continue
		}
		switch e, known := m.eraOf(at.Incarnation); {
		case o.F == operation.NewIncarnation:
			needs(at, *o.Answer.End)
			needs(o.Answer.Agreed, o.Answer.Agreed.Offset)
		case o.F == operation.Append && request.Granted(o) && known && (offsets.IsTagged(at) || m.monotone) && !m.resent(o):
			f.appends = append(f.appends, placedAppend{e.pack(int64(at.Generation), at.Offset), m.Stamp(o.Answer.Timestamp)})
		case o.F == operation.ListOffsets && o.Ask.Which == op.OffsetForTimestamp:
			f.show(at, m.Stamp(o.Answer.Timestamp))
		case o.Answer.Code == op.Gone && o.Ask.Strategy == op.AtTimestamp:
			f.show(at, m.AskedTime(o))
		}
	}
	slices.SortFunc(f.appends, func(a, b placedAppend) int { return cmp.Compare(a.at, b.at) })
	slices.Sort(f.asked)
	m.times = f
}

func (f *timeFacts) show(at *operation.Position, timestamp int64) {
	key := logPosition{int64(at.Generation), at.Offset}
	f.shown[key] = append(f.shown[key], timestamp)
}

// batchTime returns the timestamp of the messages that x appends. If no reply in the history reveals
// it, the result is the constant unknown.
func (m *Model) batchTime(x *machine.Execution) int64 {
	for _, written := range m.MessagesOf[x.Index] {
		if written.Timestamp != offsets.Unknown && !x.IsCopy() {
			return written.Timestamp
		}
	}
	return offsets.Unknown
}

// timestampsOf lists candidate timestamps for an append that got no reply: the lowest possible one,
// and those that appear in other operations. The linearizability checker tries each.
//
// An empty list means that the append need not be tried in state s. Either its offsets belong to an
// acknowledged append, or no other operation depends on it.
func (m *Model) timestampsOf(s *logState, x *machine.Execution) []int64 {
	f, g, batch := &m.times, s.generation.Lo, m.MessagesOf[x.Index]
	latest := int64(offsets.Infinite)
	n := sort.Search(len(f.appends), func(n int) bool { return f.appends[n].at >= s.era.pack(g, s.end) })
	if n < len(f.appends) && f.appends[n].at < s.era.pack(anyGeneration, 0) && s.era.pack(g, s.end) < s.era.pack(g, offsets.Infinite) {
		if f.appends[n].at < s.era.pack(g, s.end+int64(len(batch))) {
			return nil
		}
		latest = f.appends[n].timestamp
	}
	var stamps []int64
	for k, written := range batch {
		at := logPosition{offset: s.end + int64(k)}
		if m.tagged {
			at.generation = g
		}
		stamps = append(append(stamps, m.Sightings[written.Payload]...), f.shown[at]...)
	}
	needed := s.end < max(f.ends[g], f.ends[anyGeneration]) || s.start.Hi >= s.end || m.sequenced(x.Op)
	if needed {
		stamps = append(stamps, s.timestamp)
	}
	first, _ := slices.BinarySearch(f.asked, s.timestamp+1)
	last, _ := slices.BinarySearch(f.asked, latest+1)
	var out []int64
	for _, t := range append(stamps, f.asked[first:max(first, last)]...) {
		if (t > s.timestamp || needed && t == s.timestamp) && t <= latest && !slices.Contains(out, t) {
			out = append(out, t)
		}
	}
	return out
}

// firstAtTime checks that an offset is that of the first readable message at or after the
// requested time, as far as the timestamps are recorded.
func (x *logStep) firstAtTime(offset int64) bool {
	asked := x.model.AskedTime(x.Op)
	if asked == offsets.Unknown || x.model.Stale(x.Op) {
		return true
	}
	i := machine.Seek(x.entries, offset)
	if i < len(x.entries) && x.entries[i].Offset == offset {
		if e := x.entries[i]; e.Stamp != offsets.Unknown && e.Stamp < asked {
			return x.Reject(broker.WrongLookup, machine.By(e.AppendedBy, e.StampedBy), "the look-up for time %d found %s, which has timestamp %d", asked, e.Message, e.Stamp)
		}
	}
	for _, e := range slices.Backward(x.entries[:i]) {
		switch {
		case e.Offset < x.start.Lo:
			return true
		case e.Stamp >= asked:
			return x.startFits(offsets.AtLeast(e.Offset+1)) || x.Reject(broker.WrongLookup, machine.By(e.AppendedBy, e.StampedBy, x.startBy),
				"the look-up for time %d did not find %s at offset %d, which has timestamp %d", asked, e.Message, e.Offset, e.Stamp)
		case e.Stamp != offsets.Unknown && !x.model.ProducerTime:
			return true
		}
	}
	return true
}

// offsetAtTime returns the offset of the first message at or after the poll's timestamp, even if
// that message is below the log's start. The result is a range: a single offset if the history
// determines it, and otherwise all offsets.
func (x *logStep) offsetAtTime() offsets.Span {
	if !x.model.Complete || x.model.Holes {
		return offsets.AtLeast(0)
	}
	asked := x.model.AskedTime(x.Op)
	if i := sort.Search(len(x.entries), func(i int) bool { return x.entries[i].Stamp >= asked }); i < len(x.entries) {
		return offsets.Exactly(x.entries[i].Offset)
	}
	return offsets.Exactly(x.end)
}
