package stream

import (
	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Contents implements machine.Model.
func (m *Model) Contents(from search.State) (stored []machine.Entry, end int64) {
	s := from.(*streamState)
	return s.live.all(), s.end
}

// InitialEnd implements machine.Model.
func (m *Model) InitialEnd(s search.State) (operation.Position, bool) {
	end := s.(*streamState).end
	return m.Position(end), end > 1 && (!m.Holes || len(m.Preexisting) > 0)
}

// Expired implements machine.Model.
func (m *Model) Expired(before, after search.State) bool {
	return before.(*streamState).purges != after.(*streamState).purges
}

// Floating implements machine.Model. A consumer's short poll ends with the observation that no message is left.
func (m *Model) Floating(o *operation.Op) (machine.Phase, bool) {
	switch {
	case o.F != operation.Poll || request.Refused(o):
		return machine.Primary, false
	case o.Ask.Strategy != op.Next:
		return machine.Primary, !request.Consumes(o)
	}
	return machine.Secondary, request.IsShort(o)
}

// NewExcuser implements machine.Model.
func (m *Model) NewExcuser(search.State) machine.Excuser {
	return func(x machine.Execution, before, after search.State, _ int64) broker.Allowance {
		if m.Expired(before, after) && !x.Removes() {
			return broker.Retention
		}
		return ""
	}
}
