package kafkarecord

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fields holds the members of a JSON object, without its braces.
type fields []byte

func (f fields) key(name string) fields {
	if len(f) > 0 {
		f = append(f, ',')
	}
	return append(append(append(f, '"'), name...), `":`...)
}

func (f fields) number(name string, n int64) fields { return strconv.AppendInt(f.key(name), n, 10) }

func (f fields) text(name, s string) fields {
	quoted, _ := json.Marshal(s) // a string cannot fail
	return append(f.key(name), quoted...)
}

func (f fields) flag(name string) fields { return f.truth(name, true) }

func (f fields) truth(name string, value bool) fields { return strconv.AppendBool(f.key(name), value) }

// with adds the members of another object.
func (f fields) with(more fields) fields {
	if len(f) > 0 && len(more) > 0 {
		f = append(f, ',')
	}
	return append(f, more...)
}

// bound adds an offset of a reply, unless the reply lacks it.
func (f fields) bound(name string, offset int64) fields {
	if offset < 0 {
		return f
	}
	return f.number(name, offset)
}

// errorCode adds an error of Kafka. The checker knows which errors leave the outcome unknown.
func (f fields) errorCode(code int16) fields {
	if known := kerr.TypedErrorForCode(code); known.Code == code {
		return f.text("code", known.Message)
	}
	return f.number("code", int64(code))
}

// The types of a completion in a history.
const (
	answered = "ok"
	noEffect = "fail"
	unknown  = "info"
)

// operation is the part of a request that concerns one partition. The history gets both its lines when it completes.
type operation struct {
	from      *connection
	partition *partition
	key       kmsg.Key
	call      int64
	ask       fields
	// wire holds the members of the field on_wire, except the connection.
	wire fields
	// detached marks an operation that does not take effect in the order of its connection.
	detached bool
}

// lane is a process of the history. A process runs one operation at a time, so a connection has as many lanes for a
// partition as it has had overlapping operations there.
type lane struct {
	process   int
	busyUntil int64
}

func (o *operation) process(returned int64) int {
	lanes := o.from.lanes[o.partition]
	i := slices.IndexFunc(lanes, func(l lane) bool { return l.busyUntil < o.call })
	if i < 0 {
		i, lanes = len(lanes), append(lanes, lane{process: o.from.newProcess()})
		o.from.lanes[o.partition] = lanes
	}
	lanes[i].busyUntil = returned
	return lanes[i].process
}

func (r *Recorder) newProcess() int {
	r.processes++
	return r.processes
}

// complete writes the operation.
func (o *operation) complete(now int64, outcome string, answer fields) {
	if o.from.history != nil {
		process := o.process(now)
		o.invoke(process)
		o.from.history.event(process, outcome, o, answer, now)
	}
}

// leaveOpen writes an operation of which no client learns the outcome. Unlike one that completes with an unknown
// outcome, the checker does not count it among the requests that the broker has failed to serve in a row.
func (o *operation) leaveOpen() {
	if o.key == kmsg.Produce || o.key == kmsg.OffsetCommit || o.key == kmsg.EndTxn {
		o.ask = o.ask.flag("no_reply")
	}
	if o.from.history != nil {
		o.invoke(o.from.newProcess())
	}
}

func (o *operation) invoke(process int) {
	c, t := o.from, o.partition.topic
	if !t.used {
		c.use(t)
	}
	if !c.own {
		c.summary.Operations++
	}
	// The connection matters only to a write, and to a request that was sent behind one.
	wire := o.wire
	if writes := isWrite(o.key); !o.detached && (writes || o.call < c.wroteAt) {
		wire = slices.Clip(wire).number("connection", int64(c.number))
		if writes {
			c.wroteAt = c.now
		}
	}
	value := o.ask
	if len(wire) > 0 {
		value = append(append(append(value.key("on_wire"), '{'), wire...), '}')
	}
	c.history.event(process, "invoke", o, value, o.call)
}

