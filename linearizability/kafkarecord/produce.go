package kafkarecord

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A write is complete when consumers can read it. Only with acks=all does the reply say so:
//
//   - With acks=0 there is no reply; see unacknowledged.go.
//   - With acks=1 the leader replies before its followers have the records. The write completes when that broker shows
//     a high watermark above it. If the leader changes, Kafka may lose the write, which therefore stays open. A pass
//     still needs a read of it.

// maxUnreplicated limits the writes of a partition that wait for its high watermark. Beyond it they stay open.
const maxUnreplicated = 4096

// write is the part of a Produce for one partition.
type write struct {
	batches
	// committed is the highest end that a reply had shown before the call.
	committed int64
	// sentMillis is the wall clock at the call.
	sentMillis int64
	// transaction and membership are nil outside a transaction.
	transaction *transaction
	membership  *membership
}

// unreplicated is a write that waits for the high watermark to reach its end.
type unreplicated struct {
	*operation
	first, end, acknowledged int64
}

func (c *connection) produce(req *kmsg.ProduceRequest) (func(*kmsg.ProduceResponse) error, error) {
	var decoded []batches
	unreadable := map[address]error{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			b, err := c.decodeBatches(p.Records, abortFilter{})
			if err == nil && b.truncated {
				err = errInvalidBatch
			} else if err == nil && b.keyed && len(b.records) > maxKeyedRecords {
				err = fmt.Errorf("a batch exceeds the limit of %d records with keys", maxKeyedRecords)
			}
			if err != nil {
				b, unreadable[address{topic: t.Topic, id: t.TopicID, index: p.Partition}] = batches{}, err
			}
			decoded = append(decoded, b)
		}
	}
	writes, acks := newRequest[write](c, kmsg.Produce, c.lock()), req.Acks
	defer c.mu.Unlock()
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			b := decoded[0]
			decoded = decoded[1:]
			if len(b.records) == 0 {
				continue
			}
			if o := writes.add(address{topic: t.Topic, id: t.TopicID, index: p.Partition}, nil, write{batches: b}); o != nil {
				c.beginWrite(o, acks, orEmpty(req.TransactionID))
			}
		}
	}
	if acks == 0 {
		for o := range writes.rest {
			c.awaitRead(o)
		}
		c.missUnanswered(unreadable)
		return nil, nil
	}
	return func(resp *kmsg.ProduceResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		for i := 0; resp != nil && i < len(resp.Topics); i++ {
			t := &resp.Topics[i]
			for _, p := range t.Partitions {
				at := address{topic: t.Topic, id: t.TopicID, index: p.Partition}
				writes.checkRecorded(at, p.ErrorCode)
				if o := writes.take(at); o != nil {
					c.completeWrite(o, &p, acks, now)
				} else if unreadable[at] != nil && p.ErrorCode == 0 {
					c.missWrite(c.topicOf(at.topic, at.id), fmt.Errorf("the broker has accepted a Produce that cannot be recorded: %w", unreadable[at]))
				}
				delete(unreadable, at)
			}
		}
		for o := range writes.rest {
			o.partition.soleWriter, o.partition.writtenAt = nil, now
			o.complete(now, unknown, nil)
		}
		c.missUnanswered(unreadable)
		return nil
	}, nil
}

// missUnanswered reports the writes without a reply that the recorder cannot decode, although they may be valid.
func (c *connection) missUnanswered(unreadable map[address]error) {
	for at, err := range unreadable {
		if err != errInvalidBatch && err != errChecksum {
			c.missWrite(c.topicOf(at.topic, at.id), fmt.Errorf("the broker may have stored a Produce that cannot be recorded: %w", err))
		}
	}
}

