package broker

import (
	"slices"

	"purgelab/model/operation"
	"purgelab/model/search"
)

// Contents implements machine.Model. A queue has no offsets.
func (m *queueModel) Contents(search.State) (stored []entry, end int64) { return nil, 0 }

// InitialEnd implements machine.Model.
func (m *queueModel) InitialEnd(search.State) (operation.Position, bool) {
	return operation.Position{}, false
}

// Expired implements machine.Model. A queue has no limits.
func (m *queueModel) Expired(_, _ search.State) bool { return false }

// Floating implements machine.Model. A short poll ends with the observation that no message is left.
func (m *queueModel) Floating(o *operation.Op) (phase, bool) {
	if o.F != operation.Poll || refused(o) {
		return primary, false
	}
	return secondary, isShort(o)
}

// NewExcuser implements machine.Model.
func (m *queueModel) NewExcuser(search.State) Excuser {
	w := &dropWatch{queueModel: m, counted: map[*message]bool{}}
	return w.excuse
}

// dropWatch finds the polls that need an allowance, and counts each dropped message once.
type dropWatch struct {
	*queueModel
	counted map[*message]bool
}

func (w *dropWatch) excuse(x execution, before, _ search.State, latest int64) Allowance {
	if x.F != operation.Poll {
		return ""
	}
	passes := x.Call // the poll skipped any remaining message enqueued before this time
	if x.phase == primary {
		switch got := w.of[x.index][x.nth]; {
		case got.append == noOp:
			return Backlog
		case latest < x.Call:
			return Prefetch
		default:
			passes = w.Ops[got.append].Call
		}
	}
	s := before.(*queueState)
	for _, it := range slices.Concat(s.returned.flying, s.ready.flying) {
		if it.done != search.Forever || it.op == noOp || w.Ops[it.op].Return >= passes || w.counted[it.message] || it.holder == anyBlindKey {
			continue
		}
		if w.counted[it.message] = true; w.LimitsDelivery && it.deliveries > w.DeliveryLimit {
			return DeliveryLimit
		}
		return Retention
	}
	return ""
}
