package kafkarecord

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A write is complete when consumers can read it. Only with acks=all does the reply say so:
//
//   - With acks=0 there is no reply; see unacknowledged.go.
//   - With acks=1 the leader replies before its followers have the records. The write completes when that broker shows
//     a high watermark above it. If the leader changes, Kafka may lose the write, which therefore stays open.

// maxUnreplicated limits the writes of a partition that wait for its high watermark. Beyond it they stay open.
const maxUnreplicated = 4096

// write is the part of a Produce for one partition.
type write struct {
	batches
	// committed is the highest end that a reply had shown before the call.
	committed int64
}

// unreplicated is a write that waits for the high watermark to reach its end.
type unreplicated struct {
	*operation
	first, end int64
}

func (c *connection) produce(req *kmsg.ProduceRequest) (func(*kmsg.ProduceResponse) error, error) {
	var decoded []batches
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			b, err := c.decodeBatches(p.Records)
			if err == nil && b.truncated {
				err = errInvalidBatch
			}
			if err != nil {
				return nil, protocolErrorf("a request of Produce v%d: %w", req.Version, err)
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
				c.beginWrite(o, acks)
			}
		}
	}
	if acks == 0 {
		for o := range writes.rest {
			c.awaitRead(o)
		}
		return nil, nil
	}
	return func(resp *kmsg.ProduceResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		for i := 0; resp != nil && i < len(resp.Topics); i++ {
			t := &resp.Topics[i]
			for _, p := range t.Partitions {
				if o := writes.take(address{topic: t.Topic, id: t.TopicID, index: p.Partition}); o != nil {
					c.completeWrite(o, &p, acks, now)
				}
			}
		}
		for o := range writes.rest {
			o.partition.soleWriter = nil
			o.complete(now, unknown, nil)
		}
		return nil
	}, nil
}

func (c *connection) beginWrite(o *part[write], acks int16) {
	p := o.partition
	o.ask, o.detail.committed = describeWrite(&o.detail.batches, p.topic.appendTime), p.end
	c.transactional = c.transactional || o.detail.transactional
	for i := range o.detail.records {
		timestamp := o.detail.records[i].timestamp
		p.topic.noteTimestamp(timestamp)
		if acks != 0 {
			p.acknowledgedUntil = max(p.acknowledgedUntil, timestamp)
		}
	}
	if !p.written {
		p.written, p.soleWriter = true, c
	} else if p.soleWriter != c {
		p.soleWriter = nil
	}
	if p.topic.deletions > 0 { // the write may reach a new topic, whose offsets begin at 0
		p.earlier, p.soleWriter = 0, nil
	}
}

// describeWrite returns the arguments of a Produce. With the producer and the sequence number, the checker recognizes a retry.
func describeWrite(b *batches, appendTime bool) fields {
	ask := append(make(fields, 0, 20*len(b.records)+80).key("payloads"), '[')
	for i := range b.records {
		r := &b.records[i]
		r.appendTime = appendTime
		ask = append(r.appendName(append(ask, '"')), `",`...)
	}
	ask[len(ask)-1] = ']'
	if b.producer >= 0 && b.sequence >= 0 {
		const epochBits, sessionMask = 16, 1<<63 - 1
		ask = ask.number("session", (b.producer<<epochBits|int64(b.epoch))&sessionMask).number("sequence", int64(b.sequence))
	}
	return ask
}

func (c *connection) completeWrite(o *part[write], reply *kmsg.ProduceResponseTopicPartition, acks int16, now int64) {
	p, first, committed := o.partition, reply.BaseOffset, o.detail.committed
	end := first + int64(len(o.detail.records))
	if p.soleWriter == c && reply.ErrorCode == 0 {
		p.earlier = max(p.earlier, first)
	}
	p.soleWriter = nil
	if reply.ErrorCode != 0 {
		c.learnLeader(p, reply.CurrentLeader.LeaderID, reply.CurrentLeader.LeaderEpoch)
		o.refuse(now, reply.ErrorCode)
		return
	}
	if appendTime := usesAppendTime(&o.detail.batches, reply, p.topic); appendTime != o.detail.records[0].appendTime {
		p.topic.appendTime, o.ask = appendTime, describeWrite(&o.detail.batches, appendTime)
	}
	if first == 0 && p.topic.deletions > 0 { // a broker that lags may have acknowledged writes for the deleted topic
		c.abandonUnreplicated(p)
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
	p.unreplicated = append(p.unreplicated, unreplicated{new(o.operation), first, end})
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
		r.omit(unreplicatedWrites)
		w.leaveOpen()
	}
	p.unreplicated = nil
}
