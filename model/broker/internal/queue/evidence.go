package queue

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Contents implements machine.Model. A queue has no offsets.
func (m *Model) Contents(search.State) (stored []machine.Entry, end int64) { return nil, 0 }

// InitialEnd implements machine.Model.
func (m *Model) InitialEnd(search.State) (operation.Position, bool) {
	return operation.Position{}, false
}

// Expired implements machine.Model. A queue has no limits.
func (m *Model) Expired(_, _ search.State) bool { return false }

// Floating implements machine.Model. A short poll ends with the observation that no message is left.
func (m *Model) Floating(o *operation.Op) (machine.Phase, bool) {
	if o.F != operation.Poll || request.Refused(o) {
		return machine.Primary, false
	}
	return machine.Secondary, request.IsShort(o)
}

// NewExcuser implements machine.Model.
func (m *Model) NewExcuser(search.State) machine.Excuser {
	w := &dropWatch{Model: m, counted: map[*machine.Message]bool{}}
	return w.excuse
}

// dropWatch finds the polls that need an allowance, and counts each dropped message once.
type dropWatch struct {
	*Model
	counted map[*machine.Message]bool
}

func (w *dropWatch) excuse(x machine.Execution, before, _ search.State, latest int64) broker.Allowance {
	if x.F != operation.Poll {
		return ""
	}
	passes := x.Call // the poll skipped any remaining message enqueued before this time
	if x.Phase == machine.Primary {
		switch got := w.MessagesOf[x.Index][x.Nth]; {
		case got.AppendedBy == machine.NoOp:
			return broker.Backlog
		case latest < x.Call:
			return broker.Prefetch
		default:
			passes = w.Ops[got.AppendedBy].Call
		}
	}
	s := before.(*queueState)
	for _, it := range slices.Concat(s.returned.flying, s.ready.flying) {
		if it.done != search.Forever || it.op == machine.NoOp || w.Ops[it.op].Return >= passes || w.counted[it.Message] || it.holder == anyBlindKey {
			continue
		}
		if w.counted[it.Message] = true; w.LimitsDelivery && it.deliveries > w.DeliveryLimit {
			return broker.DeliveryLimit
		}
		return broker.Retention
	}
	return ""
}
