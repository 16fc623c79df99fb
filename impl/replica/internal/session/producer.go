package session

import (
	"math"
	"slices"

	"purgelab/model/op"
)

// window is the number of batches that Kafka lets an idempotent producer have in flight.
const window = 5

// producer is the state of an idempotent Kafka producer in one partition.
type producer struct {
	_       struct{} `cbor:",toarray"`
	ID      int64
	Epoch   int16
	Batches []Batch // the last 1 to window batches of Epoch, oldest first
}

// Batch records the sequence numbers, position and timestamp of a batch of messages that a Kafka
// producer has appended.
type Batch struct {
	_         struct{} `cbor:",toarray"`
	Sequence  int32
	Count     int32
	Position  op.Position
	Timestamp op.Timestamp
}

// unknownOffset is the offset of a batch that a purge has overtaken, if the replica could not work it out.
const unknownOffset op.Offset = -1

// reply returns the reply to a retry of the batch.
func (b Batch) reply() op.Reply {
	if b.Position.Offset == unknownOffset {
		return op.Reply{Code: op.StaleSequence}
	}
	return op.Reply{Position: b.Position, Timestamp: b.Timestamp, Start: -1}
}

// next returns the sequence number that the producer's next batch must have in the current epoch.
func (p *producer) next() int32 {
	last := p.Batches[len(p.Batches)-1]
	return (last.Sequence + last.Count) & math.MaxInt32
}

// Idempotent reports whether req is a batch of an idempotent producer.
func Idempotent(req *op.Request) bool {
	return req.Kind == op.Append && req.Batch != nil && req.Batch.Producer >= 0
}

// MayBegin reports whether a table that does not know the producer of b would accept it.
func MayBegin(b *op.Batch) bool { return b.Sequence == 0 || b.Resume }

// checkBatch classifies a batch from an idempotent Kafka producer as new, a retry or rejected.
// op.Batch documents the rules.
func (t *Table) checkBatch(req *op.Request) (Status, op.Reply) {
	if e := t.byProducer[req.Batch.Producer]; e != nil {
		return e.producer.check(req)
	}
	if !MayBegin(req.Batch) {
		return Rejected, op.Reply{Code: op.SessionExpired}
	}
	return Fresh, op.Reply{}
}

// check checks the epoch and sequence number of a batch of p. It allows no gap in sequence numbers, because a gap
// would let a batch overtake the retry of an earlier, refused one.
func (p *producer) check(req *op.Request) (Status, op.Reply) {
	b := req.Batch
	var next int32
	switch {
	case b.Epoch < p.Epoch:
		return Rejected, op.Reply{Code: op.StaleSequence}
	case b.Epoch == p.Epoch:
		for _, old := range p.Batches {
			if old.Sequence == b.Sequence && int(old.Count) == len(req.Payloads) {
				return Retry, old.reply()
			}
		}
		next = p.next()
	}
	if b.Sequence != next {
		return Rejected, op.Reply{Code: op.Mismatch}
	}
	return Fresh, op.Reply{}
}

// recordBatch remembers a Kafka producer's batch that was appended as op n.
func (t *Table) recordBatch(n op.Number, req *op.Request, reply op.Reply) {
	b, e := req.Batch, t.byProducer[req.Batch.Producer]
	if e == nil {
		e = &Entry{producer: &producer{ID: b.Producer}}
		t.add(e)
	}
	p := e.producer
	if p.Epoch != b.Epoch {
		p.Epoch, p.Batches = b.Epoch, nil
	}
	if len(p.Batches) >= window {
		p.Batches = slices.Delete(p.Batches, 0, 1)
	}
	if reply.Code == op.StaleSequence {
		reply.Position.Offset = unknownOffset
	}
	p.Batches = append(p.Batches, Batch{Sequence: b.Sequence, Count: int32(len(req.Payloads)), Position: reply.Position, Timestamp: reply.Timestamp})
	t.touch(e, n)
}

// Producers calls the function each once per Kafka producer in the table, with that producer's
// recent batches. The caller must not modify the batches.
func (t *Table) Producers(each func(id int64, epoch int16, batches []Batch, used op.Number)) {
	for _, e := range t.entries {
		if p := e.producer; p != nil {
			each(p.ID, p.Epoch, p.Batches, e.LastUsed)
		}
	}
}
