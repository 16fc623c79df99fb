package machine

import (
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// A read that may lag is not compared with the state at its call. If Rules.Horizon bounds the lag, two further steps
// check it. Neither changes the state.
//
//	horizon              call           return
//	   ├───── Recent ─────┼───────────────┤      what the reply shows was not removed before the horizon
//	                      ├── Complete ───┤      it lacks no stored message that is older than the horizon

// HorizonOf returns Rules.Horizon for a read with a reply, or 0.
func (p *History) HorizonOf(o *operation.Op) int64 {
	if p.Horizon == nil || p.RollsBack || !request.Answered(o) || request.IsBlind(o) {
		return 0
	}
	return p.Horizon(o)
}

// addHorizon adds the steps that bound the lag of operation i. The stream model completes a consumer's poll itself,
// because that step must follow the deliveries.
func (p *History) addHorizon(i int32) {
	o := &p.Ops[i]
	if !p.Stale(o) && !p.Lagging(o) || p.HorizonOf(o) == 0 {
		return
	}
	s := search.Step{Op: i, Call: p.HorizonOf(o), Return: o.Return, Hi: search.Unbounded, Flags: search.Observes}
	p.Push(s, Part{Phase: Recent})
	if p.Stale(o) {
		s.Call = o.Call
		p.Push(s, Part{Phase: Complete})
	}
}

// Predates reports whether a message was certainly stored before a time.
func (m *Message) Predates(time int64) bool { return m.AppendedBy == NoOp || m.Stored < time }

// ClaimsEnd reports whether a poll says that its replica had no further message, however far that lags.
func (p *History) ClaimsEnd(o *operation.Op) bool {
	return request.Granted(o) && request.IsShort(o) && !p.MayBeShort(o)
}
