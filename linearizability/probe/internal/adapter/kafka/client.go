package kafka

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/internal/kafkacase"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// client sends requests for one partition of the probe's topic. It uses the same partition leader and
// group coordinators until it is closed.
type client struct {
	broker       *broker
	kafka        *kgo.Client
	topic        string
	topicID      [16]byte
	partition    int32
	leader       kmsg.Requestor
	leaderID     int32
	epoch        int32
	coordinators map[string]kmsg.Requestor
	// nodes lists the running nodes, as of findLeader.
	nodes      []kmsg.MetadataResponseBroker
	opened     time.Time
	start, end bound
}

func (b *broker) newClient(kafka *kgo.Client, partition int32) *client {
	return &client{
		broker: b, kafka: kafka, topic: b.Topic, partition: partition, coordinators: map[string]kmsg.Requestor{}, opened: time.Now(),
		start: bound{name: "log start offset", ask: operation.Ask{Which: op.EarliestOffset}},
		end:   bound{name: "high watermark", ask: operation.Ask{Which: op.LatestOffset}},
	}
}

func (c *client) Close() { c.kafka.Close() }

func (c *client) findLeader(ctx context.Context) (id int32, err error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &c.topic}}
	resp, err := req.RequestWith(ctx, c.cluster())
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) != 1 {
		return 0, errMalformed
	}
	topic := resp.Topics[0]
	if err := errorOf(topic.ErrorCode); err != nil {
		return 0, err
	}
	i := slices.IndexFunc(topic.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == c.partition })
	if i < 0 || topic.Partitions[i].Leader < 0 {
		return 0, kerr.LeaderNotAvailable
	}
	p := topic.Partitions[i]
	c.nodes = resp.Brokers
	c.topicID, c.leader, c.leaderID, c.epoch = topic.TopicID, c.node(p.Leader), p.Leader, p.LeaderEpoch
	return p.Leader, nil
}

// Do implements adapter.Client. A closed connection counts as the server's answer if the previous request of
// that kind ended so too, before this client connected, and the server is still running.
func (c *client) Do(ctx context.Context, o *operation.Op) (operation.Answer, error) {
	answer, err := c.send(ctx, o)
	if err == nil {
		c.broker.closedAt.Delete(o.F)
	}
	if !kafkacase.IsClosed(err) {
		return answer, err
	}
	if previous, ok := c.broker.closedAt.Swap(o.F, time.Now()); ok && previous.(time.Time).Before(c.opened) {
		if _, down := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, c.leader); down == nil {
			return answer, adapter.Reply(adapter.ErrClosed)
		}
	}
	return answer, adapter.ErrClosed
}

func (c *client) send(ctx context.Context, o *operation.Op) (operation.Answer, error) {
	switch ask := &o.Ask; o.F {
	case operation.Append:
		return c.produce(ctx, ask)
	case operation.CreateTopic:
		return operation.Answer{}, c.createTopic(ctx)
	case operation.RecreateTopic:
		c.start.seen, c.end.seen = 0, 0
		return operation.Answer{}, c.broker.recreate(ctx, c.topicID)
	case operation.Poll:
		log, err := c.fetch(ctx, span{ask.At.Offset, ask.ReadCommitted}, int(*ask.Max))
		return log.answer(), err
	case operation.EndTransaction:
		return operation.Answer{}, c.endTransaction(ctx, ask)
	case operation.ListOffsets:
		if ask.Which == op.EarliestOffset { // each reading of the log begins so
			if err := c.checkSiblings(ctx); err != nil {
				return operation.Answer{}, err
			}
		}
		return c.listOffsets(ctx, consumerID, ask)
	case operation.DeleteRecords:
		if c.broker.apis != nil && !c.broker.advertises(kmsg.DeleteRecords) {
			return operation.Answer{}, adapter.NoEffect(adapter.Reply(errors.New("the broker does not advertise DeleteRecords")))
		}
		if err := c.lowerRetention(ctx); err != nil {
			return operation.Answer{}, adapter.NoEffect(err)
		}
		return c.deleteRecords(ctx, ask.At.Offset)
	}
	return c.bookmark(ctx, o)
}