func (c *connection) beginWrite(o *part[write], acks int16, transactionalID string) {
	p := o.partition
	o.detail.committed, o.detail.sentMillis = p.end, time.Now().UnixMilli()
	describeWrite(o, p.topic.appendTime)
	if w := &o.detail; w.transactional {
		w.transaction = c.transactionOf(transactionalID, producerEpoch{w.producer, w.epoch})
		w.membership = c.enrol(w.transaction, p)
		w.membership.writtenAt, p.transactional = o.call, true
	}
	p.tombstones = p.tombstones || slices.ContainsFunc(o.detail.records, func(r record) bool { return r.tombstone })
	if _, asked := c.undescribed[p.topic]; !asked && p.topic.describedAt == 0 && p.writtenAt <= p.topic.bornAt {
		c.describeSoon(p.topic, o.call)
	}
	for i := 0; i < len(o.detail.records) && acks != 0; i++ {
		p.acknowledgedUntil = max(p.acknowledgedUntil, o.detail.records[i].timestamp)
	}
	p.writtenAt, p.sent = o.call, p.sent+int64(len(o.detail.records))
	if !p.written {
		p.written, p.soleWriter = true, c
	} else if p.soleWriter != c {
		p.soleWriter = nil
	}
	if p.topic.deletions > 0 { // the write may reach a new topic, whose offsets begin at 0
		p.earlier, p.soleWriter = 0, nil
	}
}

// describeWrite sets the arguments of a Produce. With the producer and the sequence number, the checker recognizes a retry.
func describeWrite(o *part[write], appendTime bool) {
	b := &o.detail.batches
	ask := append(make(fields, 0, 20*len(b.records)+160).key("payloads"), '[')
	for i := range b.records {
		r := &b.records[i]
		r.appendTime = appendTime
		ask = append(r.appendName(append(ask, '"')), `",`...)
	}
	ask[len(ask)-1] = ']'
	if session := b.records[0].session; session != anonymous {
		ask = ask.number("session", session).number("sequence", int64(b.sequence))
	}
	size := b.bytes
	if o.partition.topic.recompresses {
		size = max(size, b.plainBytes+b.plainBytes/compressionOverhead)
	}
	if b.transactional {
		size, ask = size+markerBytes, ask.text("transactional_id", producerEpoch{b.producer, b.epoch}.String())
	}
	o.ask, o.wire = ask, appendKeys(appendAges(make(fields, 0, 64).number("bytes", size), &o.detail), b)
	if appendTime || b.records[0].timestamp < 0 {
		o.wire = o.wire.flag("undated")
	}
}

// appendKeys adds the keys and the tombstones of a write. Any topic needs them, because it may be compacted later.
func appendKeys(f fields, b *batches) fields {
	if !b.keyed {
		return f
	}
	var tombstones []byte
	f = f.keys("keys", b.records)
	for i, r := range b.records {
		if r.tombstone {
			tombstones = append(strconv.AppendInt(tombstones, int64(i), 10), ',')
		}
	}
	if tombstones != nil {
		f = append(append(f.key("tombstones"), '['), tombstones...)
		f[len(f)-1] = ']'
	}
	return f
}

// keys adds the digest of the key of each of some records, or "".
func (f fields) keys(name string, records []record) fields {
	const keyDigits = 16
	f = append(slices.Grow(f, (keyDigits+3)*len(records)).key(name), '[')
	for _, r := range records {
		f = append(f, '"')
		if r.key != 0 {
			f = appendHex(f, r.key, keyDigits)
		}
		f = append(f, `",`...)
	}
	f[len(f)-1] = ']'
	return f
}

const (
	// A codec may enlarge a batch by one part in compressionOverhead, and the marker of a transaction has markerBytes.
	compressionOverhead, markerBytes = 5, 78
	// sameAgeMillis is the range within which the records of a write all count as the oldest.
	sameAgeMillis = 1000
)

