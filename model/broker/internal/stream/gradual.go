package stream

import (
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// A gradual purge removes the oldest message again and again, until only Ask.Keep are left. NATS enforces a lowered
// limit in that way (enforceMsgLimit), and serves other requests between two removals.
//
// Such a purge has two steps. From the first on, a reply may show that some of the excess messages are gone. The second
// removes the rest. A purge of unknown outcome may stop at any message, so it has only the first step.

// trimming is the state of the gradual purges between their two steps. It is zero if there is none.
type trimming struct {
	running, keep int
	// below is the position below which they may have removed messages.
	below int64
}

func isGradual(o *operation.Op) bool {
	return o.F == operation.Purge && o.Ask.Gradual && request.Keep(o) > 0
}

func (m *Model) addGradualPurge(s search.Step) {
	if s.After = m.Push(s, machine.Part{}); request.Answered(&m.Ops[s.Op]) {
		m.Push(s, machine.Part{Phase: machine.Secondary})
	}
}

// newest returns the position of the oldest of the n newest messages, or 0 if there are fewer.
func (s *streamState) newest(n int) int64 {
	if n > s.live.len() {
		return 0
	}
	return s.live.at(s.live.len() - n).Offset
}

func (x *streamStep) gradualPurge() {
	switch t, n := &x.trimming, request.Keep(x.Op); {
	case !request.Answered(x.Op):
		x.expirable = max(x.expirable, x.newest(n))
	case x.Phase == machine.Secondary:
		x.endGradualPurge()
	default:
		t.running++
		if t.keep == 0 || n < t.keep {
			t.keep = n
		}
		x.extendTrimming()
	}
}

// extendTrimming lets the running gradual purges reach the messages that are now in excess.
func (x *streamStep) extendTrimming() {
	if t := &x.trimming; t.running > 0 {
		t.below = max(t.below, x.newest(t.keep))
	}
}

// endGradualPurge removes the messages that are still in excess. If a concurrent request has removed newer ones, the
// purge may have gone further before that. x.variant is the number of those further messages.
func (x *streamStep) endGradualPurge() {
	below := x.newest(request.Keep(x.Op))
	x.trimming.running--
	if x.trimming.running == 0 {
		further := x.selectLive(below, x.trimming.below, "", x.live.len())
		if x.variants, x.trimming = len(further)+1, (trimming{}); x.Variant > 0 {
			below = further[x.Variant-1].Offset + 1
		}
	}
	x.remove(below, "")
}