// limits are the errors that a broker's configuration demands. Quotas only delay a response, and
// THROTTLING_QUOTA_EXCEEDED and an offline log directory are retriable.
var limits = []error{
	kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidFetchSize, kerr.OffsetMetadataTooLarge, kerr.InvalidCommitOffsetSize,
	kerr.InvalidTimestamp, kerr.GroupMaxSizeReached, kerr.TopicDeletionDisabled, kerr.UnsupportedVersion, kerr.UnsupportedForMessageFormat,
	kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
}

// errorOf returns the error of a code, or nil. It marks the errors that Kafka does not document as retriable.
func errorOf(code int16) error {
	err := kerr.ErrorForCode(code)
	if slices.Contains(limits, err) {
		return adapter.Limit(err)
	} else if err == kerr.RequestTimedOut || err == kerr.ThrottlingQuotaExceeded {
		return adapter.Busy(err)
	} else if err != nil && !kerr.IsRetriable(err) {
		return adapter.Reply(err)
	}
	return err
}

// outcome converts a Kafka error code into an answer or an error. Most errors leave the request's
// outcome unknown: a deposed leader may answer NOT_LEADER_OR_FOLLOWER even after it has written.
func outcome(answer operation.Answer, code int16) (operation.Answer, error) {
	switch err := errorOf(code); {
	case errors.Is(err, kerr.OffsetOutOfRange):
		return operation.Answer{Code: op.OffsetOutOfRange}, nil
	case errors.Is(err, kerr.NotEnoughReplicas), errors.Is(err, kerr.PolicyViolation), errors.Is(err, kerr.TopicDeletionDisabled),
		errors.Is(err, kerr.TopicAuthorizationFailed), errors.Is(err, kerr.GroupAuthorizationFailed):
		return answer, adapter.NoEffect(err)
	default:
		return answer, err
	}
}

func (c *client) listOffsets(ctx context.Context, replicaID int32, ask *operation.Ask) (operation.Answer, error) {
	const earliest, latest = -2, -1
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Partition, partition.CurrentLeaderEpoch = c.partition, c.epoch
	var known *bound
	switch ask.Which {
	case op.EarliestOffset:
		partition.Timestamp, known = earliest, &c.start
	case op.LatestOffset:
		partition.Timestamp, known = latest, &c.end
	default:
		partition.Timestamp = int64(*ask.Timestamp)
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID, req.TimeoutMillis = replicaID, c.broker.timeoutMillis(ctx)
	if ask.ReadCommitted {
		req.IsolationLevel, known = readCommitted, nil
	}
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: c.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}}}
	resp, err := req.RequestWith(ctx, c.leader)
	if err != nil {
		return operation.Answer{}, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return operation.Answer{}, errMalformed
	}
	p := resp.Topics[0].Partitions[0]
	if known != nil && p.ErrorCode == 0 {
		known.seen = p.Offset
	}
	if p.Offset < 0 && ask.Which == op.OffsetForTimestamp {
		return outcome(operation.Answer{Found: new(false)}, p.ErrorCode)
	}
	return outcome(operation.Answer{Position: operation.At(p.Offset)}, p.ErrorCode)
}

func (c *client) deleteRecords(ctx context.Context, below int64) (operation.Answer, error) {
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.TimeoutMillis = c.broker.timeoutMillis(ctx)
	req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: c.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: c.partition, Offset: below}}}}
	resp, err := req.RequestWith(ctx, c.leader)
	if err != nil {
		return operation.Answer{}, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return operation.Answer{}, errMalformed
	}
	p := resp.Topics[0].Partitions[0]
	if p.ErrorCode == 0 && c.broker.Settings["cleanup"] == "compact" {
		return operation.Answer{}, &adapter.Violation{
			Promise: "a topic that is only compacted refuses DeleteRecords", // Partition.deleteRecordsOnLeader
			Reason:  "invalid request accepted: DeleteRecords succeeded under cleanup.policy=compact",
		}
	}
	if p.ErrorCode == 0 {
		c.start.seen = p.LowWatermark
	}
	answer, err := outcome(operation.Answer{Position: operation.At(p.LowWatermark)}, p.ErrorCode)
	if errors.Is(err, kerr.PolicyViolation) && !c.broker.Local && c.broker.NodeCommand == "" && c.broker.Settings["cleanup"] == "" {
		err = adapter.Limit(err) // the broker's own cleanup.policy lacks delete
	}
	return answer, err
}
