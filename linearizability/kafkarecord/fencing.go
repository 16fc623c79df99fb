package kafkarecord

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A coordinator aborts a transaction by itself when a newer producer takes its ID, and when its timeout has passed. The
// history has either as an acknowledged abort.

// expiryInterval is Kafka's default of transaction.abort.timed.out.transaction.cleanup.interval.ms.
const expiryInterval = 10 * time.Second

// initProducerID aborts the open transactions of its ID. A coordinator answers only once they have ended, and one whose
// commit it had accepted before stays committed (TransactionCoordinator.handleInitProducerId).
func (c *connection) initProducerID(req *kmsg.InitProducerIDRequest) (func(*kmsg.InitProducerIDResponse) error, error) {
	call := c.lock()
	defer c.mu.Unlock()
	return func(resp *kmsg.InitProducerIDResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		if resp == nil || resp.ErrorCode != 0 || req.TransactionalID == nil {
			return nil
		}
		for _, t := range c.sortedTransactions() {
			// The reply to a later InitProducerId may have overtaken this one.
			isOlder := t.producer.id != resp.ProducerID || t.producer.epoch < resp.ProducerEpoch
			if t.id == *req.TransactionalID && isOlder && t.fence.from == 0 {
				t.fence = period{call, now}
				c.applyFence(t)
			}
		}
		// Two requests for one ID may race, so the longer timeout holds until the next reply.
		timeout := time.Duration(req.TransactionTimeoutMillis) * time.Millisecond
		if last := c.timeouts[*req.TransactionalID]; last.setAt > call {
			timeout = max(timeout, last.length)
		}
		c.timeouts[*req.TransactionalID] = transactionTimeout{timeout, now}
		return nil
	}, nil
}

// transactionTimeout is the one that a producer has asked for, with the time of the reply.
type transactionTimeout struct {
	length time.Duration
	setAt  int64
}

// applyFence writes the abort of a fenced transaction, once no EndTxn that may have come first awaits its reply.
func (c *connection) applyFence(t *transaction) {
	if t.fence.from == 0 || t.ending > 0 || c.transactions[t.producer] != t {
		return
	}
	c.fenced[t.producer] = &transaction{producer: t.producer, partitions: maps.Clone(t.partitions), commits: slices.Clone(t.commits)}
	// The abort follows every request that it covers, and the coordinator may have timed the transaction out before.
	from := max(t.fence.from, t.usedAt+1)
	during := period{from, max(from, t.fence.to)}
	if deadline := c.deadlineOf(t); deadline != 0 && deadline < during.from {
		during = period{deadline, deadline}
	}
	c.completeEnd(t, false, during, fields(nil).flag("fences"))
}

// endFenced records a commit that the broker acknowledges, although it must refuse it (TransactionCoordinator.endTransaction).
func (c *connection) endFenced(t *transaction, commits bool, call int64) func(*kmsg.EndTxnResponse) error {
	return func(resp *kmsg.EndTxnResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		if commits && resp != nil && resp.ErrorCode == 0 {
			for _, o := range c.ends(t, true, call, nil) {
				o.complete(now, answered, nil)
			}
		}
		return nil
	}
}

// deadlineOf returns a time by which the coordinator has begun to abort a transaction that nothing else has ended, or 0
// (TransactionStateManager.timedOutTransactions).
func (c *cluster) deadlineOf(t *transaction) int64 {
	timeout := c.timeouts[t.id].length
	if timeout <= 0 || t.begunBy == 0 {
		return 0
	}
	return max(t.begunBy+(timeout+expiryInterval).Microseconds(), t.usedAt+1)
}

// expireTransactions writes the aborts of the transactions whose deadlines precede the given time. No client may be left.
func (r *Recorder) expireTransactions(before int64) {
	for _, t := range r.sortedTransactions() {
		if deadline := r.deadlineOf(t); deadline != 0 && deadline < before && t.refusals < repeatedFailures {
			t.from.completeEnd(t, false, period{deadline, deadline}, nil)
		}
	}
}
