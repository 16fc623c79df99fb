package kafkarecord

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The history names a transaction by its producer and epoch, and has its end in each partition that it has written to, or
// of which it has stored an offset. A TxnOffsetCommit is an OffsetCommit with that name. fencing.go has the ends that no
// EndTxn asks for.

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
	commits    []*part[*commit]
	// refusals counts the errors to its EndTxn that do not blame the producer.
	refusals int
	// usedAt is the last call of one of its requests. begunBy is the first acknowledgement of a write since an EndTxn may
	// have ended it, or 0, and mayHaveEnded is set until the next.
	usedAt, begunBy int64
	mayHaveEnded    bool
	// ending counts its EndTxn requests that await their replies. fence is empty unless a newer producer has fenced it.
	ending int
	fence  period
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
	t.id, t.from, t.usedAt = id, c, c.now
	return t
}

// noteBegun records that the broker has acknowledged a write of the transaction.
func (t *transaction) noteBegun(now int64) {
	if t.begunBy == 0 || t.mayHaveEnded {
		t.begunBy, t.mayHaveEnded = now, false
	}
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
	return fenced || p.transactional && r.mayLackCoordinator()
}

// mayLackCoordinator reports whether a coordinator may be down, or may have been within the time that a marker may take.
func (r *Recorder) mayLackCoordinator() bool {
	return r.missesBroker || r.disturbedAt != 0 && r.now <= r.disturbedAt+r.deletionDelay().Microseconds()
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
	open := c.transactionOf(req.TransactionalID, producerEpoch{req.ProducerID, req.ProducerEpoch})
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			ask := fields(nil).number("at", p.Offset).text("transactional_id", open.producer.String())
			if o := addCommit(commits, address{req.Group, t.Topic, t.TopicID, p.Partition}, ask); o != nil {
				o.detail.sentAt, o.detail.usedAt, o.detail.transactional, c.usedTransactions = o.call, o.call, true, true
				o.detail.noteExpiry(o.call, o.call, c.commitMillis, false)
				open.commits = append(open.commits, o)
			}
		}
	}
	return func(resp *kmsg.TxnOffsetCommitResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		for i := 0; resp != nil && i < len(resp.Topics); i++ {
			t := &resp.Topics[i]
			for _, p := range t.Partitions {
				at := address{req.Group, t.Topic, t.TopicID, p.Partition}
				commits.checkRecorded(at, p.ErrorCode)
				switch o := commits.take(at); {
				case o == nil:
				case isRefusal(p.ErrorCode):
					open.commits = slices.DeleteFunc(open.commits, func(other *part[*commit]) bool { return other == o })
					o.complete(now, noEffect, fields(nil).text("note", kerr.TypedErrorForCode(p.ErrorCode).Message))
				case p.ErrorCode != 0:
					o.leaveOpen() // even after its error, an EndTxn may let it take effect
				default:
					open.noteBegun(now)
					o.complete(now, answered, nil)
				}
			}
		}
		commits.fail(now, 0)
		return nil
	}, nil
}

// endRefusals are the errors with which a broker refuses an EndTxn before it changes anything
// (KafkaApis.handleEndTxnRequest, TransactionCoordinator.endTransaction).
var endRefusals = []int16{
	kerr.ProducerFenced.Code, kerr.InvalidProducerEpoch.Code, kerr.InvalidProducerIDMapping.Code, kerr.InvalidTxnState.Code,
	kerr.TransactionalIDAuthorizationFailed.Code,
}

func (c *connection) endTxn(req *kmsg.EndTxnRequest) (func(*kmsg.EndTxnResponse) error, error) {
	call, producer := c.lock(), producerEpoch{req.ProducerID, req.ProducerEpoch}
	defer c.mu.Unlock()
	if fenced := c.fenced[producer]; fenced != nil {
		return c.endFenced(fenced, req.Commit, call), nil
	}
	open := c.transactions[producer]
	if open == nil {
		return nil, nil
	}
	open.ending, open.usedAt = open.ending+1, call
	return func(resp *kmsg.EndTxnResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		open.ending--
		switch {
		case resp != nil && slices.Contains(endRefusals, resp.ErrorCode):
		case resp == nil || resp.ErrorCode != 0:
			open.mayHaveEnded = true
			c.leaveEndOpen(open, req.Commit, call)
			if resp != nil {
				open.refusals++
			}
		default:
			c.completeEnd(open, req.Commit, period{call, now}, nil)
		}
		c.applyFence(open)
		return nil
	}, nil
}

