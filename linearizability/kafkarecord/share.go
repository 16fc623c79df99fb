package kafkarecord

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The broker chooses the offset of a ShareFetch (KIP-932), so an empty reply says nothing about the log. One with records
// is a Fetch of an offset in its first batch. The contract has no rule for which member gets which record, but a group
// that never gets one prevents a pass.

// starving is a topic from which a share group has yet to get a record.
type starving struct {
	// since is the first request for it. empty counts the empty replies to requests that followed a later write.
	since int64
	empty int
}

func (c *connection) shareFetch(req *kmsg.ShareFetchRequest) (func(*kmsg.ShareFetchResponse) error, error) {
	call, group := c.lock(), orEmpty(req.GroupID)
	defer c.mu.Unlock()
	if c.shares[group] == nil {
		c.shares[group] = map[*topic]*starving{}
	}
	for _, named := range req.Topics {
		t := c.topicOf("", named.TopicID)
		if _, known := c.shares[group][t]; t != nil && !known {
			c.shares[group][t] = &starving{since: call}
		}
	}
	return func(resp *kmsg.ShareFetchResponse) error {
		if resp == nil || resp.ErrorCode != 0 {
			return nil
		}
		replies, err := c.decodeFetch(asFetchResponse(resp), false)
		now := c.lock()
		defer c.mu.Unlock()
		reads := newRequest[address](c, kmsg.Fetch, call)
		for at, reply := range replies {
			if len(reply.records) == 0 {
				continue
			}
			offset := reply.records[min(int(reply.records[0].batchSize), len(reply.records))-1].offset
			if o := reads.add(at, fields(nil).number("at", offset), at); o != nil {
				c.shares[group][o.partition.topic] = nil
				c.completeRead(o, offset, reply, readUncommitted, now)
			}
			reads.checkRecorded(at, 0)
		}
		if len(reads.order) == 0 {
			c.noteEmptyShare(group, call)
		}
		return err
	}, nil
}

// asFetchResponse returns the partitions of a reply that have records, without bounds.
func asFetchResponse(resp *kmsg.ShareFetchResponse) *kmsg.FetchResponse {
	fetch := &kmsg.FetchResponse{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			reply := kmsg.NewFetchResponseTopicPartition()
			reply.Partition, reply.HighWatermark, reply.RecordBatches = p.Partition, -1, p.Records
			if p.ErrorCode == 0 {
				fetch.Topics = append(fetch.Topics, kmsg.FetchResponseTopic{TopicID: t.TopicID, Partitions: []kmsg.FetchResponseTopicPartition{reply}})
			}
		}
	}
	return fetch
}

func (r *Recorder) noteEmptyShare(group string, call int64) {
	for t, s := range r.shares[group] {
		if s != nil && slices.ContainsFunc(t.sortedPartitions(), func(p *partition) bool { return p.end > p.start && s.since < p.writtenAt && p.writtenAt < call }) {
			s.empty++
		}
	}
}

// noteStarvedShares ends the wait for the records of share groups.
func (r *Recorder) noteStarvedShares() {
	for _, topics := range r.shares {
		for t, s := range topics {
			if s != nil && s.empty >= stalledFetches {
				r.leaveUnchecked(t, starvedShares)
			}
		}
	}
}
