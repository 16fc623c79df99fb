package broker

import (
	"fmt"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// A model describes a violation by the state that one reply contradicts. This file compares that description with the
// other replies of the history, so that none of them contradicts its class, and completes the operations that it cites.

// named returns the appended message with a payload, or nil if there is none or there are several.
func (p *Partition) named(payload op.Payload) *message {
	n := slices.IndexFunc(p.all, func(m *message) bool { return m.payload == payload })
	if n < 0 || p.all[n].append == noOp || p.all[n].shared {
		return nil
	}
	return p.all[n]
}

// laterReader returns the first selected poll that returned m, and began after the reply to o. It returns noOp if
// there is none.
func (p *Partition) laterReader(m *message, o *operation.Op, selects func(i int32) bool) int32 {
	for _, i := range m.readers {
		if p.Ops[i].Call > o.Return && selects(i) {
			return i
		}
	}
	return noOp
}

// reclassifyReturned handles a message that a reply lacks. If a later poll returns it, the message is not lost, and its
// consumer is not stuck.
func (p *Partition) reclassifyReturned(v *Violation, m *message) {
	wrong := &p.Ops[v.decisive()]
	sameConsumer := func(i int32) bool { return consumes(&p.Ops[i]) && p.Ops[i].Ask.Key == wrong.Ask.Key }
	switch v.Class {
	case LostAppend:
		if later := p.laterReader(m, wrong, p.showsStored); later != noOp {
			v.Class, v.Note = MissedMessage, fmt.Sprintf("%s; %q returns %s later", v.Note, p.Ops[later].DescribeRequest(), m)
			v.cite(later)
		}
	case ConsumerStuck:
		if later := p.laterReader(m, wrong, sameConsumer); later != noOp {
			v.Class, v.Note = LateDelivery, v.Note+"; only a later poll returned it"
			v.cite(later)
		}
	}
}

// reclassifyIgnored handles a reply that puts the start before the cutoff of a deletion. If another reply shows that
// the message at that start is gone, the deletion has had its effect, and only the reported start is wrong.
func (p *Partition) reclassifyIgnored(v *Violation) {
	wrong := &p.Ops[v.decisive()]
	at := offsetOf(wrong.Answer.Position)
	if wrong.Answer.Start != nil {
		at = *wrong.Answer.Start
	} else if wrong.F == operation.Poll {
		at = max(at, offsetOf(wrong.Ask.At))
	}
	for _, removal := range slices.Backward(v.Ops) {
		if !p.Ops[removal].Removes() || refused(&p.Ops[removal]) {
			continue
		}
		shown := "%s; the reply to %q shows that no message is stored at %s"
		if n, ok := p.placedAt(at); ok {
			shown = "%s; the reply to %q shows that the message at %s is gone"
			v.cite(p.placed[n].append)
		}
		if read := p.readOfEffect(removal, wrong, at); read != noOp && read != v.decisive() {
			v.Class, v.Note = StaleStart, fmt.Sprintf(shown, v.Note, p.Ops[read].DescribeRequest(), p.position(at))
			v.cite(read)
		}
		return
	}
}

// readOfEffect returns the first read after a removal that shows the message at a position to be gone, or noOp. The reply
// to wrong still shows that message, so a read proves nothing once a further removal has followed that reply.
func (p *Partition) readOfEffect(removal int32, wrong *operation.Op, at int64) int32 {
	since, until := p.Ops[removal].Call, int64(operation.Never)
	for i := range p.Ops {
		if o := &p.Ops[i]; o.Removes() && o.Outcome != operation.NoEffect && !refused(o) && o.Call > wrong.Call {
			until = min(until, o.Call)
		}
	}
	for i := range int32(len(p.Ops)) {
		if o := &p.Ops[i]; at >= 0 && answered(o) && since < o.Return && o.Return < until && p.showsGone(i, at) {
			return i
		}
	}
	return noOp
}

// showsGone reports whether the reply to operation i shows that the log has no message at a position.
func (p *Partition) showsGone(i int32, at int64) bool {
	o := &p.Ops[i]
	n, placed := p.placedAt(at)
	from := offsetOf(o.Ask.At)
	switch {
	case asksEarliest(o):
		return offsetOf(o.Answer.Position) > at
	case o.F != operation.Poll || consumes(o) || o.Unread():
		return false
	case !placed: // a purge beyond the end skips positions
		return o.Ask.Strategy == op.First && o.Ask.Subject == "" && len(p.of[i]) > 0 && p.of[i][0].at > at
	case p.placed[n].stored >= o.Call || !Matches(o.Ask.Subject, p.placed[n].subject):
		return false
	case o.Ask.Strategy != op.First && (o.Ask.Strategy != op.AtOffset || from > at):
		return false
	case refused(o):
		return from == at && (o.Answer.Code == op.OffsetOutOfRange || o.Answer.Code == op.NotFound)
	case slices.Contains(p.of[i], p.placed[n]):
		return false
	case len(p.of[i]) > 0:
		return p.of[i][len(p.of[i])-1].at > at
	}
	return p.exhausts(o) && !p.stale(o) && (o.Ask.Strategy == op.First || from == at)
}

// CiteNamed adds the operations that the note of v speaks of: the append of each message that it names and, if it says
// that no request removed a message, the latest removal since that append. The last poll that returned the message
// after that removal shows that the removal spared it.
func (p *Partition) CiteNamed(v *Violation) {
	for k, payload := range v.names {
		m := p.named(payload)
		if m == nil || p.Protocol {
			continue
		}
		if v.cite(m.append); k == 0 && v.Class == LostAppend {
			p.citeSparing(v, m)
		}
	}
}

func (p *Partition) citeSparing(v *Violation, m *message) {
	wrong, removal, reader := &p.Ops[v.decisive()], int32(noOp), int32(noOp)
	for i := range int32(len(p.Ops)) {
		o := &p.Ops[i]
		if o.Removes() && granted(o) && !p.late(o) && o.Call > p.Ops[m.append].Return && o.Return < wrong.Call && (removal == noOp || o.Call > p.Ops[removal].Call) {
			removal = i
		}
	}
	if removal == noOp {
		return
	}
	for _, i := range m.readers {
		if o := &p.Ops[i]; o.Call > p.Ops[removal].Return && o.Return < wrong.Call && p.showsStored(i) {
			reader = i
		}
	}
	v.cite(removal, reader)
}
