package broker

import (
	"slices"
	"sort"

	"purgelab/model/operation"
)

// checkConsumers applies the rules for clients that keep their own read position, as in Jepsen's
// kafka workload. These rules do not depend on the linearization, so they need no search.
func (p *History) checkConsumers() {
	removals := p.Retention || p.Limits.isSet() || p.any((*operation.Op).Removes)
	lastSend, lastPoll := int32(noOp), map[int]int32{}
	for i := range int32(len(p.Ops)) {
		o := &p.Ops[i]
		switch {
		case o.F == operation.Append:
			if !o.Follows {
				lastSend = noOp
			}
			if p.base(i) == unknown {
				continue
			}
			if j := lastSend; j != noOp && p.base(i) < p.base(j) {
				p.report(WrongOrder, i, by(j), "%s was sent after %s and stored before it", p.of[i][0], p.of[j][0])
			}
			lastSend = i
		case o.F == operation.Poll && len(p.of[i]) > 0:
			previous, ok := lastPoll[o.Process]
			if !ok || o.Before == nil {
				previous = noOp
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
	first, before := p.recordOffset(o, 0), offsetOf(o.Before)
	if first == unknown || o.Before == nil && !o.FromStart {
		return
	}
	if first <= before {
		p.report(BookmarkRewound, i, by(previous), "the consumer had read %s, and its next poll began at %s", o.Before, p.position(first))
		return
	}
	n := sort.Search(len(p.placed), func(n int) bool { return p.placed[n].at > before })
	if n < len(p.placed) && p.placed[n].at < first && !removals {
		m := p.placed[n]
		p.report(FreshSkipped, i, by(previous, m.placedBy), "the poll began at %s and skipped %s at %s", p.position(first), m, p.position(m.at))
	}
}

// highestRead returns the message with the highest position that a poll returned, or nil.
func (p *History) highestRead() *message {
	for _, m := range slices.Backward(p.placed) {
		if len(m.readers) > 0 {
			return m
		}
	}
	return nil
}

func (p *History) unread(m *message) bool {
	return m.append != noOp && granted(&p.Ops[m.append]) && len(m.readers) == 0 && !m.shared
}

// Unread counts the acknowledged messages that no poll returned. One is lost if a poll
// returned a later message, and unseen otherwise.
func (p *History) Unread() (lost, unseen int) {
	highest := p.highestRead()
	for _, m := range p.all {
		switch {
		case !p.unread(m):
		case highest != nil && m.at != unknown && m.at < highest.at:
			lost++
		default:
			unseen++
		}
	}
	return lost, unseen
}

func (p *History) reportLost(lost int) {
	m, highest := p.placed[slices.IndexFunc(p.placed, p.unread)], p.highestRead()
	p.report(LostWrite, highest.readers[0], by(m.append), "no poll returned message %s at offset %s, although one returned offset %s (%d lost in total)",
		m, p.position(m.at), p.position(highest.at), lost)
}
