package problem

import (
	"fmt"
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// A model describes a violation by the state that one reply contradicts. This file compares that description with the
// other replies of the history, so that none of them contradicts its class, and completes the operations that it cites.

// named returns the appended message with a payload, or nil if there is none or there are several.
func (p *Partition) named(payload op.Payload) *machine.Message {
	n := slices.IndexFunc(p.Messages, func(m *machine.Message) bool { return m.Payload == payload })
	if n < 0 || p.Messages[n].AppendedBy == machine.NoOp || p.Messages[n].Shared {
		return nil
	}
	return p.Messages[n]
}

// laterReader returns the first selected poll that returned m, and began after the reply to o. It returns NoOp if
// there is none.
func (p *Partition) laterReader(m *machine.Message, o *operation.Op, selects func(i int32) bool) int32 {
	for _, i := range m.Readers {
		if p.Ops[i].Call > o.Return && selects(i) {
			return i
		}
	}
	return machine.NoOp
}

// reclassifyReturned handles a message that a reply lacks. If a later poll returns it, the message is not lost, and its
// consumer is not stuck.
func (p *Partition) reclassifyReturned(v *broker.Violation, m *machine.Message) {
	wrong := &p.Ops[v.Decisive()]
	sameConsumer := func(i int32) bool { return request.Consumes(&p.Ops[i]) && p.Ops[i].Ask.Key == wrong.Ask.Key }
	switch v.Class {
	case broker.LostAppend:
		if later := p.laterReader(m, wrong, p.ShowsStored); later != machine.NoOp {
			v.Class, v.Note = broker.MissedMessage, fmt.Sprintf("%s; %q returns %s later", v.Note, p.Ops[later].DescribeRequest(), m)
			v.Cite(later)
		}
	case broker.ConsumerStuck:
		if later := p.laterReader(m, wrong, sameConsumer); later != machine.NoOp {
			v.Class, v.Note = broker.LateDelivery, v.Note+"; only a later poll returned it"
			v.Cite(later)
		}
	}
}

// reclassifyIgnored handles a reply that puts the start before the cutoff of a deletion. If another reply shows that
// the message at that start is gone, the deletion has had its effect, and only the reported start is wrong.
func (p *Partition) reclassifyIgnored(v *broker.Violation) {
	wrong := &p.Ops[v.Decisive()]
	at := offsets.Of(wrong.Answer.Position)
	if wrong.Answer.Start != nil {
		at = *wrong.Answer.Start
	} else if wrong.F == operation.Poll {
		at = max(at, offsets.Of(wrong.Ask.At))
	}
	for _, removal := range slices.Backward(v.Ops) {
		if !p.Ops[removal].Removes() || request.Refused(&p.Ops[removal]) {
			continue
		}
		shown := "%s; the reply to %q shows that no message is stored at %s"
		if n, ok := p.PlacedAt(at); ok {
			shown = "%s; the reply to %q shows that the message at %s is gone"
			v.Cite(p.ByPosition[n].AppendedBy)
		}
		if read := p.readOfEffect(removal, wrong, at); read != machine.NoOp && read != v.Decisive() {
			v.Class, v.Note = broker.StaleStart, fmt.Sprintf(shown, v.Note, p.Ops[read].DescribeRequest(), p.Position(at))
			v.Cite(read)
		}
		return
	}
}

// readOfEffect returns the first read after a removal that shows the message at a position to be gone, or NoOp. The reply
// to wrong still shows that message, so a read proves nothing once a further removal has followed that reply.
func (p *Partition) readOfEffect(removal int32, wrong *operation.Op, at int64) int32 {
	since, until := p.Ops[removal].Call, int64(operation.Never)
	for i := range p.Ops {
		if o := &p.Ops[i]; o.Removes() && o.Outcome != operation.NoEffect && !request.Refused(o) && o.Call > wrong.Call {
			until = min(until, o.Call)
		}
	}
	for i := range int32(len(p.Ops)) {
		if o := &p.Ops[i]; at >= 0 && request.Answered(o) && since < o.Return && o.Return < until && p.showsGone(i, at) {
			return i
		}
	}
	return machine.NoOp
}

// showsGone reports whether the reply to operation i shows that the log has no message at a position.
func (p *Partition) showsGone(i int32, at int64) bool {
	o := &p.Ops[i]
	n, placed := p.PlacedAt(at)
	from := offsets.Of(o.Ask.At)
	switch {
	case asksEarliest(o):
		return offsets.Of(o.Answer.Position) > at
	case o.F != operation.Poll || request.Consumes(o) || o.Unread():
		return false
	case !placed: // a purge beyond the end skips positions
		return o.Ask.Strategy == op.First && o.Ask.Subject == "" && len(p.MessagesOf[i]) > 0 && p.MessagesOf[i][0].At > at
	case p.ByPosition[n].Stored >= o.Call || !broker.Matches(o.Ask.Subject, p.ByPosition[n].Subject):
		return false
	case o.Ask.Strategy != op.First && (o.Ask.Strategy != op.AtOffset || from > at):
		return false
	case request.Refused(o):
		return from == at && (o.Answer.Code == op.OffsetOutOfRange || o.Answer.Code == op.NotFound)
	case slices.Contains(p.MessagesOf[i], p.ByPosition[n]):
		return false
	case len(p.MessagesOf[i]) > 0:
		return p.MessagesOf[i][len(p.MessagesOf[i])-1].At > at
	}
	return p.Exhausts(o) && !p.Stale(o) && (o.Ask.Strategy == op.First || from == at)
}

// CiteNamed adds the operations that the note of v speaks of: the append of each message that it names and, if it says
// that no request removed a message, the latest removal since that append. The last poll that returned the message
// after that removal shows that the removal spared it.
func (p *Partition) CiteNamed(v *broker.Violation) {
	for k, payload := range v.Names {
		m := p.named(payload)
		if m == nil || p.Protocol {
			continue
		}
		v.Cite(m.AppendedBy)
		if k == 0 && v.Class == broker.LostAppend {
			p.citeSparing(v, m)
		}
	}
}

func (p *Partition) citeSparing(v *broker.Violation, m *machine.Message) {
	wrong, removal, reader := &p.Ops[v.Decisive()], int32(machine.NoOp), int32(machine.NoOp)
	for i := range int32(len(p.Ops)) {
		o := &p.Ops[i]
		if o.Removes() && request.Granted(o) && !p.Late(o) && o.Call > p.Ops[m.AppendedBy].Return && o.Return < wrong.Call && (removal == machine.NoOp || o.Call > p.Ops[removal].Call) {
			removal = i
		}
	}
	if removal == machine.NoOp {
		return
	}
	for _, i := range m.Readers {
		if o := &p.Ops[i]; o.Call > p.Ops[removal].Return && o.Return < wrong.Call && p.ShowsStored(i) {
			reader = i
		}
	}
	v.Cite(removal, reader)
}
