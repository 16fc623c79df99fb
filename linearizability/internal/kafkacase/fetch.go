package kafkacase

import (
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetch reads a partition from the argument "offset" to its end. The argument "brief" leaves out the log's bounds
// and the timestamps, and "headers" adds the keys and headers. "beyond-end" marks an offset above the high watermark.
func (c *command) fetch() {
	opts := kgo.ProcessFetchPartitionOpts{Offset: c.offsetsOf(c.partition()).toServer(c.number("offset", 0))}
	if c.isolation() == readCommitted {
		opts.IsolationLevel = kgo.ReadCommitted()
	}
	var end int64
	for stall := FetchStall(c.Timeout); ; {
		sent := time.Now()
		p, version := c.fetchOnce(opts.Offset, stall.MaxWaitMillis())
		if IsUnread(&p) && c.again(&stall, sent) {
			continue
		}
		if len(c.out) == 0 || p.ErrorCode != 0 {
			c.printf("%s%s", status(p.ErrorCode), c.describeBounds(&p, version))
			if end = p.HighWatermark; c.isolation() == readCommitted {
				end = p.LastStableOffset
			}
		}
		if p.ErrorCode != 0 {
			return
		}
		fetched, next := DecodeFetched(opts, p)
		if fetched.Err != nil {
			stop(&Unparsable{kmsg.Fetch, fetched.Err})
		}
		for _, r := range fetched.Records {
			c.printf("%s", c.describeRecord(r))
		}
		switch {
		case next >= end:
			return
		case next > opts.Offset:
			opts.Offset = next
			stall.Reset()
		case !c.again(&stall, sent):
			return
		}
	}
}

// DecodeFetched returns a partition's records, and the next offset to fetch. It ignores a last batch that the broker
// has cut off, which kgo reports as an error if no other batch makes progress.
func DecodeFetched(opts kgo.ProcessFetchPartitionOpts, p kmsg.FetchResponseTopicPartition) (kgo.FetchPartition, int64) {
	const lengthAt, lengthEnd = 8, 12
	rest := p.RecordBatches
	for len(rest) >= lengthEnd {
		size := lengthEnd + int64(binary.BigEndian.Uint32(rest[lengthAt:]))
		if size > int64(len(rest)) {
			break
		}
		rest = rest[size:]
	}
	p.RecordBatches = p.RecordBatches[:len(p.RecordBatches)-len(rest)]
	return kgo.ProcessFetchPartition(opts, &p, kgo.DefaultDecompressor(), nil)
}

func (c *command) fetchOnce(offset int64, maxWaitMillis int32) (_ kmsg.FetchResponseTopicPartition, version int16) {
	from, ask, req := c.partition(), kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
	ask.Partition, ask.FetchOffset, ask.PartitionMaxBytes = from.index, offset, 1<<20
	req.IsolationLevel, req.MaxWaitMillis = c.isolation(), maxWaitMillis
	req.Topics = []kmsg.FetchRequestTopic{{Topic: from.topic, Partitions: []kmsg.FetchRequestTopicPartition{ask}}}
	resp := send[*kmsg.FetchResponse](c, c.leader(from), req)
	must(kmsg.Fetch, resp.ErrorCode)
	return only(only(resp.Topics).Partitions), req.Version
}

func (c *command) describeBounds(p *kmsg.FetchResponseTopicPartition, version int16) (text string) {
	if !c.has("brief") {
		text = fmt.Sprintf(" start=%s high-watermark=%d", logStart(c.shown(p.LogStartOffset), version), c.shown(p.HighWatermark))
	}
	if c.isolation() == readCommitted {
		text += fmt.Sprint(" stable=", c.shown(p.LastStableOffset))
	}
	return text
}

func (c *command) describeRecord(r *kgo.Record) string {
	text := fmt.Sprintf("%d %s", c.shown(r.Offset), r.Value)
	if !c.has("brief") {
		text += fmt.Sprint("@", r.Timestamp.UnixMilli()-c.Epoch)
	}
	if c.has("headers") {
		text += " " + DescribeKeyAndHeaders(r)
	}
	return text
}

// DescribeKeyAndHeaders returns those parts of a record as the fields of an answer.
func DescribeKeyAndHeaders(r *kgo.Record) string {
	var headers []string
	for _, h := range r.Headers {
		headers = append(headers, h.Key+":"+string(h.Value))
	}
	return fmt.Sprintf("key=%s headers=%s", r.Key, strings.Join(headers, ","))
}
