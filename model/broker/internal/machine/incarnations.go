package machine

import (
	"math"

	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// showsUnansweredIncarnation reports whether replies show incarnations that no acknowledged request has begun, and
// whether a new-incarnation of unknown outcome can have begun each.
func (p *History) showsUnansweredIncarnation() bool {
	begun := map[op.Incarnation]bool{0: true, 1: true}
	sent, over := int64(operation.Never), int64(0) // the period of those requests
	for o := range p.Operations {
		switch {
		case o.F != operation.NewIncarnation:
		case o.Outcome == operation.Unknown:
			sent, over = min(sent, o.Call), max(over, o.Under().Fence)
		case request.Granted(o) && o.Answer.Position != nil:
			begun[o.Answer.Position.Incarnation] = true
		}
	}
	unexplained, servedAfter := int64(0), int64(math.MaxInt64) // the highest, and the lowest
	for o := range p.Operations {
		at := o.Answer.Position
		if at == nil || at.Incarnation == 0 {
			continue
		}
		if o.Call > over {
			servedAfter = min(servedAfter, int64(at.Incarnation))
		}
		if !begun[at.Incarnation] {
			if o.Return < sent {
				return false
			}
			unexplained = max(unexplained, int64(at.Incarnation))
		}
	}
	return unexplained > 0 && unexplained <= servedAfter
}
