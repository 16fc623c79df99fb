package machine

import (
	"purgelab/model/broker"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// A client may send a request before it has the reply to the previous one. The two overlap, but the broker must keep
// their order if they share a connection, or have the sequence numbers of one producer.

// retried returns a function that reports whether an operation stands for several attempts. Its call and its
// connection may then be those of different ones.
func (p *History) retried() func(*operation.Op) bool {
	numbers := map[request.Number]bool{}
	for i, repeat := range p.Repeat {
		if repeat {
			numbers[request.NumberOf(&p.Ops[i])] = true
		}
	}
	return func(o *operation.Op) bool { return o.Again || numbers[request.NumberOf(o)] }
}

// checkPipelining reports the appends that are stored before an earlier one of their connection or their producer.
func (p *History) checkPipelining() {
	if !p.OrderedAppends || len(p.Violations) > 0 {
		return
	}
	retried := p.retried()
	ofConnection, ofSession, stored := map[uint32]*Message{}, map[op.Session]*Message{}, map[request.Number]bool{}
	for _, m := range p.ByPosition {
		if m.AppendedBy == NoOp || m != p.MessagesOf[m.AppendedBy][0] {
			continue
		}
		o := &p.Ops[m.AppendedBy]
		// The position of an unreplicated append may come from a read, which cannot tell equal ones apart.
		if w := o.Wire(); w.Connection != 0 && !retried(o) && !(w.Unreplicated && m.Shared) {
			if before := ofConnection[w.Connection]; before != nil && p.Ops[before.AppendedBy].Call > o.Call {
				p.reportOvertaken(m, before, "was sent after %s on the same connection")
			}
			ofConnection[w.Connection] = m
		}
		if o.Ask.Sequence != nil {
			if before := ofSession[o.Ask.Session]; before != nil && skips(&p.Ops[before.AppendedBy], o, stored[request.NumberOf(o)]) {
				p.reportOvertaken(m, before, "has a higher sequence number than %s")
			}
			ofSession[o.Ask.Session], stored[request.NumberOf(o)] = m, true
		}
	}
}

// skips reports whether the append first should have waited for second, which is stored after it. A lower sequence
// number alone does not show that, because a producer whose state the broker has dropped begins again at 0.
func skips(first, second *operation.Op, usedBefore bool) bool {
	a, b := *first.Ask.Sequence, *second.Ask.Sequence
	pipelined := first.HasAnswer() && second.Call <= first.Return && a-b < halfOfSequences
	return b < a && !usedBefore && (pipelined || b+op.Sequence(len(second.Ask.Payloads)) == a)
}

// halfOfSequences tells a swap from a wrap-around of Kafka's 31-bit sequence numbers.
const halfOfSequences = 1 << 30

func (p *History) reportOvertaken(m, by *Message, relation string) {
	p.Report(broker.WrongOrder, by.AppendedBy, By(m.AppendedBy, m.PlacedBy, by.PlacedBy), "%s "+relation+", and is stored before it", by, m)
}

// orderConnections makes each answered request follow the last write that its connection has sent for the log, or for
// the same consumer. It leaves two appends to checkPipelining. A request may overtake a read, which can wait for messages.
func (p *History) orderConnections() {
	type lane struct {
		connection uint32
		key        search.Key
	}
	writes, retried := map[lane]int{}, p.retried()
	for n := range p.Steps {
		s := &p.Steps[n]
		o := &p.Ops[s.Op]
		if o.Ask.Wire == nil || o.Ask.Wire.Connection == 0 || s.After != 0 || !request.Answered(o) || s.Is(search.Optional) || retried(o) {
			continue
		}
		l := lane{o.Ask.Wire.Connection, s.Key}
		if last, ok := writes[l]; ok {
			w := &p.Steps[last]
			if w.Call < s.Call && s.Call <= w.Return && (o.F != operation.Append || p.Ops[w.Op].F != operation.Append) {
				s.After = int32(last) + 1
			}
		}
		if o.Writes() && request.Granted(o) && !o.Ask.Wire.Unreplicated {
			writes[l] = n
		}
	}
}