// appendAges adds how old the records of a write are. One without a timestamp, or with a future one, ages from its arrival.
func appendAges(f fields, w *write) fields {
	age := func(r *record) int64 {
		if r.appendTime || r.timestamp < 0 {
			return 0
		}
		return max(w.sentMillis-r.timestamp, 0)
	}
	oldest, newest := int64(0), int64(math.MaxInt64)
	for i := range w.records {
		oldest, newest = max(oldest, age(&w.records[i])), min(newest, age(&w.records[i]))
	}
	if oldest-newest <= sameAgeMillis {
		return f.number("age_ms", oldest)
	}
	f = append(f.key("age_ms"), '[')
	for i := range w.records {
		f = append(strconv.AppendInt(f, age(&w.records[i]), 10), ',')
	}
	f[len(f)-1] = ']'
	return f
}

func (c *connection) completeWrite(o *part[write], reply *kmsg.ProduceResponseTopicPartition, acks int16, now int64) {
	p, first, committed := o.partition, reply.BaseOffset, o.detail.committed
	end := first + int64(len(o.detail.records))
	if p.soleWriter == c && reply.ErrorCode == 0 {
		p.earlier = max(p.earlier, first)
	}
	p.soleWriter, p.writtenAt = nil, now
	if reply.ErrorCode == 0 || isRefusal(reply.ErrorCode) {
		p.answered += int64(len(o.detail.records))
	}
	if reply.ErrorCode != 0 {
		c.learnLeader(p, reply.CurrentLeader.LeaderID, reply.CurrentLeader.LeaderEpoch)
		o.refuse(now, reply.ErrorCode)
		return
	}
	if m := o.detail.membership; m != nil && m.first < 0 {
		m.first = first
	}
	if t := o.detail.transaction; t != nil {
		t.noteBegun(now)
	}
	if appendTime := usesAppendTime(&o.detail.batches, reply, p.topic); appendTime != o.detail.records[0].appendTime {
		p.topic.appendTime = appendTime
		describeWrite(o, appendTime)
	}
	if first == 0 && p.topic.deletions > 0 { // a broker that lags may have acknowledged writes for the deleted topic
		c.abandonUnreplicated(p)
		p.firstWrittenAt, p.returned = now, 0
		if p.writtenBy == "" { // and shown its bounds
			p.start, p.end = 0, 0
		}
	}
	if acks != 1 || !c.replicated {
		c.served(&o.operation, -1, end)
		c.confirmReplication(p, end, now)
		o.complete(now, answered, fields(nil).number("position", first))
		return
	}
	c.served(&o.operation, -1, -1)
	o.wire = o.wire.flag("unreplicated")
	p.unreplicated = append(p.unreplicated, unreplicated{new(o.operation), first, end, now})
	c.wakeWatcher()
	deposed := o.call <= p.electedAt || p.electedAt > 0 && first < committed // a leader may not yet know of its successor
	if deposed || o.call < p.topic.changedAt || len(p.unreplicated) > maxUnreplicated {
		c.abandonUnreplicated(p)
	}
}

// usesAppendTime reports whether the broker has replaced the timestamps of a write. The reply to a retry has the highest
// timestamp of the stored batch even if the producer has set it (UnifiedLog.append), so then the topic's setting decides.
func usesAppendTime(b *batches, reply *kmsg.ProduceResponseTopicPartition, t *topic) bool {
	if b.producer >= 0 && slices.ContainsFunc(b.records, func(r record) bool { return r.timestamp == reply.LogAppendTime }) {
		return t.appendTime
	}
	return reply.LogAppendTime > 0
}

// confirmReplication completes the writes below the high watermark that this connection's broker has shown.
func (c *connection) confirmReplication(p *partition, highWatermark, now int64) {
	p.unreplicated = slices.DeleteFunc(p.unreplicated, func(w unreplicated) bool {
		replicated := w.end <= highWatermark && w.from.broker == c.broker
		if replicated {
			w.complete(now, answered, fields(nil).number("position", w.first))
		}
		return replicated
	})
}

func (r *Recorder) abandonUnreplicated(p *partition) {
	for _, w := range p.unreplicated {
		r.allow(p.topic, holes)
		w.wire = w.wire.number("acknowledged", w.acknowledged)
		w.leaveOpen()
	}
	p.unreplicated = nil
}
