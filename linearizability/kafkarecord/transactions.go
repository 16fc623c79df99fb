package kafkarecord

import (
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The records of a transaction are checked like any others, whether it commits or aborts, and prevent a pass. A
// TxnOffsetCommit is an OffsetCommit that lasts until the reply to its EndTxn.

// transaction holds the commits that a producer has added to its open transaction.
type transaction struct {
	producer int64
	epoch    int16
	commits  []pendingCommit
}

type pendingCommit struct {
	*part[*commit]
	offset int64
}

// noteTransaction records that a transaction may have written records to a topic.
func (r *Recorder) noteTransaction(t *topic) {
	t.transactional = true
	r.noteMarker(t)
}

func (r *Recorder) noteMarker(t *topic) {
	t.marked = true
	r.allow(t, holes)
}

// addPartitionsToTxn notes that a partition may get a marker, even if the transaction writes no record to it.
func (c *connection) addPartitionsToTxn(req *kmsg.AddPartitionsToTxnRequest) (func(*kmsg.AddPartitionsToTxnResponse) error, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, named := range req.Topics { // only brokers send the later versions, which list transactions
		if t := c.topicOf(named.Topic, topicID{}); t != nil {
			c.noteMarker(t)
		}
	}
	return nil, nil
}

func (c *connection) txnOffsetCommit(req *kmsg.TxnOffsetCommitRequest) (func(*kmsg.TxnOffsetCommitResponse) error, error) {
	commits := newRequest[*commit](c, kmsg.OffsetCommit, c.lock())
	defer c.mu.Unlock()
	offsets := map[*part[*commit]]int64{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if o := addCommit(commits, address{req.Group, t.Topic, t.TopicID, p.Partition}, fields(nil).number("at", p.Offset)); o != nil {
				o.detail.sentAt, o.detail.usedAt, o.detail.transactional, o.detached = o.call, o.call, true, true
				offsets[o] = p.Offset
			}
		}
	}
	return func(resp *kmsg.TxnOffsetCommitResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		open := c.transactionOf(req.TransactionalID, req.ProducerID, req.ProducerEpoch)
		for i := 0; resp != nil && i < len(resp.Topics); i++ {
			t := &resp.Topics[i]
			for _, p := range t.Partitions {
				switch o := commits.take(address{req.Group, t.Topic, t.TopicID, p.Partition}); {
				case o == nil:
				case p.ErrorCode != 0:
					o.leaveOpen() // even after its error, an EndTxn may let it take effect
				default:
					open.commits = append(open.commits, pendingCommit{o, offsets[o]})
				}
			}
		}
		commits.fail(now, 0)
		return nil
	}, nil
}

// transactionOf returns the open transaction of a producer. One of an earlier epoch has ended in an unknown way.
func (r *Recorder) transactionOf(id string, producer int64, epoch int16) *transaction {
	if t := r.transactions[id]; t == nil || t.producer != producer || t.epoch != epoch {
		r.abandonTransaction(id)
		r.transactions[id] = &transaction{producer: producer, epoch: epoch}
	}
	return r.transactions[id]
}

func (c *connection) endTxn(req *kmsg.EndTxnRequest) (func(*kmsg.EndTxnResponse) error, error) {
	return func(resp *kmsg.EndTxnResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		open := c.transactionOf(req.TransactionalID, req.ProducerID, req.ProducerEpoch)
		if resp == nil || resp.ErrorCode != 0 {
			c.abandonTransaction(req.TransactionalID)
			return nil
		}
		for _, o := range open.commits {
			if req.Commit {
				o.detail.usedAt, o.detail.unstable, o.detail.stableAt = now, o.offset, math.MaxInt64
				o.detail.noteExpiry(o.call, now, c.commitMillis, true)
				completeChange(o.part, 0, now)
			} else {
				o.complete(now, noEffect, fields(nil).text("note", "its transaction was aborted"))
			}
		}
		delete(c.transactions, req.TransactionalID)
		return nil
	}, nil
}

func (r *Recorder) abandonTransaction(id string) {
	if t := r.transactions[id]; t != nil {
		for _, o := range t.commits {
			o.leaveOpen()
		}
	}
	delete(r.transactions, id)
}

func (r *Recorder) abandonTransactions() {
	for _, id := range slices.Sorted(maps.Keys(r.transactions)) {
		r.abandonTransaction(id)
	}
}

func (r *Recorder) isInOpenTransaction(c *commit) bool {
	for _, t := range r.transactions {
		if slices.ContainsFunc(t.commits, func(o pendingCommit) bool { return o.detail == c }) {
			return true
		}
	}
	return false
}
