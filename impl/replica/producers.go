package replica

import (
	"errors"

	"purgelab/impl/replica/internal/session"
	"purgelab/model/op"
)

// ProducerRetention bounds the records of the idempotent producers that the session table has evicted.
type ProducerRetention = session.Retention

// defaultRetention protects a producer for twice librdkafka's delivery timeout, the longest default that
// is not unlimited. While there is room, it keeps a producer for a day, as Kafka does.
var defaultRetention = ProducerRetention{Producers: 1 << 14, MinAge: 10 * 60_000, MaxAge: 24 * 3600_000}

var errTooManyProducers = errors.New("the partition remembers too many recent idempotent producers; let clients reuse theirs")

// screenBatch keeps a batch of an idempotent producer out of the log if the session table might append it a
// second time, or would have to forget a recent producer for it. It reports whether it has answered q.
func (m *member) screenBatch(q Request) (answered bool) {
	b, p := q.Op.Batch, &m.proposer
	if !session.MayBegin(b) {
		return m.sessions.HasRecord(b.Producer) && m.answerRetry(q)
	}
	if !m.sessions.MayEvict(m.mostUnapplied()) {
		return false
	}
	// The table and the pending proposals must account for every op that can precede the batch.
	if !m.knowsUnapplied() {
		m.answers.refuse(q.Token, op.NotReady)
		return true
	}
	if m.answerRetry(q) {
		return true
	}
	ahead, inFlight := p.pendingProducers(b.Producer)
	switch status, reply := m.sessions.Recall(q.Op); {
	case inFlight && len(p.pending) >= m.cfg.Sessions: // the table may append a copy, and evict its producer again
		m.answers.refuse(q.Token, op.Transient)
	case inFlight && status == session.Rejected: // the pending batches may close the gap
		m.answers.refuse(q.Token, op.Transient)
	case status == session.Rejected:
		m.answers.reply(q.Token, reply, 0)
	case !m.sessions.HasRoom(b.Producer, ahead, op.Timestamp(m.out.now)):
		m.log.warnRetry("refusing new producers", errTooManyProducers)
		m.answers.refuse(q.Token, op.Transient)
	default:
		return false
	}
	return true
}

// answerRetry answers a producer's batch if it has already been applied, and reports whether it did.
func (m *member) answerRetry(q Request) bool {
	status, reply := m.sessions.Recall(q.Op)
	if status == session.Retry {
		m.answers.sendOnceStored(unsentAnswer{Answer: Answer{Token: q.Token, Reply: reply}, needs: m.ops.applied, append: true})
	}
	return status == session.Retry
}

// pendingProducers returns how many pending proposals may add a producer to the session table, and whether any
// proposal is a batch of the producer id.
func (p *proposer) pendingProducers(id int64) (beginning int, found bool) {
	for _, x := range p.pending {
		req := &x.c.Request
		if !session.Idempotent(req) {
			continue
		}
		found = found || req.Batch.Producer == id
		if session.MayBegin(req.Batch) {
			beginning++
		}
	}
	return beginning, found
}
