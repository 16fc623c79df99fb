package broker

import (
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// rankStride is the distance between the synthetic offsets that replace non-numeric message IDs
// (Rules.Opaque). The checker needs numbers, so it maps a partition's nth lowest ID to n*rankStride.
// The gaps leave room for messages whose IDs the history does not record.
const rankStride = 1 << 24

// ranked assigns numeric offsets to the non-numeric message IDs in a history: the nth lowest ID gets
// n*rankStride. It returns a copy of ops with those offsets, and the sorted list of distinct IDs.
func ranked(ops []operation.Op) ([]operation.Op, []*operation.Position) {
	var ids []*operation.Position
	byText := map[string]*operation.Position{}
	share := func(at **operation.Position) {
		if *at == nil {
			return
		}
		text := (*at).String()
		if byText[text] == nil {
			byText[text] = operation.OpaqueAt(text)
			ids = append(ids, byText[text])
		}
		*at = byText[text]
	}
	ops = slices.Clone(ops)
	for i := range ops {
		o := &ops[i]
		share(&o.Ask.At)
		share(&o.Before)
		share(&o.Answer.Position)
		o.Answer.Records = slices.Clone(o.Answer.Records)
		for k := range o.Answer.Records {
			share(&o.Answer.Records[k].At)
		}
	}
	slices.SortFunc(ids, func(a, b *operation.Position) int { return a.Compare(*b) })
	for n, id := range ids {
		id.Offset = int64(n+1) * rankStride
	}
	return ops, ids
}

// opaquePosition returns the broker's message ID for one of the synthetic offsets that the checker
// uses in place of non-numeric IDs. If the offset matches no recorded ID, it returns a description
// such as "somewhere after ID".
func (p *Partition) opaquePosition(offset int64) operation.Position {
	switch n := min(int(offset/rankStride), len(p.ids)); {
	case n <= 0:
		return *operation.OpaqueAt("an unrecorded position")
	case p.ids[n-1].Offset == offset:
		return *p.ids[n-1]
	default:
		return *operation.OpaqueAt("somewhere after " + p.ids[n-1].String())
	}
}

// prepareOpaque preprocesses the history of a broker whose message IDs are ordered but not numeric.
// It collects the requested IDs that belong to no known message. Such a broker must accept any ID,
// so prepareOpaque also reports a refused purge or poll as a violation.
func (m *streamModel) prepareOpaque() {
	for i := range int32(len(m.Ops)) {
		o := &m.Ops[i]
		if _, placed := m.placedAt(offsetOf(o.Ask.At)); o.Ask.At != nil && !placed {
			m.vacant = append(m.vacant, offsetOf(o.Ask.At))
		}
		if refused(o) && (o.F == operation.Purge || o.F == operation.Poll && o.Answer.Code != op.NotFound) {
			m.report(WrongRefusal, i, by(), "the %s was refused with %s, but every position is valid", o.F, o.Answer.Code)
		}
	}
	slices.Sort(m.vacant)
	m.vacant = slices.Compact(m.vacant)
	inBatch := func(x *message) bool { return x.at == unknown && x.append != noOp && len(m.of[x.append]) > 1 }
	if len(m.vacant) > 0 && slices.ContainsFunc(m.all, inBatch) {
		m.vacant = nil // unrecordedOffset guesses one position per append
		m.Unsupported = "a batch has a message of unknown position, which may lie on either side of a requested position; record one message per append"
	}
}

// lowestEnd finds the last known message below the given offset, and returns its offset plus 1. It
// returns 0 if there is no such message.
func (p *Partition) lowestEnd(offset int64) int64 {
	if n, _ := p.placedAt(offset); n > 0 {
		return p.placed[n-1].at + 1
	}
	return 0
}

// unrecordedOffset guesses the offset of an appended message whose ID the history does not record.
// The candidates are the log's end, and each unused ID that a request mentions before the next known
// message. The checker tries them all; x.variant is the index of the current guess.
func (x *streamStep) unrecordedOffset() int64 {
	m := x.model
	vacant := notBelow(m.vacant, x.end+1)
	if n, _ := m.placedAt(x.end); n < len(m.placed) {
		vacant = vacant[:len(vacant)-len(notBelow(vacant, m.placed[n].at))]
	}
	if x.variants = len(vacant) + 1; x.variant == 0 {
		return x.end
	}
	return vacant[x.variant-1]
}
