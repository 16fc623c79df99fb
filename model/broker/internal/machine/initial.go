package machine

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// manyMessages is larger than the number of messages that any purge can remove.
const manyMessages = 1 << 32

// InitialEnds lists candidates for the log's end offset at the start of the history, the most likely
// first. It starts from the end offsets in the earliest replies. Appends with unrecorded offsets may have
// preceded those replies, so it also includes lower values, down by the number of such messages.
func (p *History) InitialEnds(empty int64, needs func(i int32) offsets.Span) []int64 {
	if p.Creation != NoOp {
		return []int64{empty}
	}
	until := int64(search.Forever)
	for i := range int32(len(p.Ops)) {
		if p.Ops[i].Call <= until && needs(i).Lo == needs(i).Hi {
			until = min(until, p.Deadline(i))
		}
	}
	var ends []int64
	highest, unplaced := empty, int64(0)
	for i := range int32(len(p.Ops)) {
		if o := &p.Ops[i]; o.Call <= until {
			need := needs(i)
			highest = max(highest, need.Lo)
			if need.Lo == need.Hi {
				ends = append(ends, need.Lo)
			} else if o.F == operation.Append && (p.Deadline(i) != search.Forever || len(p.ByPosition) == 0 && o.Outcome == operation.Unknown) {
				unplaced += int64(len(o.Ask.Payloads))
			}
		}
	}
	ends = append(ends, highest)
	if until == search.Forever {
		ends = slices.Concat(ends, p.countedEnds(), p.namedEnds())
	}
	if p.Excerpt != broker.Whole && until == search.Forever {
		ends = append(ends, highest+manyMessages) // no reply shows the end
	}
	slices.Sort(ends)
	var out []int64
	seen := map[int64]bool{}
	for _, end := range append(ends, empty) {
		for e := max(end-unplaced, empty); e <= end; e++ {
			if !seen[e] {
				seen[e], out = true, append(out, e)
			}
		}
	}
	return out
}

// namedEnds lists the ends that the requests of a history suggest if none of its messages has a position. The lowest and
// the highest offset that they name may be that of any message.
func (p *History) namedEnds() []int64 {
	var named []int64
	for o := range p.Operations {
		if at := offsets.Of(o.Ask.At); at > 0 && len(p.ByPosition) == 0 && !p.Opaque {
			named = append(named, at)
		}
	}
	if named == nil {
		return nil
	}
	return []int64{slices.Min(named), slices.Max(named) + 1}
}

// countedEnds lists the ends that a log may have had at its first count, in a history that shows none. Any
// position that the history names may have been the start.
func (p *History) countedEnds() (ends []int64) {
	first := slices.IndexFunc(p.Ops, func(o operation.Op) bool { return o.F == operation.Count && request.ChecksCount(&o) })
	for i := 0; first >= 0 && i < len(p.Ops); i++ {
		o := &p.Ops[i]
		named := []*operation.Position{o.Ask.At, o.Answer.Position}
		if len(o.Answer.Records) > 0 {
			named = append(named, o.Answer.Records[0].At)
		}
		for _, at := range named {
			if offsets.Of(at) > 0 {
				ends = append(ends, offsets.Of(at)+int64(*p.Ops[first].Answer.Count))
			}
		}
	}
	return ends
}
