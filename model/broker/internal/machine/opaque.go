package machine

import (
	"slices"

	"purgelab/model/broker/internal/offsets"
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
func (p *History) opaquePosition(offset int64) operation.Position {
	switch n := min(int(offset/rankStride), len(p.ids)); {
	case n <= 0:
		return *operation.OpaqueAt("an unrecorded position")
	case p.ids[n-1].Offset == offset:
		return *p.ids[n-1]
	default:
		return *operation.OpaqueAt("somewhere after " + p.ids[n-1].String())
	}
}

// Position is the inverse of Of.
func (p *History) Position(offset int64) operation.Position {
	if p.Opaque {
		return p.opaquePosition(offset)
	}
	if p.Ledgers {
		ledger := (offset + 1) >> offsets.EntryBits
		return operation.Position{Ledger: ledger, Offset: offset - ledger<<offsets.EntryBits}
	}
	return *operation.At(offset)
}
