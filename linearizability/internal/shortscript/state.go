package shortscript

import (
	"slices"
	"strconv"

	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// state is the model's state after a script, with what the script's client remembers.
type state struct {
	*Space
	problem.Contents
	// ops are the operations that the model has executed since the topic was created.
	ops []operation.Op
	// messages are those that the topic has stored since its offsets last began anew.
	messages []message
	// held are the deliveries that the client has neither acknowledged nor returned.
	held []op.Payload
	// These are sets of messages; see setOf. passed holds the one that the consumer last acknowledged or
	// committed, returned those that await their redelivery, and redelivered the held ones that have had it.
	passed, returned, redelivered uint32
	// deleted is set while the consumer does not exist.
	deleted bool
	// anchored is set if the consumer was created at a position. A broker may then refuse to move it.
	anchored bool
	// The numbers of steps, of messages, of purges, of lifecycle requests, and of the other steps
	// that changed nothing.
	steps, appended, purges, lifecycle, idle int
	// purgedNothing is set if a purge changed nothing.
	purgedNothing bool
}

type message struct {
	problem.StoredMessage
	subject string
}

func (s *Space) stateAfter(script *Script) *state {
	at := &state{Space: s, ops: make([]operation.Op, 0, script.Len()+1)} // with room for the step that execute tries
	for _, prefix := range script.prefixes() {
		if prefix.reply != nil {
			at.ops = append(at.ops, at.operation(prefix.step, *prefix.reply))
		}
		at.remember(prefix)
	}
	at.Contents, _ = problem.Execute(s.rules, at.ops) // the model has accepted each of these
	return at
}

// remember updates the client's knowledge with the last step of a script.
func (at *state) remember(script *Script) {
	step := script.step
	at.steps++
	switch {
	case isPurge(step):
		at.purges, at.purgedNothing = at.purges+1, script.idle
	case isLifecycle(step):
		at.lifecycle++
	case script.idle:
		at.idle++
	}
	switch step.F {
	case operation.Append:
		for k, payload := range step.Ask.Payloads {
			offset := script.reply.Position.OfReplica().Offset
			at.messages = append(at.messages, message{problem.StoredMessage{Offset: int64(offset) + int64(k), Payload: payload}, step.Ask.Subject})
		}
		at.appended += len(step.Ask.Payloads)
	case operation.Purge:
		if at.rules.Restarts {
			at.messages = nil
		}
	case operation.Poll:
		for _, r := range script.reply.Records {
			m := setOf(r.Payload)
			if at.redelivered, at.returned = at.redelivered|at.returned&m, at.returned&^m; step.Ask.AutoCommit {
				at.passed = m
			} else {
				at.held = append(at.held, r.Payload)
			}
		}
	case operation.Settle, operation.Return:
		m := setOf(step.Ask.Payloads[0])
		at.held = slices.DeleteFunc(at.held, func(held op.Payload) bool { return held == step.Ask.Payloads[0] })
		at.redelivered &^= m
		if step.F == operation.Settle {
			at.passed = m
		} else {
			at.returned |= m
		}
	case operation.StoreBookmark:
		if step.Near != "" && script.reply != nil {
			at.passed = setOf(step.Near)
		}
	case operation.DeleteBookmark:
		at.passed = 0
	case Close:
		at.held, at.returned, at.redelivered = nil, at.returned|setOf(at.held...), 0
	case operation.SeekConsumer:
		at.forgetDeliveries()
	case operation.CreateConsumer, operation.DeleteConsumer:
		at.forgetDeliveries()
		at.deleted, at.anchored = step.F == operation.DeleteConsumer, step.Place != ""
	case operation.RecreateTopic:
		at.forgetDeliveries()
		at.ops, at.messages, at.deleted, at.anchored = nil, nil, false, false
	}
}

func (at *state) forgetDeliveries() { at.held, at.passed, at.returned, at.redelivered = nil, 0, 0, 0 }

// operation returns the operation that the model executes for a step. Closing a connection returns
// the messages that the client holds.
func (at *state) operation(step Step, reply operation.Answer) operation.Op {
	if step.F == Close {
		step.F, step.Ask = operation.Return, operation.Ask{Key: Consumer, Payloads: slices.Clone(at.held)}
	}
	return operation.Op{F: step.F, Ask: step.Ask, Answer: reply, Outcome: operation.Answered}
}

// execute finds a reply to a step that the model accepts, and returns it with the resulting state.
// The reply is nil, and the state unchanged, if the model accepts no success.
func (at *state) execute(step Step) (*operation.Answer, problem.Contents) {
	if step.F == operation.RecreateTopic {
		return nil, problem.Contents{Changed: true}
	}
	for _, reply := range at.replies(step) {
		if after, ok := problem.Execute(at.rules, append(at.ops, at.operation(step, reply))); ok {
			return &reply, after
		}
	}
	unchanged := at.Contents
	unchanged.Changed = false
	return nil, unchanged
}

// observable reports whether the model's state shows if a step has had an effect. It does not for an
// ack, a nak or a closed connection, after which the model may allow the same deliveries as before.
func (at *state) observable(step Step) bool { return !isAck(step) && step.F != Close }

// replies lists the successful replies that a step might get, the likeliest first.
func (at *state) replies(step Step) []operation.Answer {
	switch {
	case step.F == operation.Append && at.rules.Kind != broker.Queue:
		return []operation.Answer{{Position: operation.At(at.End)}}
	case step.F == operation.Poll:
		return []operation.Answer{at.deliveries(step)}
	}
	return []operation.Answer{{}}
}

// deliveries returns the reply to a pull. It adds one message after another to the reply, for as long
// as the model accepts any that the client does not hold already.
func (at *state) deliveries(pull Step) operation.Answer {
	reply := operation.Answer{Records: []operation.Record{}}
	for len(reply.Records) < int(*pull.Ask.Max) {
		shorter := pull
		shorter.Ask.Max = new(uint32(len(reply.Records) + 1))
		n := slices.IndexFunc(at.messages, func(m message) bool {
			if slices.Contains(at.held, m.Payload) || slices.ContainsFunc(reply.Records, func(r operation.Record) bool { return r.Payload == m.Payload }) {
				return false
			}
			longer := operation.Answer{Records: append(slices.Clip(reply.Records), at.record(m))}
			_, ok := problem.Execute(at.rules, append(at.ops, at.operation(shorter, longer)))
			return ok
		})
		if n < 0 {
			break
		}
		reply.Records = append(reply.Records, at.record(at.messages[n]))
	}
	return reply
}

func (at *state) record(m message) operation.Record {
	if at.rules.Kind == broker.Queue {
		return operation.Record{Payload: m.Payload}
	}
	return operation.Record{Payload: m.Payload, At: operation.At(m.Offset)}
}

// newMessages names the next n messages.
func (at *state) newMessages(n int) (names []op.Payload) {
	for k := range n {
		names = append(names, op.Payload("m"+strconv.Itoa(at.appended+k+1)))
	}
	return names
}

// start is the offset of the oldest stored message, or the end if there is none.
func (at *state) start() int64 {
	if len(at.Stored) == 0 {
		return at.End
	}
	return at.Stored[0].Offset
}

// count returns the number of stored messages that have a subject. Every message has the subject "".
func (at *state) count(subject string) (n int) {
	for _, m := range at.messages {
		if (subject == "" || m.subject == subject) && slices.Contains(at.Stored, m.StoredMessage) {
			n++
		}
	}
	return n
}

// place classifies an offset.
func (at *state) place(offset int64) Place {
	switch {
	case offset < -1:
		return Negative
	case offset < 0:
		return Latest
	case offset > at.End:
		return Beyond
	case offset == 0:
		return Zero
	case offset == at.End:
		return End
	case offset < at.start():
		return Removed
	case offset == at.start():
		return Start
	case slices.ContainsFunc(at.Stored, func(m problem.StoredMessage) bool { return m.Offset == offset }):
		return Inside
	}
	return Gap
}

// withPosition returns a step with the given offset as its position. It returns false if the broker
// has no name for that offset.
func (at *state) withPosition(step Step, offset int64) (Step, bool) {
	step.Ask.At, step.Place = operation.At(offset), at.place(offset)
	for _, m := range at.messages {
		if offset > 0 && m.Offset <= offset || m.Offset == offset {
			step.Near, step.Distance = m.Payload, offset-m.Offset
		}
	}
	exact := step.Near != "" && step.Distance == 0
	return step, exact || !at.Contract.HasOpaquePositions() && !(at.KeepsNewest && isPurge(step))
}
