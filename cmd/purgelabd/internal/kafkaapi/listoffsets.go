package kafkaapi

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/envelope"
	"purgelab/model/op"
)

// The special timestamps of ListOffsets.
const latestTimestamp, earliestTimestamp = -1, -2

func (r *request) listOffsets(req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse) {
	ctx, cancel := context.WithTimeout(r.ctx, maxTimeout)
	defer cancel()
	mentions := map[partition]int{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			mentions[partition{t.Topic, p.Partition}]++
		}
	}
	var lookUps []func()
	for _, t := range req.Topics {
		answers := make([]kmsg.ListOffsetsResponseTopicPartition, len(t.Partitions))
		resp.Topics = append(resp.Topics, kmsg.ListOffsetsResponseTopic{Topic: t.Topic, Partitions: answers})
		for i, p := range t.Partitions {
			name, answer := partition{t.Topic, p.Partition}, &answers[i]
			answer.Default()
			answer.Partition = p.Partition
			switch found, err := r.resolveAt(name, p.CurrentLeaderEpoch); {
			case mentions[name] > 1:
				answer.ErrorCode = kerr.InvalidRequest.Code
			case p.Timestamp < earliestTimestamp:
				answer.ErrorCode = kerr.UnsupportedVersion.Code
			case err != nil:
				answer.ErrorCode = codeOf(err)
			default:
				lookUps = append(lookUps, func() {
					offset, timestamp, err := r.lookUp(ctx, found, op.Timestamp(p.Timestamp))
					if answer.ErrorCode = codeOf(err); err == nil {
						answer.Offset, answer.Timestamp = int64(offset), int64(timestamp)
					}
					if answer.Offset >= 0 {
						answer.LeaderEpoch = epochOf(found.incarnation)
					}
				})
			}
		}
	}
	concurrently(lookUps, func(f func()) { f() })
}

func (s *Server) lookUp(ctx context.Context, p target, wanted op.Timestamp) (op.Offset, op.Timestamp, error) {
	if wanted < 0 {
		req := &op.Request{Kind: op.ListOffsets, Which: op.EarliestOffset}
		if wanted == latestTimestamp {
			req.Which = op.LatestOffset
		}
		reply, err := s.read(ctx, p, req)
		return reply.Position.Offset, -1, err
	}
	for {
		// A deletion can overtake the search, which then begins again at the new start.
		if offset, timestamp, err := s.searchTimestamp(ctx, p, wanted); !errors.Is(err, kerr.OffsetOutOfRange) {
			return offset, timestamp, err
		}
	}
}

// searchTimestamp finds the first record whose producer timestamp is at least wanted. If there is
// none, both results are -1. Producer timestamps can be out of order, so the partition indexes their
// running maximum, and the scan starts at the first batch where that maximum reaches wanted. That
// batch holds the record, unless a deleted record set the maximum; the scan then goes further.
func (s *Server) searchTimestamp(ctx context.Context, p target, wanted op.Timestamp) (offset op.Offset, timestamp op.Timestamp, err error) {
	const chunk = 64 << 10
	offset, timestamp = -1, -1
	first, err := s.read(ctx, p, &op.Request{Kind: op.ListOffsets, Which: op.OffsetForTimestamp, Timestamp: wanted})
	if err != nil || !first.Found {
		return offset, timestamp, err
	}
	bounds, err := s.bounds(ctx, p)
	if err != nil {
		return offset, timestamp, err
	}
	var fields []byte
	err = s.scan(ctx, p, first.Position.Offset, bounds.End, chunk, func(o op.Offset, record op.Record) (more bool, err error) {
		var t op.Timestamp
		if fields, t, err = envelope.Unwrap(fields[:0], record); err == nil && t >= wanted {
			offset, timestamp = o, t
		}
		return offset < 0, err
	})
	return offset, timestamp, err
}
