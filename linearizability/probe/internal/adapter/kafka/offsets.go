package kafka

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// bookmark commits, fetches or deletes the offset of a Kafka consumer group without members, as
// operation o asks. The history records the last offset read, which is Kafka's committed offset
// minus one.
func (c *client) bookmark(ctx context.Context, o *operation.Op) (operation.Answer, error) {
	group := c.topic + "-" + o.Ask.Key
	coordinator, err := c.coordinator(ctx, group)
	if err != nil {
		return operation.Answer{}, adapter.NoEffect(err)
	}
	switch o.F {
	case operation.StoreBookmark:
		return c.commit(ctx, coordinator, group, o.Ask.At.Offset+1)
	case operation.GetBookmark:
		return c.committed(ctx, coordinator, group)
	}
	return c.deleteOffset(ctx, coordinator, group)
}

func (c *client) coordinator(ctx context.Context, group string) (kmsg.Requestor, error) {
	if b := c.coordinators[group]; b != nil {
		return b, nil
	}
	const ofGroup = 0
	found, err := c.findCoordinator(ctx, ofGroup, group)
	if err == nil {
		c.coordinators[group] = found
	}
	return found, err
}

func (c *client) findCoordinator(ctx context.Context, kind int8, key string) (kmsg.Requestor, error) {
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorType, req.CoordinatorKey, req.CoordinatorKeys = kind, key, []string{key}
	resp, err := req.RequestWith(ctx, c.leader)
	if err != nil {
		return nil, err
	}
	if len(resp.Coordinators) == 1 { // from version 4
		resp.NodeID, resp.ErrorCode = resp.Coordinators[0].NodeID, resp.Coordinators[0].ErrorCode
	}
	if err := errorOf(resp.ErrorCode); err != nil {
		return nil, err
	}
	return c.node(resp.NodeID), nil
}

func (c *client) commit(ctx context.Context, to kmsg.Requestor, group string, next int64) (operation.Answer, error) {
	partition := kmsg.NewOffsetCommitRequestTopicPartition()
	partition.Partition, partition.Offset = c.partition, next
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = group
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: c.topic, TopicID: c.topicID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{partition}}}
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return operation.Answer{}, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return operation.Answer{}, errMalformed
	}
	return outcome(operation.Answer{}, resp.Topics[0].Partitions[0].ErrorCode)
}

func (c *client) committed(ctx context.Context, to kmsg.Requestor, group string) (operation.Answer, error) {
	// Versions below 8 use Group and Topics, and later ones use Groups.
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.Topics = group, []kmsg.OffsetFetchRequestTopic{{Topic: c.topic, Partitions: []int32{c.partition}}}
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group, g.Topics = group, []kmsg.OffsetFetchRequestGroupTopic{{Topic: c.topic, TopicID: c.topicID, Partitions: []int32{c.partition}}}
	req.Groups = []kmsg.OffsetFetchRequestGroup{g}
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return operation.Answer{}, err
	}
	next, code := int64(-1), resp.ErrorCode
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			next, code = p.Offset, cmp.Or(code, p.ErrorCode)
		}
	}
	for _, g := range resp.Groups {
		code = cmp.Or(code, g.ErrorCode)
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				next, code = p.Offset, cmp.Or(code, p.ErrorCode)
			}
		}
	}
	if code == kerr.GroupIDNotFound.Code { // some servers say so where Kafka has no offset
		next, code = -1, 0
	}
	if next < 0 {
		return outcome(operation.Answer{Found: new(false)}, code)
	}
	return outcome(operation.Answer{Position: operation.At(next - 1)}, code)
}

func (c *client) deleteOffset(ctx context.Context, to kmsg.Requestor, group string) (operation.Answer, error) {
	req := kmsg.NewPtrOffsetDeleteRequest()
	req.Group = group
	req.Topics = []kmsg.OffsetDeleteRequestTopic{{Topic: c.topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: c.partition}}}}
	resp, err := req.RequestWith(ctx, to)
	switch {
	case err != nil:
		return operation.Answer{}, err
	case resp.ErrorCode == kerr.GroupIDNotFound.Code:
		return operation.Answer{}, nil // a group that does not exist has no offset
	case resp.ErrorCode != 0:
		return outcome(operation.Answer{}, resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return operation.Answer{}, errMalformed
	}
	return outcome(operation.Answer{}, resp.Topics[0].Partitions[0].ErrorCode)
}
