package sim

import (
	"math"
	"math/rand/v2"

	"purgelab/impl/replica"
	"purgelab/model/op"
)

// With Options.Producers, clients send some appends as Kafka batches. Each client has one idempotent
// producer per shard, which restarts after any outcome but success, and occasionally at
// random. It then takes a new ID or a higher epoch, and may resume at any sequence number.
//
// A batch that is valid as a producer's first is appended again if a copy arrives after the partition has
// forgotten the producer. That may happen only after the delivery timeout, so no copy is delivered later.

// producers is the state that all simulated Kafka producers share.
type producers struct {
	rand      *rand.Rand
	ids       int64 // producer IDs used so far
	abandoned int   // batches that could not be sent again
}

// producer is the state of one simulated Kafka producer.
type producer struct {
	id    int64
	epoch int16 // even; stray batches use the odd ones
	next  int32
	begun bool // it has an ID
	open  bool // its last batch was appended
}

const (
	// maxAbandoned bounds the unknown outcomes that batches add to a history.
	maxAbandoned = 3
	// RoomySessions is the size from which a session table keeps a producer for longer than any copy of its batches lives.
	RoomySessions = 256
	// maxBatchSkew bounds the difference between a batch's timestamp and the time, in milliseconds.
	maxBatchSkew = 100
	// deliveryTimeout is how long a producer sends a batch, in milliseconds.
	deliveryTimeout = 500
)

// ofProducer reports whether r is a batch of an idempotent producer.
func ofProducer(r *op.Request) bool { return r.Batch != nil && r.Batch.Producer >= 0 }

// retention returns the replicas' bounds on the records of evicted producers. They are tight, so that runs
// refuse new producers and forget old ones.
func (o *Options) retention() replica.ProducerRetention {
	age := op.Timestamp(deliveryTimeout + o.ClockSkew/Millisecond + 1)
	return replica.ProducerRetention{Producers: 2 * o.Sessions, MinAge: age, MaxAge: 2 * age}
}

// mayRepeat reports whether delivering the Kafka batch r now could append it twice. That can happen if its
// delivery timeout has passed, so that a replica may have forgotten the producer, and would accept r as a first batch.
func (o *Options) mayRepeat(r *op.Request, now int64) bool {
	if !ofProducer(r) || r.Batch.Sequence != 0 && !r.Batch.Resume || o.Sessions >= RoomySessions {
		return false
	}
	earliestCreation := int64(r.Batch.Timestamp) - maxBatchSkew
	return now/Millisecond >= earliestCreation+deliveryTimeout
}

// maybeBatch randomly turns the append r into a Kafka record batch, usually one of an idempotent
// producer.
func (c *Clients) maybeBatch(cl *client, r *op.Request) {
	rand := c.producers.rand
	if c.o.Producers == 0 || c.patient || r.Kind != op.Append || r.Batch != nil || rand.IntN(100) >= c.o.Producers {
		return
	}
	r.Batch = &op.Batch{Producer: -1, Timestamp: op.Timestamp(max(0, c.now/Millisecond-maxBatchSkew+rand.Int64N(2*maxBatchSkew)))}
	p := &cl.producers[r.Partition]
	begin := !p.open || rand.IntN(16) == 0
	if rand.IntN(10) == 0 || begin && c.producers.abandoned >= maxAbandoned {
		return // the batch has no producer ID, so it uses the client's session
	}
	if begin {
		if p.epoch, p.next = p.epoch+2, 0; !p.begun || p.epoch < 0 || rand.IntN(3) == 0 {
			*p = producer{id: c.producers.ids, begun: true}
			c.producers.ids++
		}
		if r.Batch.Resume = rand.IntN(3) == 0; r.Batch.Resume {
			p.next = math.MaxInt32 - rand.Int32N(12) // the sequence number wraps soon
		}
	}
	r.Batch.Producer, r.Batch.Epoch, r.Batch.Sequence, p.open = p.id, p.epoch, p.next, false
}

// abandonsBatch reports whether a client must give up the Kafka batch r instead of resending it,
// because its delivery timeout has passed.
func (c *Clients) abandonsBatch(cl *client, r *op.Request) bool {
	if !c.o.mayRepeat(r, c.now) {
		return false
	}
	if cl.copies > 0 {
		c.producers.abandoned++
	}
	return true
}

// batchAppended runs after request r has succeeded. For a Kafka batch, it advances the producer's
// sequence number and clears the reply's start offset, which histories do not record.
func (cl *client) batchAppended(r *op.Request, reply *op.Reply) {
	if r.Batch != nil {
		reply.Start = 0
	}
	if ofProducer(r) {
		p := &cl.producers[r.Partition]
		p.next, p.open = sequenceAfter(r), true
	}
}

// sequenceAfter returns the sequence number that follows a batch.
func sequenceAfter(r *op.Request) int32 {
	return (r.Batch.Sequence + int32(len(r.Payloads))) & math.MaxInt32
}