// ends returns an end of a transaction for each partition that it has written to, or of which it has stored an offset.
func (c *connection) ends(t *transaction, committed bool, call int64, wire fields) (all []*operation) {
	written := map[*partition]bool{}
	for _, o := range t.commits {
		written[o.partition] = false
	}
	for p, m := range t.partitions {
		if m.writtenAt != 0 {
			written[p] = true
		}
	}
	for _, p := range slices.SortedFunc(maps.Keys(written), (*partition).compare) {
		ask := fields(nil).text("transactional_id", t.producer.String()).truth("committed", committed)
		o := &operation{from: c, partition: p, key: kmsg.EndTxn, call: call, ask: ask, wire: slices.Clip(wire), detached: true}
		if !written[p] {
			o.wire = o.wire.flag("unmarked")
		}
		all = append(all, o)
	}
	return all
}

func (c *connection) leaveEndOpen(t *transaction, committed bool, call int64) {
	for _, o := range c.ends(t, committed, call, nil) {
		o.leaveOpen()
	}
}

// completeEnd records an end that has taken place in a period. A write that was sent later belongs to the next transaction.
func (c *connection) completeEnd(t *transaction, committed bool, during period, wire fields) {
	for _, o := range c.ends(t, committed, during.from, wire) {
		o.complete(during.to, answered, nil)
	}
	for p, m := range t.partitions {
		p.endedAt = max(p.endedAt, during.to)
		if m.writtenAt < during.from {
			m.endedAt = during.to
			delete(t.partitions, p)
		}
	}
	ended := func(o *part[*commit]) bool { return o.call < during.from }
	for _, o := range t.commits {
		if committed && ended(o) {
			o.detail.usedAt, o.detail.knownFrom = during.to, cmp.Or(o.detail.knownFrom, during.to)
			o.detail.noteExpiry(o.call, during.to, c.commitMillis, true)
		}
	}
	t.commits, t.begunBy = slices.DeleteFunc(t.commits, ended), 0
	if len(t.partitions) == 0 && len(t.commits) == 0 && c.transactions[t.producer] == t {
		delete(c.transactions, t.producer)
	}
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
	return func(resp *kmsg.WriteTxnMarkersResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		for _, marker := range req.Markers {
			t := c.transactions[producerEpoch{marker.ProducerID, marker.ProducerEpoch}]
			if t != nil && resp != nil && t.usedAt < call && t.isMarkedBy(resp) {
				c.completeEnd(t, marker.Committed, period{call, now}, nil)
			}
		}
		return nil
	}, nil
}

// isMarkedBy reports whether a reply has acknowledged a marker for every part of the transaction.
func (t *transaction) isMarkedBy(resp *kmsg.WriteTxnMarkersResponse) bool {
	marked := map[address]bool{}
	for _, marker := range resp.Markers {
		for _, named := range marker.Topics {
			for _, p := range named.Partitions {
				if marker.ProducerID == t.producer.id && p.ErrorCode == 0 {
					marked[address{topic: named.Topic, index: p.Partition}] = true
				}
			}
		}
	}
	for p := range t.partitions {
		if !marked[address{topic: p.topic.name, index: p.index}] {
			return false
		}
	}
	return len(t.commits) == 0
}

func (c *cluster) sortedTransactions() (all []*transaction) {
	for _, producer := range slices.SortedFunc(maps.Keys(c.transactions), producerEpoch.compare) {
		all = append(all, c.transactions[producer])
	}
	return all
}

// abandonTransactions leaves those that are still open to their timeout.
func (r *Recorder) abandonTransactions() {
	r.expireTransactions(r.now - r.deletionDelay().Microseconds())
	for _, t := range r.sortedTransactions() {
		t.from.leaveEndOpen(t, false, r.now+1)
		if t.refusals < repeatedFailures {
			continue
		}
		for p := range t.partitions {
			r.leaveUnchecked(p.topic, endlessTransactions)
		}
		for _, o := range t.commits {
			r.leaveUnchecked(o.partition.topic, endlessTransactions)
		}
	}
}

func (r *Recorder) isInOpenTransaction(c *commit) bool {
	for _, t := range r.transactions {
		if slices.ContainsFunc(t.commits, func(o *part[*commit]) bool { return o.detail == c }) {
			return true
		}
	}
	return false
}
