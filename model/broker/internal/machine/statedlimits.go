package machine

import (
	"cmp"
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// hasStatedLimits reports whether the limits that the history states for its topic may have removed a message. That
// may be one from before the history, whose age is unknown.
func (p *History) hasStatedLimits() bool {
	if p.Kind != broker.Log || !p.Any(func(o *operation.Op) bool { return o.Wire().Limited }) {
		return false
	}
	n := slices.IndexFunc(p.ByPosition, func(m *Message) bool { return m.AppendedBy != NoOp })
	beginsEmpty := p.Creation != NoOp || n >= 0 && p.ByPosition[n].At == 0
	return !beginsEmpty && p.Excerpt == broker.Whole || p.Any(func(o *operation.Op) bool { return o.Wire().Expires != nil })
}

// applyStatedLimits lowers the times at which the messages of p.ByPosition may be removed. Retention removes only the
// oldest ones, so a message that stays protects the later ones until a deletion may have removed it.
func (p *History) applyStatedLimits(due []int64) {
	deletions := p.EffectiveByCall(func(o *operation.Op) bool { return o.Removes() && !request.Refused(o) })
	slices.SortStableFunc(deletions, func(a, b int32) int { return cmp.Compare(highestCutoff(&p.Ops[b]), highestCutoff(&p.Ops[a])) })
	deleted, protects := int64(search.Forever), false
	for n, m := range slices.Backward(p.ByPosition) {
		if m.AppendedBy == NoOp {
			continue
		}
		for ; len(deletions) > 0 && highestCutoff(&p.Ops[deletions[0]]) > m.At; deletions = deletions[1:] {
			deleted = min(deleted, p.Ops[deletions[0]].Call)
		}
		if protects {
			due[n] = min(due[n], deleted)
		}
		if expires := p.Ops[m.AppendedBy].Expires(int(m.ID - p.MessagesOf[m.AppendedBy][0].ID)); expires != operation.Never {
			due[n], protects = min(due[n], expires), true
		}
	}
}

// highestCutoff returns an offset from which a removal has spared every message.
func highestCutoff(o *operation.Op) int64 {
	switch {
	case !request.DeletesAll(o):
		return offsets.Of(o.Ask.At)
	case o.Answer.Position != nil:
		return offsets.Of(o.Answer.Position)
	}
	return offsets.Infinite
}
