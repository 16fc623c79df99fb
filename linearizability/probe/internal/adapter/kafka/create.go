package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

func (b *broker) Create(ctx context.Context) (adapter.Profile, error) {
	err := b.with(func(c *client) error {
		apis, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, c.cluster())
		if err != nil {
			return err
		}
		b.apis, b.secondProtocol = kversion.FromApiVersionsResponse(apis), hasSecondProtocol(apis)
		if !b.advertises(kmsg.CreateTopics) {
			return adapter.Setup(errors.New("the broker does not advertise CreateTopics"))
		}
		if err := c.createFirstTopic(ctx); err != nil {
			return err
		}
		return c.fillSiblings(ctx)
	})
	refusal, refused := errors.AsType[*kerr.Error](err)
	switch {
	case err == nil:
		return b.profile(), nil
	case !refused || refusal.Retriable:
	case refusal == kerr.InvalidReplicationFactor && (b.Local || b.NodeCommand != "" && b.awaitsNodes(ctx)):
	case refusesSettings(err):
		err = adapter.Unsupported(err)
	default:
		err = adapter.Setup(err)
	}
	return adapter.Profile{}, err
}

// awaitsNodes reports whether the cluster may have had too few nodes for the latest attempt to create the topic.
func (b *broker) awaitsNodes(ctx context.Context) bool {
	formed := b.formed
	_ = b.with(func(c *client) error { // the next attempt shows any error
		resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, c.cluster())
		b.formed = err == nil && len(resp.Brokers) >= b.Replicas
		return err
	})
	return !formed
}

func refusesSettings(err error) bool {
	return errors.Is(err, kerr.InvalidConfig) || errors.Is(err, kerr.PolicyViolation) || errors.Is(err, kerr.InvalidPartitions)
}

// advertises reports whether the server has listed all of some APIs in its answer to Create.
func (b *broker) advertises(keys ...kmsg.Key) bool {
	return b.apis != nil && !slices.ContainsFunc(keys, func(key kmsg.Key) bool { return !b.apis.HasKey(key.Int16()) })
}

func (b *broker) commitsOffsets() bool {
	return b.advertises(kmsg.FindCoordinator, kmsg.OffsetCommit, kmsg.OffsetFetch)
}

func (b *broker) profile() adapter.Profile {
	p := adapter.Profile{Version: b.version(), Semantics: "kafka", Features: []operation.Feature{
		operation.FeaturePollOffset, operation.FeatureListOffsets, operation.FeatureTimestamps, operation.FeatureDeleteRecords,
		operation.FeatureNegativeCutoff,
	}}
	offer := func(f operation.Feature, offered bool) {
		if offered {
			p.Features = append(p.Features, f)
		}
	}
	offer(operation.FeatureBookmarks, b.commitsOffsets())
	offer(operation.FeatureDeleteBookmark, b.commitsOffsets() && b.advertises(kmsg.OffsetDelete))
	offer(adapter.ReplicaReads, b.Local && b.Settings["cleanup"] != "compact+delete")
	offer(operation.FeatureTombstones, b.Settings["cleanup"] != "" && b.tagsRecords())
	offer(operation.FeatureTransactions, b.advertises(kmsg.FindCoordinator, kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.EndTxn))
	offer(adapter.Snapshot, b.Offers(adapter.Snapshot))
	// A producer expires by the timestamps of its batches.
	offer(operation.FeatureDedupID, b.advertises(kmsg.InitProducerID) && b.Settings["timestamps"] == "")
	if b.changesLeaders() {
		// A new leader's high watermark may lie below an acknowledged append, which is why
		// Partition.fetchOffsetForTimestamp refuses to report it. The leader moves its start before
		// the followers, so an unacknowledged deletion can be seen and lost (deleteRecordsOnLeader).
		p.Allow = []string{"short-polls", "undone-cuts"}
	}
	if b.Local {
		p.Checkpoint = 2 * checkpointInterval(b.Settings)
	}
	b.describeSettings(&p)
	return p
}

// changesLeaders reports whether a fault may move the partition to a replica that is behind.
func (b *broker) changesLeaders() bool { return b.Faults && b.Replicas > 1 }

func (b *broker) version() string {
	if b.Local && b.ServerBin == "" {
		return "Apache Kafka " + version
	}
	if b.NodeCommand == "" {
		if guess := b.apis.VersionGuess(); strings.HasPrefix(guess, "v") || strings.HasPrefix(guess, "at least") {
			return "Kafka protocol " + guess
		}
	}
	return "a Kafka-compatible broker"
}

// createFirstTopic creates the topic. If the server refuses its configuration, the topic does without the tuning.
func (c *client) createFirstTopic(ctx context.Context) error {
	full, err := c.broker.topicConfig(), c.createTopic(ctx)
	if refusesSettings(err) {
		if c.broker.untuned = true; !maps.Equal(full, c.broker.topicConfig()) {
			return c.createTopic(ctx)
		}
	}
	return err
}

func (c *client) createTopic(ctx context.Context) error {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = c.topic, c.broker.partitions(), int16(c.broker.Replicas)
	var settings []string
	for name, value := range c.broker.topicConfig() {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
		settings = append(settings, ", "+name+"="+value)
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics, req.TimeoutMillis = []kmsg.CreateTopicsRequestTopic{topic}, c.broker.timeoutMillis(ctx)
	resp, err := req.RequestWith(ctx, c.cluster())
	if unparsable(err) != nil { // the topic may exist all the same
		if _, absent := c.findLeader(ctx); absent == nil {
			c.broker.exists.Store(true)
			return nil
		}
	}
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return errMalformed
	}
	if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		slices.Sort(settings)
		return fmt.Errorf("creating the topic%s: %w", strings.Join(settings, ""), err)
	}
	c.broker.exists.Store(true)
	return nil
}
