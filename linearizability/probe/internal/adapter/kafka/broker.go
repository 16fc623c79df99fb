package kafka

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// retryPause separates two attempts of a request that no history records.
const retryPause = 20 * time.Millisecond

var errMalformed = errors.New("the response lacks the requested topic, partition or group")

type broker struct {
	adapter.Config
	options []kgo.Opt
	// lowered holds the ID of the topic whose limit lowerRetention has set.
	lowered atomic.Pointer[[16]byte]
	// exists is set between the acknowledged creation of the topic and the request to delete it, and listed
	// once the metadata has shown it.
	exists, listed atomic.Bool
	// withholds is set once a poll has waited in vain for a record of the topic. Later polls give up sooner.
	withholds atomic.Bool
	longPolls longPolls

	// Create sets these. untuned is set if the server refuses the topic's tuning, and formed once all nodes have joined.
	apis            *kversion.Versions
	untuned, formed bool
	// secondProtocol is set if the cluster has enabled the transactions of KIP-890.
	secondProtocol bool

	// producers holds the answer to InitProducerId for each DedupID, and transcripts the report of each case.
	producers, transcripts sync.Map
	// closedAt holds, by the name of a request, when the server closed its connection, until such a request is answered.
	closedAt sync.Map
	// keys holds the key of each record by its name, and tombstones the names of those without a value.
	keys, tombstones sync.Map
	// transactors holds the producer of each Ask.Transaction.
	transactors sync.Map

	mu           sync.Mutex
	observed     []adapter.Violation
	everObserved bool
	caseTopics   []string
	// terms lists the leaders that clients have met; see client.Replica.
	terms []term
	// unknownSince is when the metadata began to lack the topic, or zero if it has the topic.
	unknownSince time.Time
}

func open(config adapter.Config) (adapter.Broker, error) {
	options := []kgo.Opt{kgo.ClientID("purgelab"), kgo.RequestRetries(0), kgo.DisableClientMetrics(), socketTimeout(config.Timeout)}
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
	kafka, err := kgo.NewClient(b.optionsFor(node)...)
	return b.newClient(kafka, b.probed()), err
}

func (b *broker) optionsFor(node int) []kgo.Opt {
	return append([]kgo.Opt{kgo.SeedBrokers(b.Addrs[node%len(b.Addrs)])}, b.options...)
}

// with calls f with a client of each node until f succeeds.
func (b *broker) with(f func(*client) error) (err error) {
	for node := range b.Addrs {
		var c *client
		if c, err = b.dial(node); err != nil {
			return adapter.Setup(err)
		}
		err = f(c)
		c.Close()
		if err == nil {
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
	if _, err := c.findLeader(ctx); c.isLost(ctx, err) {
		return lostTopic{c}, nil
	} else if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (b *broker) Leader(ctx context.Context) (node int, err error) {
	err = b.with(func(c *client) error {
		id, err := c.findLeader(ctx)
		if node = slices.Index(c.nodeIDs(), id); err == nil && node < 0 {
			return errUnknownNode
		}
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
//
// Nothing is known about the recovery of a server that a node command starts.
func (b *broker) Resolver(unknown *operation.Op) func(*operation.Op) bool {
	switch key := unknown.Ask.Key; {
	case b.NodeCommand != "":
		return func(*operation.Op) bool { return false }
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

// Delete deletes the topic, and those of its cases. Kafka then drops their committed offsets, and the empty groups.
func (b *broker) Delete(ctx context.Context) error {
	b.exists.Store(false)
	b.listed.Store(false)
	return b.deleteTopics(ctx, append([]string{b.Topic}, b.caseTopics...)...)
}

func (b *broker) deleteTopics(ctx context.Context, names ...string) error {
	return b.with(func(c *client) error {
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.TopicNames, req.TimeoutMillis = names, b.timeoutMillis(ctx)
		for _, name := range names {
			req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
		}
		resp, err := req.RequestWith(ctx, c.cluster())
		if err != nil {
			return err
		}
		if len(resp.Topics) != len(names) {
			return errMalformed
		}
		for _, t := range resp.Topics {
			if t.ErrorCode != kerr.UnknownTopicOrPartition.Code {
				err = cmp.Or(err, kerr.ErrorForCode(t.ErrorCode))
			}
		}
		return err
	})
}
