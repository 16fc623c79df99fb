package broker

import (
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Contents implements machine.Model.
func (m *streamModel) Contents(from search.State) (stored []entry, end int64) {
	s := from.(*streamState)
	return s.live, s.end
}

// InitialEnd implements machine.Model.
func (m *streamModel) InitialEnd(s search.State) (operation.Position, bool) {
	end := s.(*streamState).end
	return m.position(end), end > 1 && (!m.Holes || len(m.preexisting) > 0)
}

// Expired implements machine.Model.
func (m *streamModel) Expired(before, after search.State) bool {
	return before.(*streamState).purges != after.(*streamState).purges
}

// Floating implements machine.Model. A consumer's short poll ends with the observation that no message is left.
func (m *streamModel) Floating(o *operation.Op) (phase, bool) {
	switch {
	case o.F != operation.Poll || refused(o):
		return primary, false
	case o.Ask.Strategy != op.Next:
		return primary, !consumes(o)
	}
	return secondary, isShort(o)
}

// NewExcuser implements machine.Model.
func (m *streamModel) NewExcuser(search.State) Excuser {
	return func(x execution, before, after search.State, _ int64) Allowance {
		if m.Expired(before, after) && !x.Removes() {
			return Retention
		}
		return ""
	}
}
