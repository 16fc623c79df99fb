package sim

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"purgelab/model/op"
)

// A stray request must have no effect, whenever it arrives. It is not part of the history, and only
// the Auditor sees its reply. With Options.Strays, clients send:
//
//   - copies of mutations that succeeded long ago
//   - batches with a gap, a wrong epoch, a wrong length or an unknown producer
//   - malformed requests
//   - polls with a size limit

// strays tracks the stale and malformed requests that clients send on purpose.
type strays struct {
	rand *rand.Rand
	sent uint64
}

// remembered is how many acknowledged mutations a client keeps for resending. It exceeds the number
// of a producer's batches that a replica remembers for deduplication, so that some resent batches
// are too old to be recognized.
const remembered = 12

// sequenceGap returns how many sequence numbers a client skips before its next request, to test how
// replicas handle gaps. It is usually 0. It is sometimes 1 in runs whose clients send irregular
// requests on purpose (Options.Strays).
func (c *Clients) sequenceGap() op.Sequence {
	if c.o.Strays == 0 {
		return 0
	}
	return op.Sequence(c.strays.rand.IntN(5) / 4)
}

// rememberForStrays saves an acknowledged mutation, so that the client can resend it much later.
func (c *Clients) rememberForStrays(cl *client, r *op.Request) {
	if c.o.Strays > 0 && (r.Session != 0 || ofProducer(r)) {
		cl.acknowledged = append(cl.acknowledged[max(0, len(cl.acknowledged)+1-remembered):], r)
	}
}

// maybeSendStray sometimes sends a stale or malformed request before a client's next operation.
func (c *Clients) maybeSendStray(cl *client) {
	rand := c.strays.rand
	if c.o.Strays == 0 || c.patient || len(cl.acknowledged) == 0 || rand.IntN(100) >= c.o.Strays {
		return
	}
	r := *cl.acknowledged[rand.IntN(len(cl.acknowledged))]
	switch n := rand.IntN(10); {
	case n == 0:
		r = c.malformed(&r)
	case n == 1:
		r = c.boundedPoll(r.Partition, r.Incarnation)
	case n < 6 && ofProducer(&r):
		c.misnumber(&r)
	}
	if !c.o.mayRepeat(&r, c.now) {
		c.sendStray(max(1, cl.leader[r.Partition]), &r)
	}
}

// RegisterUnused sends n registrations to machine id's replica of partition p, one every half millisecond. No client
// awaits the replies, so they add ops to the log and nothing to the history.
func (c *Clients) RegisterUnused(id, p, n int) {
	for i := range int64(n) {
		c.After(i*Millisecond/2, func() { c.sendStray(id, &op.Request{Kind: op.Register, Partition: op.Partition(p)}) })
	}
}

func (c *Clients) sendStray(to int, r *op.Request) {
	c.strays.sent++
	c.links.sendRequest(to, requestPacket{noClient | c.strays.sent, r}, false)
}

func (c *Clients) strayPayload() op.Payload {
	return op.Payload(fmt.Sprintf("stray-%d", c.strays.sent))
}

func (c *Clients) boundedPoll(p op.Partition, i op.Incarnation) op.Request {
	rand := c.strays.rand
	return op.Request{Kind: op.Poll, Partition: p, Incarnation: i, Strategy: op.First, Max: 1 + rand.Uint32N(20), MaxBytes: 1 + rand.Uint32N(120)}
}

// malformed returns a random malformed request for the same partition and incarnation as like.
func (c *Clients) malformed(like *op.Request) op.Request {
	one := []op.Payload{c.strayPayload()}
	list := []op.Request{
		{Kind: op.Append},
		{Kind: op.Poll, AutoCommit: true},
		{Kind: op.NewIncarnation},
	}
	mutations := []op.Request{{Kind: op.Append, Payloads: one}, {Kind: op.StoreBookmark}, {Kind: op.DeleteBookmark}, {Kind: op.DeleteRecords}}
	if c.o.Design.Intents() {
		list = append(list, op.Request{Kind: op.Purge})
	} else {
		mutations = append(mutations, op.Request{Kind: op.Purge})
	}
	for _, withSession := range mutations { // each gets only one of session and sequence
		withSequence := withSession
		withSession.Session, withSequence.Sequence = max(1, like.Session), 1
		list = append(list, withSession, withSequence)
	}
	r := list[c.strays.rand.IntN(len(list))]
	r.Partition, r.Incarnation = like.Partition, like.Incarnation
	return r
}

// misnumber builds an invalid produce request, to test that replicas reject it. It takes r, a Kafka
// batch that was already appended, and changes its producer ID, epoch, sequence number or length so
// that it can never be the producer's next batch.
func (c *Clients) misnumber(r *op.Request) {
	b, next := *r.Batch, max(1, sequenceAfter(r))
	r.Batch, r.Payloads = &b, slices.Repeat([]op.Payload{c.strayPayload()}, len(r.Payloads))
	switch c.strays.rand.IntN(6) {
	case 0:
		b.Sequence = (next + 1<<29) & math.MaxInt32
	case 1:
		b.Epoch, b.Sequence = b.Epoch+1, next
	case 2:
		b.Epoch, b.Sequence = b.Epoch-1, next
	case 3:
		b.Epoch, b.Sequence = b.Epoch-1, 0
	case 4:
		r.Payloads = append(r.Payloads, c.strayPayload())
	case 5:
		b.Producer, b.Sequence, b.Resume = math.MaxInt64, next, false
	}
}
