package kafkarecord

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// subject is a correct broker with the partition t-0, the group g and the transactional producer 7, which a trial can
// make misbehave. It is a scriptedKafka or a realKafka.
type subject interface {
	// respond executes a write, and returns when its effect is visible.
	respond(kmsg.Request) kmsg.Response
	// store appends a batch without the checks of a Produce, and returns its offset.
	store(batch []byte) int64
	// show records the reads of the recorder's final read.
	show(scriptedBroker)
	// model returns a copy of the state.
	model() *scriptedKafka
	// timeOut aborts the open transaction, and expire removes the records that a short retention covers.
	timeOut()
	expire()
	// revealOpen and revealAborted let read_committed return the records of such a transaction.
	revealOpen()
	revealAborted()
}

// trial plays one cell, or its twin.
type trial struct {
	*script
	cell
	kafka     subject
	falsifies bool
	written   int64 // by settle
}

// serve records some writes with their correct replies.
func (x *trial) serve(b scriptedBroker, requests ...kmsg.Request) {
	for _, req := range requests {
		reply := b.send(req)
		reply(x.kafka.respond(req))
	}
}

// settle lets every delay pass, and reads everything.
func (x *trial) settle() {
	x.wait(settling)
	if x.key == kmsg.AlterConfigs || x.key == kmsg.IncrementalAlterConfigs {
		if x.delivery == unanswered && x.falsification == ignored { // otherwise DescribeConfigs agrees with the false reply
			x.describe("retention.ms", either(x.kafka.model().expires, "-1", "1"))
		}
		x.mu.Lock()
		x.liftLimits(x.topics["t"], x.topics["t"].alteredAt+settling.Microseconds())
		x.mu.Unlock()
		x.written++
		x.serve(x.a2, produceRequest("t", 0, -1, batchAt(x.written, "r")))
		x.kafka.show(x.recorder)
		x.wait(time.Second)
		x.kafka.expire()
	}
	x.kafka.show(x.recorder)
	x.brokerErred = x.brokerErred || x.topics["t"].exists && !x.kafka.model().exists // as in finalRead
}

func (x *trial) meetFate() {
	switch x.fate {
	case commits, aborts:
		x.serve(x.a, endRequest(x.fate == commits))
	case isFenced:
		x.serve(x.a2, initRequest())
	case timesOut:
		x.wait(scriptedTimeout)
		x.kafka.timeOut()
	}
}

func (x *trial) is(f falsification) bool { return x.falsifies && x.falsification == f }

func (x *trial) play() outcome {
	r := rows[x.key]
	x.serve(x.a, createRequest("t", 1), produceRequest("t", 0, -1, batchAt(0, "ab")), commitRequest("t", 0, 1))
	if x.fate != noTransaction {
		x.serve(x.a, initRequest(), joinRequest(), numberedRequest("k", 0, true))
	}
	if x.fate != noTransaction && x.key != kmsg.WriteTxnMarkers { // an administrator aborts only in the topic
		x.serve(x.a, txnCommitRequest(2))
	}
	x.kafka.show(x.recorder)
	if r.before != nil {
		r.before(x)
	}
	x.settle()
	write := r.write(x.cell)
	x.sendWrite(r, write)
	if !x.is(late) {
		x.settle()
	}
	x.serve(x.a, r.later(x.cell)...)
	if x.is(twice) {
		x.settle()
	}
	if x.is(late) || x.is(twice) {
		x.force(write)
	}
	x.settle()
	if !r.ends {
		x.meetFate()
	}
	if x.key == kmsg.TxnOffsetCommit && x.fate != commits && (x.is(refused) || x.is(late) || x.is(twice)) {
		x.kafka.respond(commitRequest("t", 0, 5)) // the effect outlasts the transaction
	}
	x.settle()
	return x.end()
}

// force applies a write even if a correct broker would refuse it, or take it for a retry.
func (x *trial) force(write kmsg.Request) {
	if produce, ok := write.(*kmsg.ProduceRequest); ok {
		x.kafka.store(produce.Topics[0].Partitions[0].Records)
		return
	}
	if x.key == kmsg.EndTxn && (x.fate == isFenced || x.fate == timesOut) {
		x.kafka.revealAborted()
		x.kafka.respond(commitRequest("t", 0, 2))
	}
	x.kafka.respond(write)
}

// sendWrite records the write with its reply, which is false unless the trial is the twin.
func (x *trial) sendWrite(r row, write kmsg.Request) {
	value, code := x.kafka.model().apply(write)
	if x.is(early) {
		x.takeEffectEarly(write)
	}
	if x.delivery == retried {
		x.a2.exchange(write, nil)
	}
	complete := x.a.send(write)
	var reply kmsg.Response
	switch {
	case x.is(ignored), x.is(late):
		reply = writeReply(write, value, 0)
	case x.is(refused):
		x.force(write)
		reply = writeReply(write, value, r.refusal.Code)
	case x.is(misstated) && r.hasValue:
		x.kafka.respond(write)
		reply = writeReply(write, value+1, code)
	case x.is(misstated): // the only value is the error
		x.kafka.respond(write)
		reply = writeReply(write, value, either(code == 0, 0, r.refusal.Code))
	case x.is(early):
		reply = writeReply(write, value, code)
	default:
		reply = x.kafka.respond(write)
	}
	complete(either(x.delivery == unanswered, reply, nil))
}

// takeEffectEarly shows a write before it is sent, or one of a transaction before that ends.
func (x *trial) takeEffectEarly(write kmsg.Request) {
	x.force(write)
	switch {
	case x.key == kmsg.TxnOffsetCommit:
		x.kafka.respond(commitRequest("t", 0, 5))
	case x.key == kmsg.Produce && x.fate != noTransaction:
		x.kafka.revealOpen()
	default:
		x.settle()
	}
}
