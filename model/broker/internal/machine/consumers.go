package machine

import (
	"slices"
	"sort"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
)

// checkConsumers applies the rules for clients that keep their own read position, as in Jepsen's
// kafka workload. These rules do not depend on the linearization, so they need no search.
func (p *History) checkConsumers() {
	removals := p.Retention || p.Limits.IsSet() || p.Any((*operation.Op).Removes)
	lastSend, lastPoll := int32(NoOp), map[int]int32{}
	for i := range int32(len(p.Ops)) {
		o := &p.Ops[i]
		switch {
		case o.F == operation.Append:
			if !o.Follows {
				lastSend = NoOp
			}
			if p.Base(i) == offsets.Unknown {
				continue
			}
			if j := lastSend; j != NoOp && p.Base(i) < p.Base(j) {
				p.Report(broker.WrongOrder, i, By(j), "%s was sent after %s and stored before it", p.MessagesOf[i][0], p.MessagesOf[j][0])
			}
			lastSend = i
		case o.F == operation.Poll && len(p.MessagesOf[i]) > 0:
			previous, ok := lastPoll[o.Process]
			if !ok || o.Before == nil {
				previous = NoOp
			}
			p.checkContinuation(i, previous, removals)
			lastPoll[o.Process] = i
		}
	}
	if !p.ReadsEverything || removals {
		return
	}
	if lost, _ := p.Unread(); lost > 0 {
		p.reportLost(lost)
	}
}

// checkContinuation checks that poll i continues where the client's previous poll left off.
func (p *History) checkContinuation(i, previous int32, removals bool) {
	o := &p.Ops[i]
	first, before := p.RecordOffset(o, 0), offsets.Of(o.Before)
	if first == offsets.Unknown || o.Before == nil && !o.FromStart {
		return
	}
	if first <= before {
		p.Report(broker.BookmarkRewound, i, By(previous), "the consumer had read %s, and its next poll began at %s", o.Before, p.Position(first))
		return
	}
	n := sort.Search(len(p.ByPosition), func(n int) bool { return p.ByPosition[n].At > before })
	if n < len(p.ByPosition) && p.ByPosition[n].At < first && !removals {
		m := p.ByPosition[n]
		p.Report(broker.FreshSkipped, i, By(previous, m.PlacedBy), "the poll began at %s and skipped %s at %s", p.Position(first), m, p.Position(m.At))
	}
}

// HighestRead returns the message with the highest position that a poll returned, or nil.
func (p *History) HighestRead() *Message {
	for _, m := range slices.Backward(p.ByPosition) {
		if len(m.Readers) > 0 {
			return m
		}
	}
	return nil
}

func (p *History) unread(m *Message) bool {
	return m.AppendedBy != NoOp && request.Granted(&p.Ops[m.AppendedBy]) && len(m.Readers) == 0 && !m.Shared
}

// Unread counts the acknowledged messages that no poll returned. One is lost if a poll
// returned a later message, and unseen otherwise.
func (p *History) Unread() (lost, unseen int) {
	highest := p.HighestRead()
	for _, m := range p.Messages {
		switch {
		case !p.unread(m):
		case highest != nil && m.At != offsets.Unknown && m.At < highest.At:
			lost++
		default:
			unseen++
		}
	}
	return lost, unseen
}

func (p *History) reportLost(lost int) {
	m, highest := p.ByPosition[slices.IndexFunc(p.ByPosition, p.unread)], p.HighestRead()
	p.Report(broker.LostWrite, highest.Readers[0], By(m.AppendedBy), "no poll returned message %s at offset %s, although one returned offset %s (%d lost in total)",
		m, p.Position(m.At), p.Position(highest.At), lost)
}