func isWrite(key kmsg.Key) bool {
	return key == kmsg.Produce || key == kmsg.DeleteRecords || key == kmsg.OffsetCommit || key == kmsg.OffsetDelete
}

// isRefusal reports whether an error says that the request is wrong, so that it has changed nothing.
func isRefusal(code int16) bool {
	return code != 0 && code != kerr.UnknownServerError.Code && !kerr.IsRetriable(kerr.ErrorForCode(code)) || code == kerr.UnknownTopicOrPartition.Code
}

// refuse writes an operation whose reply is an error.
func (o *operation) refuse(now int64, code int16) {
	answer := fields(nil).errorCode(code)
	switch {
	case code == kerr.UnknownServerError.Code:
		o.from.brokerErred = true
	case code == kerr.UnknownTopicOrPartition.Code && o.from.own && o.partition.topic.exists && o.key != kmsg.OffsetFetch:
		// As an error_reply, this error also states that the topic should exist.
		o.complete(now, noEffect, fields(nil).text("error_reply", kerr.UnknownTopicOrPartition.Message))
		return
	}
	o.complete(now, answered, answer)
}

// address is a partition as a request or its reply names it.
type address struct {
	group, topic string
	id           topicID
	index        int32
}

// request holds the operations of a request that have not completed, with what the rule needs of each.
type request[T any] struct {
	from  *connection
	key   kmsg.Key
	call  int64
	order []address
	open  map[address]*part[T]
	// held is the time at which the client sent a request that the recorder has held, or 0.
	held int64
	// unknownIDs holds the addresses whose topic the recorder does not know.
	unknownIDs []address
}

type part[T any] struct {
	operation
	detail T
}

func newRequest[T any](c *connection, key kmsg.Key, call int64) *request[T] {
	return &request[T]{from: c, key: key, call: call, open: map[address]*part[T]{}}
}

// add adds the operation for a partition. It returns nil if that cannot be recorded.
func (r *request[T]) add(at address, ask fields, detail T) *part[T] {
	switch t := r.from.topicOf(at.topic, at.id); {
	case t == nil:
		r.unknownIDs = append(r.unknownIDs, at)
	case at.index < 0: // no broker has it
	case t.internal:
		r.from.omit(internalRequests)
	default:
		t.addressed = t.addressed || r.key != kmsg.DeleteTopics
		if repeated := r.open[at]; repeated != nil { // the reply cannot say which of the two it is for
			repeated.leaveOpen()
		}
		r.order, r.open[at] = append(r.order, at), &part[T]{operation{from: r.from, partition: t.partition(at.index), key: r.key, call: r.call, ask: ask}, detail}
		if r.held != 0 {
			r.open[at].wire = fields(nil).number("held", r.held)
		}
		return r.open[at]
	}
	return nil
}

// checkRecorded reports an error if the broker has served a part of the request that the history lacks.
func (r *request[T]) checkRecorded(at address, code int16) {
	if code == 0 && slices.Contains(r.unknownIDs, at) {
		r.from.missWrite(nil, fmt.Errorf("the broker has served a %s for a topic ID that no reply had named", r.key.Name()))
	}
}

// take removes and returns the operation for a partition of the reply, or nil.
func (r *request[T]) take(at address) *part[T] {
	o := r.open[at]
	delete(r.open, at)
	return o
}

// rest takes each operation that is left.
func (r *request[T]) rest(yield func(*part[T]) bool) {
	for _, at := range r.order {
		if o := r.take(at); o != nil && !yield(o) {
			return
		}
	}
}

// fail completes the operations that are left with an error of the whole request, or if code is 0 with an unknown outcome.
func (r *request[T]) fail(now int64, code int16) {
	for o := range r.rest {
		if code == 0 {
			o.complete(now, unknown, nil)
		} else {
			o.refuse(now, code)
		}
	}
}
