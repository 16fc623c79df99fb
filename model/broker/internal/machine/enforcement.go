package machine

import (
	"slices"
	"sort"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// retention.go finds the earliest time at which a limit may remove a message. This file finds a time by which the message
// has certainly exceeded the limit, and the replies that still show it afterwards.

// growth holds the acknowledged appends by call, with running totals.
type growth []appended

type appended struct {
	call int64
	// total measures the messages of this append and of the earlier ones, and acknowledged is their last reply.
	total        Volume
	acknowledged int64
}

// checkEnforcement reports a message that a settled broker shows after Limits.Enforced. It counts the other replies that
// show a message beyond the limits.
func (p *History) checkEnforcement() {
	if !p.Limits.BySize() && p.Limits.Aged == nil || p.Limits.StatedCompaction || p.RollsBack {
		return
	}
	appends := p.growth()
	for i := range int32(len(p.Ops)) {
		o, m := &p.Ops[i], p.oldestShown(i)
		if m == nil || m.AppendedBy == NoOp || m.Shared {
			continue
		}
		superseded := func(m *Message) bool { return m.AppendedBy != NoOp && p.MayBeSuperseded(m, o.Call) }
		switch exceeded := p.exceeds(m, appends); {
		case exceeded < o.Call && o.Settled() && p.Limits.Enforced != nil && p.Limits.Enforced(exceeded) < o.Call:
			p.Report(broker.LimitExceeded, i, By(m.AppendedBy), "%s is still stored, although it has long been beyond the limits and the broker has settled", m)
		case exceeded < o.Call, p.subjects != nil && p.removesLate() && slices.ContainsFunc(p.MessagesOf[i], superseded):
			p.Unenforced++
		}
	}
}

// removesLate reports whether an append need not enforce the limits on size.
func (p *History) removesLate() bool { return p.Kind == broker.Log || p.LateLimits }

// growth is empty if the stream model enforces the limits on size.
func (p *History) growth() (g growth) {
	if p.Limits.Messages == 0 && p.Limits.Bytes == 0 || !p.removesLate() || p.Compacts() {
		return nil
	}
	var last appended
	for _, i := range p.EffectiveByCall(func(o *operation.Op) bool { return o.F == operation.Append && request.Granted(o) }) {
		last.call, last.acknowledged = p.Ops[i].Call, max(last.acknowledged, p.Ops[i].Return)
		for _, m := range p.MessagesOf[i] {
			last.total = last.total.Plus(VolumeOf(m))
		}
		g = append(g, last)
	}
	return g
}

// oldestShown returns the oldest message that the reply to operation i shows to be stored, or nil.
func (p *History) oldestShown(i int32) *Message {
	switch o := &p.Ops[i]; {
	case !request.Granted(o):
	case o.F == operation.Poll && len(p.MessagesOf[i]) > 0:
		return p.MessagesOf[i][0]
	case o.F == operation.ListOffsets && o.Ask.Which == op.EarliestOffset && !p.ReusesOffsets() && !p.Cursors:
		if n, placed := p.PlacedAt(offsets.Of(o.Answer.Position)); placed {
			return p.ByPosition[n]
		}
	}
	return nil
}

// exceeds returns a time after which a message is beyond a limit on age or size, or operation.Never.
func (p *History) exceeds(m *Message, g growth) int64 {
	time := int64(operation.Never)
	if p.Limits.Aged != nil && m.Stored != operation.Never {
		time = p.Limits.Aged(m.Stored)
	}
	if len(g) == 0 {
		return time
	}
	var newer, before Volume
	batch := p.MessagesOf[m.AppendedBy]
	for _, other := range batch[m.ID-batch[0].ID+1:] {
		newer = newer.Plus(VolumeOf(other))
		if newer.Reaches(&p.Limits) {
			return min(time, m.Stored)
		}
	}
	first := sort.Search(len(g), func(n int) bool { return g[n].call > m.Stored })
	if first > 0 {
		before = g[first-1].total
	}
	later := g[first:]
	if n := sort.Search(len(later), func(n int) bool { return later[n].total.Minus(before).Plus(newer).Reaches(&p.Limits) }); n < len(later) {
		time = min(time, later[n].acknowledged)
	}
	return time
}
