package kafkarecord

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The history names a transaction by its producer and epoch, and has its end in each partition that it has written to.
// A TxnOffsetCommit is an OffsetCommit that lasts until the reply to its EndTxn.

// producerEpoch identifies the open transaction of a producer.
type producerEpoch struct {
	id    int64
	epoch int16
}

func (p producerEpoch) String() string { return fmt.Sprint(p.id, "-", p.epoch) }

func (p producerEpoch) compare(q producerEpoch) int {
	return cmp.Or(cmp.Compare(p.id, q.id), cmp.Compare(p.epoch, q.epoch))
}

// transaction is one whose end no reply has acknowledged.
type transaction struct {
	producer producerEpoch
	// id is the transactional ID, and from the connection that has last used it.
	id         string
	from       *connection
	partitions map[*partition]*membership
	commits    []pendingCommit
	// refusals counts the errors to its EndTxn that do not blame the producer.
	refusals int
}

type pendingCommit struct {
	*part[*commit]
	offset int64
}

// membership is the part of a transaction in one partition.
type membership struct {
	// lowest is an offset below which it has nothing, and first that of its first acknowledged write, or -1.
	lowest, first int64
	// added is set if an AddPartitionsToTxn has named the partition. writtenAt is the last call of a write, or 0.
	added     bool
	writtenAt int64
	// endedAt is the reply that has acknowledged its end, or 0.
	endedAt int64
}

// transactionOf returns the open transaction of a producer.
func (c *connection) transactionOf(id string, producer producerEpoch) *transaction {
	if c.transactions[producer] == nil {
		c.transactions[producer] = &transaction{producer: producer, partitions: map[*partition]*membership{}}
	}
	t := c.transactions[producer]
	t.id, t.from = id, c
	return t
}

// enrol adds a partition to a transaction.
func (r *Recorder) enrol(t *transaction, p *partition) *membership {
	if t.partitions[p] == nil {
		t.partitions[p] = &membership{lowest: p.end, first: -1}
		r.forgetMarked(p)
		p.memberships = append(p.memberships, t.partitions[p])
		r.noteMarker(p.topic)
	}
	return t.partitions[p]
}

// forgetMarked drops the transactions of a partition whose markers are overdue.
func (r *Recorder) forgetMarked(p *partition) {
	p.memberships = slices.DeleteFunc(p.memberships, func(m *membership) bool {
		return m.endedAt != 0 && m.endedAt+r.deletionDelay().Microseconds() < r.now
	})
}

func (r *Recorder) noteMarker(t *topic) {
	t.marked, r.usedTransactions = true, true
	r.allow(t, holes)
}

// addPartitionsToTxn notes that a partition may get a marker, even if the transaction writes no record to it.
func (c *connection) addPartitionsToTxn(req *kmsg.AddPartitionsToTxnRequest) (func(*kmsg.AddPartitionsToTxnResponse) error, error) {
	c.lock()
	defer c.mu.Unlock()
	for _, named := range req.Topics { // only brokers send the later versions, which list transactions
		t := c.topicOf(named.Topic, topicID{})
		for _, index := range named.Partitions {
			if t != nil && index >= 0 {
				c.enrol(c.transactionOf(req.TransactionalID, producerEpoch{req.ProducerID, req.ProducerEpoch}), t.partition(index)).added = true
			}
		}
	}
	return nil, nil
}

// excusesHold reports whether a last stable offset below the end may have a cause that the history lacks:
//
//   - Redpanda begins a transaction at AddPartitionsToTxn, with a control batch before its first record.
//   - A coordinator that is down, or has just moved, writes its markers late.
func (r *Recorder) excusesHold(p *partition, stable int64) bool {
	r.forgetMarked(p)
	fenced := slices.ContainsFunc(p.memberships, func(m *membership) bool { return m.added && m.lowest <= stable && (m.first < 0 || stable < m.first) })
	return fenced || p.transactional && (r.missesBroker || r.disturbedAt != 0 && r.now <= r.disturbedAt+r.deletionDelay().Microseconds())
}

