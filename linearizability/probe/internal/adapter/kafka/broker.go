package kafka

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// Mechanisms lists the SASL mechanisms with which the probe can log in; the first is the default.
var Mechanisms = []string{"plain", "scram-sha-256", "scram-sha-512"}

// timeoutMillis is how long the broker may work on a request.
const timeoutMillis = 4000

var errMalformed = errors.New("the response lacks the requested topic, partition or group")

type broker struct {
	adapter.Config
	options []kgo.Opt
	// lowered holds the ID of the topic whose limit lowerRetention has set.
	lowered atomic.Pointer[[16]byte]
}

func open(config adapter.Config) (adapter.Broker, error) {
	options := []kgo.Opt{kgo.ClientID("purgelab"), kgo.RequestRetries(0), kgo.DisableClientMetrics()}
	if config.TLS != nil {
		options = append(options, kgo.DialTLSConfig(config.TLS))
	}
	login := config.Login
	switch auth := (scram.Auth{User: login.User, Pass: login.Password}); {
	case login.User == "":
	case login.Mechanism == "scram-sha-256":
		options = append(options, kgo.SASL(auth.AsSha256Mechanism()))
	case login.Mechanism == "scram-sha-512":
		options = append(options, kgo.SASL(auth.AsSha512Mechanism()))
	default:
		options = append(options, kgo.SASL(plain.Auth{User: login.User, Pass: login.Password}.AsMechanism()))
	}
	return &broker{Config: config, options: options}, nil
}

// dial returns a Kafka client that uses the given node as its bootstrap broker.
func (b *broker) dial(node int) (*client, error) {
	kafka, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(b.Addrs[node%len(b.Addrs)])}, b.options...)...)
	return &client{broker: b, kafka: kafka, topic: b.Topic, coordinators: map[string]*kgo.Broker{}}, err
}

// with calls f with a client of each node until f succeeds.
func (b *broker) with(f func(*client) error) (err error) {
	for node := range b.Addrs {
		var c *client
		if c, err = b.dial(node); err != nil {
			return adapter.Setup(err)
		}
		err = f(c)
		if c.Close(); err == nil {
			break
		}
	}
	return err
}

func (b *broker) Connect(ctx context.Context, node int) (adapter.Client, error) {
	c, err := b.dial(node)
	if err != nil {
		return nil, err
	}
	if _, err := c.findLeader(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (b *broker) Leader(ctx context.Context) (node int, err error) {
	err = b.with(func(c *client) error {
		id, err := c.findLeader(ctx)
		node = int(id) - 1
		return err
	})
	return node, err
}

// Resolver implements adapter.Fencing. It returns a predicate on the writes acknowledged after a
// restart. The predicate becomes true once the given request, whose outcome is unknown, is
// resolved: it has taken effect or never will.
//
// On a single server, any append resolves it. The server recovers its logs, start offset and
// committed offsets before it serves them.
//
// In a cluster, the rule depends on the request:
//   - An append is resolved by a later append with acks=all, which moves the high watermark past
//     everything that the leader had.
//   - An offset commit is likewise resolved by a later commit of the same group.
//   - A DeleteRecords is not in any log, so a former leader may keep a higher start offset and show
//     it when it leads again. That start cannot exceed the offset of the first new append. So the
//     request is resolved once a later DeleteRecords reports a low watermark at or above that offset.
func (b *broker) Resolver(unknown *operation.Op) func(*operation.Op) bool {
	switch key := unknown.Ask.Key; {
	case b.Replicas == 1 || unknown.F == operation.Append:
		return func(o *operation.Op) bool { return o.F == operation.Append }
	case unknown.F != operation.DeleteRecords:
		return func(o *operation.Op) bool { return o.F == operation.StoreBookmark && o.Ask.Key == key }
	}
	var end *operation.Position
	return func(o *operation.Op) bool {
		if o.F == operation.Append && end == nil {
			end = o.Answer.Position
		}
		return o.F == operation.DeleteRecords && end != nil && o.Answer.Position.Offset >= end.Offset
	}
}

func (b *broker) Create(ctx context.Context) (adapter.Profile, error) {
	p := adapter.Profile{Semantics: "kafka", Features: []operation.Feature{
		operation.FeaturePollOffset, operation.FeatureListOffsets, operation.FeatureTimestamps, operation.FeatureDeleteRecords, operation.FeatureBookmarks,
		operation.FeatureNegativeCutoff,
	}}
	if b.Faults && b.Replicas > 1 {
		// A new leader's high watermark may lie below an acknowledged append, which is why
		// Partition.fetchOffsetForTimestamp refuses to report it. The leader moves its start before
		// the followers, so an unacknowledged deletion can be seen and lost (deleteRecordsOnLeader).
		p.Allow = []string{"short-polls", "undone-cuts"}
	}
	if b.Local && b.Settings["cleanup"] == "" { // each replica compacts on its own schedule
		p.Features = append(p.Features, adapter.ReplicaReads)
	}
	b.describeSettings(&p)
	err := b.with(func(c *client) error {
		apis, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, c.kafka)
		if err != nil {
			return err
		}
		versions := kversion.FromApiVersionsResponse(apis)
		switch guess := versions.VersionGuess(); {
		case b.Local && b.ServerBin == "":
			p.Version = "Apache Kafka " + version
		case strings.HasPrefix(guess, "v") || strings.HasPrefix(guess, "at least"):
			p.Version = "Kafka protocol " + guess
		default: // its APIs match no release of Kafka
			p.Version = "a Kafka-compatible broker"
		}
		if versions.HasKey(kmsg.OffsetDelete.Int16()) {
			p.Features = append(p.Features, operation.FeatureDeleteBookmark)
		}
		return c.createTopic(ctx, b.Replicas, b.topicConfig())
	})
	for _, refusal := range []error{kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism, kerr.TopicAuthorizationFailed} {
		if errors.Is(err, refusal) {
			return p, adapter.Setup(err)
		}
	}
	return p, err
}

func (c *client) createTopic(ctx context.Context, replicas int, config map[string]string) error {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = c.topic, 1, int16(replicas)
	for name, value := range config {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics, req.TimeoutMillis = []kmsg.CreateTopicsRequestTopic{topic}, timeoutMillis
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return errMalformed
	}
	if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("creating the topic: %w", err)
	}
	return nil
}

// Delete deletes the topic. Kafka then drops its committed offsets, and the empty groups.
func (b *broker) Delete(ctx context.Context) error {
	return b.with(func(c *client) error {
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.TopicNames, req.TimeoutMillis = []string{b.Topic}, timeoutMillis
		req.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &b.Topic}}
		resp, err := req.RequestWith(ctx, c.kafka)
		if err != nil {
			return err
		}
		if len(resp.Topics) != 1 {
			return errMalformed
		}
		if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return err
		}
		return nil
	})
}
