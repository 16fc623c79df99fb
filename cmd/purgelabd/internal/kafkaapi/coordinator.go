package kafkaapi

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/broker"
	"purgelab/impl/replica"
)

// maxMetadataBytes bounds the metadata of a commit, as Kafka does by default.
const maxMetadataBytes = 4096

// findCoordinator names the leader of the offsets topic for every group. The first request
// creates that topic.
func (r *request) findCoordinator(req *kmsg.FindCoordinatorRequest, resp *kmsg.FindCoordinatorResponse) {
	err := errNoTransactions
	var node kmsg.MetadataResponseBroker
	if req.CoordinatorType == 0 {
		node, err = r.coordinator()
	}
	if err != nil {
		node.NodeID, node.Port = -1, -1
	}
	resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err)
	resp.NodeID, resp.Host, resp.Port = node.NodeID, node.Host, node.Port
}

func (r *request) coordinator() (node kmsg.MetadataResponseBroker, err error) {
	if _, ok := r.broker.Topic(OffsetsTopic); !ok {
		ctx, cancel := context.WithTimeout(r.ctx, readTimeout)
		defer cancel()
		config := broker.TopicConfig{Name: OffsetsTopic, Design: new(replica.Advance), Policy: &replica.Policy{Messages: replica.Persisted}}
		if _, err := r.broker.CreateTopic(ctx, config); err != nil && !errors.Is(err, broker.ErrTopicExists) {
			return node, refuse(kerr.CoordinatorNotAvailable, "cannot create %s: %v", OffsetsTopic, err)
		}
		r.awaitLeaders(ctx, OffsetsTopic)
	}
	if t, ok := r.broker.Topic(OffsetsTopic); ok {
		for _, node := range reachable(r.broker.Status()) {
			if int(node.NodeID) == t.Partitions[0].Leader {
				return node, nil
			}
		}
	}
	return node, kerr.CoordinatorNotAvailable
}

// offsetCommit serves consumers that assign their own partitions. Commits belong to the ID
// of a topic, so the node first learns of every deletion and creation.
func (r *request) offsetCommit(req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse) {
	unavailable := r.sync()
	var commits []commit
	var codes []*int16
	for _, t := range req.Topics {
		answers := make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))
		resp.Topics = append(resp.Topics, kmsg.OffsetCommitResponseTopic{Topic: t.Topic, Partitions: answers})
		for i, p := range t.Partitions {
			topic, err := r.topicOf(partition{t.Topic, p.Partition})
			c := commit{group: req.Group, partition: partitionID{topic.ID, p.Partition}, offset: p.Offset, leaderEpoch: p.LeaderEpoch}
			if p.Metadata != nil {
				c.metadata = *p.Metadata
			}
			switch {
			case unavailable != nil:
				err = kerr.CoordinatorNotAvailable
			case err != nil:
				err = kerr.UnknownTopicOrPartition
			case req.Generation >= 0:
				err = kerr.UnknownMemberID
			case len(req.Group) > maxGroupBytes:
				err = kerr.InvalidGroupID
			case len(c.metadata) > maxMetadataBytes:
				err = kerr.OffsetMetadataTooLarge
			case r.lease.Grow(c.size()) != nil:
				err = kerr.CoordinatorLoadInProgress
			default:
				commits, codes = append(commits, c), append(codes, &answers[i].ErrorCode)
			}
			answers[i].Partition, answers[i].ErrorCode = p.Partition, codeOf(err)
		}
	}
	if len(commits) > 0 {
		result := r.coordinatorCode(r.offsets.store(r.ctx, commits))
		for _, code := range codes {
			*code = result
		}
	}
}

func (r *request) offsetFetch(req *kmsg.OffsetFetchRequest, resp *kmsg.OffsetFetchResponse) {
	var commits map[partitionID]commit
	err := r.sync()
	if err != nil {
		err = kerr.CoordinatorNotAvailable
	} else {
		commits, err = r.offsets.load(r.ctx, req.Group)
	}
	resp.ErrorCode = r.coordinatorCode(err)

	topics := req.Topics
	if topics == nil { // all that the group has committed
		for _, t := range r.broker.Topics() {
			asked := kmsg.OffsetFetchRequestTopic{Topic: t.Name}
			for _, p := range t.Partitions {
				if _, ok := commits[partitionID{t.ID, int32(p.Index)}]; ok {
					asked.Partitions = append(asked.Partitions, int32(p.Index))
				}
			}
			topics = append(topics, asked)
		}
		topics = slices.DeleteFunc(topics, func(t kmsg.OffsetFetchRequestTopic) bool { return t.Partitions == nil })
	}
	for _, t := range topics {
		answers := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		topic, exists := r.broker.Topic(t.Topic)
		for _, index := range t.Partitions {
			c, ok := commits[partitionID{topic.ID, index}]
			if ok && r.lease.Grow(len(c.metadata)) != nil {
				resp.ErrorCode = kerr.CoordinatorLoadInProgress.Code
			}
			if !exists || !ok || resp.ErrorCode != 0 {
				c = commit{offset: -1, leaderEpoch: -1}
			}
			answers.Partitions = append(answers.Partitions, kmsg.OffsetFetchResponseTopicPartition{
				Partition: index, Offset: c.offset, LeaderEpoch: c.leaderEpoch, Metadata: new(c.metadata), ErrorCode: resp.ErrorCode,
			})
		}
		resp.Topics = append(resp.Topics, answers)
	}
}

// coordinatorCode translates an error of the offsets topic into one that consumers expect
// from a coordinator.
func (s *Server) coordinatorCode(err error) int16 {
	switch code := codeOf(err); code {
	case 0, kerr.InvalidCommitOffsetSize.Code:
		return code
	case kerr.NotLeaderForPartition.Code, kerr.UnknownTopicOrPartition.Code:
		return kerr.NotCoordinator.Code
	case kerr.UnknownServerError.Code:
		s.log.Error("failed to read committed offsets", "error", err)
		return code
	}
	return kerr.CoordinatorNotAvailable.Code
}