// isHeldAt reports whether a transaction without an acknowledged end may stop a reader at an offset. One that the
// reader has passed since the given start has timed out.
func (p *partition) isHeldAt(offset, start int64) bool {
	return slices.ContainsFunc(p.memberships, func(m *membership) bool {
		return m.endedAt == 0 && m.lowest <= offset && (offset <= m.first || m.first < start)
	})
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
		open := c.transactionOf(req.TransactionalID, producerEpoch{req.ProducerID, req.ProducerEpoch})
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

// fencingErrors are those with which a coordinator refuses an EndTxn before it changes anything (TransactionCoordinator.endTransaction).
var fencingErrors = []int16{kerr.ProducerFenced.Code, kerr.InvalidProducerEpoch.Code, kerr.InvalidProducerIDMapping.Code, kerr.InvalidTxnState.Code}

func (c *connection) endTxn(req *kmsg.EndTxnRequest) (func(*kmsg.EndTxnResponse) error, error) {
	call := c.lock()
	defer c.mu.Unlock()
	return func(resp *kmsg.EndTxnResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		open := c.transactions[producerEpoch{req.ProducerID, req.ProducerEpoch}]
		switch {
		case open == nil:
		case resp != nil && slices.Contains(fencingErrors, resp.ErrorCode):
			open.abandonCommits()
		case resp == nil || resp.ErrorCode != 0:
			open.abandonCommits()
			c.leaveEndOpen(open, req.Commit, call)
			if resp != nil {
				open.refusals++
			}
		default:
			c.completeCommits(open, req.Commit, now)
			c.completeEnd(open, req.Commit, call, now)
		}
		return nil
	}, nil
}

func (c *connection) completeCommits(t *transaction, committed bool, now int64) {
	for _, o := range t.commits {
		if committed {
			o.detail.usedAt, o.detail.unstable, o.detail.stableAt = now, o.offset, math.MaxInt64
			o.detail.noteExpiry(o.call, now, c.commitMillis, true)
			completeChange(o.part, 0, now)
		} else {
			o.complete(now, noEffect, fields(nil).text("note", "its transaction was aborted"))
		}
	}
	t.commits = nil
}

// ends returns an end of a transaction for each partition that it has written to.
func (c *connection) ends(t *transaction, committed bool, call int64) (all []*operation) {
	for _, p := range slices.SortedFunc(maps.Keys(t.partitions), (*partition).compare) {
		if t.partitions[p].writtenAt != 0 {
			ask := fields(nil).text("transactional_id", t.producer.String()).truth("committed", committed)
			all = append(all, &operation{from: c, partition: p, key: kmsg.EndTxn, call: call, ask: ask, detached: true})
		}
	}
	return all
}

func (c *connection) leaveEndOpen(t *transaction, committed bool, call int64) {
	for _, o := range c.ends(t, committed, call) {
		o.leaveOpen()
	}
}

// completeEnd records an acknowledged end. A write that was sent after its call belongs to the next transaction.
func (c *connection) completeEnd(t *transaction, committed bool, call, now int64) {
	for _, o := range c.ends(t, committed, call) {
		o.complete(now, answered, nil)
	}
	for p, m := range t.partitions {
		p.endedAt = now
		if m.writtenAt < call {
			m.endedAt = now
			delete(t.partitions, p)
		}
	}
	if len(t.partitions) == 0 {
		delete(c.transactions, t.producer)
	}
}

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
			if t.id == *req.TransactionalID && t.producer != (producerEpoch{resp.ProducerID, resp.ProducerEpoch}) {
				t.abandonCommits()
				c.completeEnd(t, false, call, now)
			}
		}
		return nil
	}, nil
}

// writeTxnMarkers is how an administrator ends a transaction in some partitions, whatever its producer then does.
func (c *connection) writeTxnMarkers(req *kmsg.WriteTxnMarkersRequest) (func(*kmsg.WriteTxnMarkersResponse) error, error) {
	call := c.lock()
	defer c.mu.Unlock()
	for _, marker := range req.Markers {
		for _, named := range marker.Topics {
			if t := c.topicOf(named.Topic, topicID{}); t != nil {
				c.noteMarker(t)
			}
		}
		for _, t := range c.sortedTransactions() {
			if t.producer.id == marker.ProducerID {
				c.leaveEndOpen(t, marker.Committed, call)
			}
		}
	}
	return nil, nil
}

func (c *cluster) sortedTransactions() (all []*transaction) {
	for _, producer := range slices.SortedFunc(maps.Keys(c.transactions), producerEpoch.compare) {
		all = append(all, c.transactions[producer])
	}
	return all
}

func (t *transaction) abandonCommits() {
	for _, o := range t.commits {
		o.leaveOpen()
	}
	t.commits = nil
}

// abandonTransactions leaves those that are still open to their timeout.
func (r *Recorder) abandonTransactions() {
	for _, t := range r.sortedTransactions() {
		t.abandonCommits()
		t.from.leaveEndOpen(t, false, r.now+1)
		for p := range t.partitions {
			if t.refusals >= repeatedFailures {
				r.leaveUnchecked(p.topic, endlessTransactions)
			}
		}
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
