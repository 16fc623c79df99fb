package kafkaapi

import (
	"cmp"
	"context"
	"sort"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/model/op"
)

// Offsets are reused when a topic is created again, or when a partition loses data. Both begin a new
// incarnation, so the leader epoch that clients see is the incarnation, counted from 0. An election
// does not change it, because consumers see only committed records.
//
// A consumer keeps the epoch of its last record with its offset. When the epoch in the metadata rises, it
// asks where the old epoch ends, and moves back to that offset (KIP-320). The epochs of a deleted topic
// end at 0, so the consumer reads all of the successor. A commit carries the epoch too, and is refused beyond its end.

// noEpoch stands for the leader epoch in a request of a client that does not know it.
const noEpoch = -1

func epochOf(i op.Incarnation) int32 { return int32(i) - 1 }

func incarnationOf(epoch int32) op.Incarnation { return op.Incarnation(epoch) + 1 }

// epochEnd implements group.EpochEnd. Unlike endOf, it works on a node that does not lead the partition.
func (s *Server) epochEnd(topic string, index, epoch int32) (int64, bool) {
	end, known := s.broker.EndOf(topic, int(index), incarnationOf(epoch))
	return int64(end), known
}

// resolveAt is resolve for a request that names the leader epoch that its sender knows.
func (r *request) resolveAt(p partition, epoch int32) (target, error) {
	found, err := r.resolve(p)
	switch current := epochOf(found.incarnation); {
	case err != nil || epoch <= noEpoch:
	case epoch < current:
		err = kerr.FencedLeaderEpoch
	case epoch > current:
		err = kerr.UnknownLeaderEpoch
	}
	return found, err
}

func (r *request) offsetForLeaderEpoch(req *kmsg.OffsetForLeaderEpochRequest, resp *kmsg.OffsetForLeaderEpochResponse) {
	ctx, cancel := context.WithTimeout(r.ctx, maxTimeout)
	defer cancel()
	seen := map[partition]bool{}
	var lookUps []func()
	for _, t := range req.Topics {
		answers := make([]kmsg.OffsetForLeaderEpochResponseTopicPartition, len(t.Partitions))
		resp.Topics = append(resp.Topics, kmsg.OffsetForLeaderEpochResponseTopic{Topic: t.Topic, Partitions: answers})
		for i, p := range t.Partitions {
			name, answer := partition{t.Topic, p.Partition}, &answers[i]
			answer.Partition, answer.LeaderEpoch, answer.EndOffset = p.Partition, noEpoch, -1
			switch found, err := r.resolveAt(name, p.CurrentLeaderEpoch); {
			case seen[name]:
				answer.ErrorCode = kerr.InvalidRequest.Code
			case err != nil:
				answer.ErrorCode = codeOf(err)
			case p.LeaderEpoch > noEpoch && p.LeaderEpoch <= epochOf(found.incarnation):
				lookUps = append(lookUps, func() {
					end, err := r.endOf(ctx, found, incarnationOf(p.LeaderEpoch))
					if answer.ErrorCode = codeOf(err); err == nil {
						answer.LeaderEpoch, answer.EndOffset = p.LeaderEpoch, int64(end)
					}
				})
			}
			seen[name] = true
		}
	}
	concurrently(lookUps, func(f func()) { f() })
}

// checkDivergence finds out whether a Fetch continues after a record that has not survived. lastEpoch is the
// epoch of that record. A client can send such a Fetch before it has asked where the epoch ends.
func (r *request) checkDivergence(f *fetchedPartition, lastEpoch int32) error {
	if lastEpoch <= noEpoch || lastEpoch >= epochOf(f.incarnation) || f.offset <= 0 {
		return nil
	}
	old := incarnationOf(lastEpoch)
	if survived, err := r.survived(r.ctx, f.target, old, f.offset-1); survived || err != nil {
		return err
	}
	end, err := r.endOf(r.ctx, f.target, old)
	f.diverging = &kmsg.FetchResponseTopicPartitionDivergingEpoch{Epoch: lastEpoch, EndOffset: int64(end)}
	return err
}

// endOf returns the offset up to which the log is still that of incarnation i.
func (s *Server) endOf(ctx context.Context, p target, i op.Incarnation) (op.Offset, error) {
	bounds, failure := s.bounds(ctx, p)
	if failure != nil || i == p.incarnation {
		return bounds.End, failure
	}
	end := sort.Search(int(bounds.End), func(offset int) bool {
		survived, err := s.survived(ctx, p, i, op.Offset(offset))
		failure = cmp.Or(failure, err)
		return !survived
	})
	return op.Offset(end), failure
}

// survived reports whether an offset still names the record that it named in incarnation i, even if
// that record has been deleted.
func (s *Server) survived(ctx context.Context, p target, i op.Incarnation, offset op.Offset) (bool, error) {
	reply, err := s.read(ctx, p, &op.Request{Kind: op.Poll, Strategy: op.AtOffset, At: op.Position{Incarnation: i, Offset: offset}, Max: 1})
	switch {
	case reply.Code == op.StaleIncarnation && reply.Position.Incarnation == p.incarnation:
		return false, nil
	case reply.Code == op.OffsetOutOfRange:
		return true, nil
	}
	return err == nil, err
}
