package kafkarecord

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The timestamps with which ListOffsets asks for the bounds of a log.
const latest, earliest = -1, -2

func (c *connection) listOffsets(req *kmsg.ListOffsetsRequest) (func(*kmsg.ListOffsetsResponse) error, error) {
	queries := newRequest[int64](c, kmsg.ListOffsets, c.lock())
	defer c.mu.Unlock()
	if req.ReplicaID != -1 {
		c.omit(replicaRequests)
		return nil, nil
	}
	others := map[address]bool{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if p.Timestamp < earliest || req.Version == 0 { // version 0 lists the offsets of segments
				others[address{topic: t.Topic, index: p.Partition}] = true
				continue
			}
			queries.add(address{topic: t.Topic, index: p.Partition}, isolated(req.IsolationLevel).number("timestamp", p.Timestamp), p.Timestamp)
		}
	}
	committed := req.IsolationLevel == readCommitted
	return func(resp *kmsg.ListOffsetsResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		for i := 0; resp != nil && i < len(resp.Topics); i++ {
			for _, p := range resp.Topics[i].Partitions {
				at := address{topic: resp.Topics[i].Topic, index: p.Partition}
				if o := queries.take(at); o != nil {
					c.completeQuery(o, &p, committed, now)
				} else if t := c.topics[at.topic]; others[at] && p.ErrorCode == 0 && t != nil && !t.internal {
					c.leaveUnchecked(t, otherQueries)
				}
			}
		}
		queries.fail(now, 0)
		return nil
	}, nil
}

func (c *connection) completeQuery(o *part[int64], reply *kmsg.ListOffsetsResponseTopicPartition, committed bool, now int64) {
	p, asked := o.partition, o.detail
	if reply.ErrorCode != 0 {
		o.refuse(now, reply.ErrorCode)
		return
	}
	answer := fields(nil).number("position", reply.Offset)
	switch {
	case asked == earliest:
		c.served(&o.operation, reply.Offset, -1)
	case asked == latest:
		c.served(&o.operation, -1, reply.Offset)
		c.confirmReplication(p, reply.Offset, now)
	default:
		answer = answer.bound("timestamp", reply.Timestamp)
	}
	// Under read_committed, the log seems to end at the last stable offset.
	switch {
	case committed && asked == latest && c.excusesHold(p, reply.Offset) && reply.Offset < p.end:
		c.omit(heldReads)
	case committed && asked >= 0 && reply.Offset < 0 && c.excusesHold(p, p.end):
		c.omit(heldReads)
	default:
		o.complete(now, answered, answer)
	}
}

func (c *connection) deleteRecords(req *kmsg.DeleteRecordsRequest) (func(*kmsg.DeleteRecordsResponse) error, error) {
	cuts := newRequest[struct{}](c, kmsg.DeleteRecords, c.lock())
	defer c.mu.Unlock()
	cuts.held = c.held
	var affected []*partition
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if o := cuts.add(address{topic: t.Topic, index: p.Partition}, fields(nil).number("at", p.Offset), struct{}{}); o != nil {
				affected = append(affected, o.partition)
				o.partition.cuts++
				o.partition.cutoff = max(o.partition.cutoff, p.Offset)
				if p.Offset == -1 {
					o.partition.cutoff = wholeLog
				}
			}
		}
	}
	return func(resp *kmsg.DeleteRecordsResponse) error {
		now := c.lock()
		defer c.mu.Unlock()
		for _, p := range affected {
			p.cuts, p.cutAt, p.cutFailed = p.cuts-1, now, true
		}
		for i := 0; resp != nil && i < len(resp.Topics); i++ {
			for _, p := range resp.Topics[i].Partitions {
				if o := cuts.take(address{topic: resp.Topics[i].Topic, index: p.Partition}); o != nil {
					c.completeCut(&o.operation, &p, now)
				}
			}
		}
		for o := range cuts.rest {
			c.noteUnknownCut(o.partition.topic)
			o.complete(now, unknown, nil)
		}
		return nil
	}, nil
}

func (r *Recorder) noteUnknownCut(t *topic) {
	t.unknownCut = true
	r.allowUndoneCuts(t)
}

func (c *connection) completeCut(o *operation, reply *kmsg.DeleteRecordsResponseTopicPartition, now int64) {
	o.partition.cutFailed = reply.ErrorCode == kerr.UnknownServerError.Code
	if reply.ErrorCode != 0 {
		if kerr.IsRetriable(kerr.ErrorForCode(reply.ErrorCode)) {
			c.noteUnknownCut(o.partition.topic)
		}
		o.refuse(now, reply.ErrorCode)
		return
	}
	c.served(o, reply.LowWatermark, reply.LowWatermark)
	o.complete(now, answered, fields(nil).number("position", reply.LowWatermark))
}
