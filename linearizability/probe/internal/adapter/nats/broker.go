package nats

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

type broker struct {
	adapter.Config
	// getsByTime is set if MSG.GET takes a time. Otherwise only a new consumer can look one up.
	getsByTime atomic.Bool
	// lowered is set while the stream may still have the limit that lowerLimit gave it.
	lowered atomic.Bool
	// duplicateWindow is the stream's duplicate_window. firstSent holds the time of the first append with each Nats-Msg-Id.
	duplicateWindow atomic.Int64
	firstSent       sync.Map
	// shared is nil if each client has a connection of its own.
	shared *sharedConnection
}

func open(config adapter.Config) (adapter.Broker, error) { return &broker{Config: config}, nil }

func (b *broker) Connect(ctx context.Context, node int) (adapter.Client, error) {
	return b.connect(ctx, node)
}

func (b *broker) connect(_ context.Context, node int) (_ *client, err error) {
	c := &client{broker: b, stream: b.Topic, acks: map[delivery]string{}}
	if b.shared != nil {
		c.conn, err = b.shared.get(b)
	} else {
		c.conn, err = b.dial(node)
	}
	if err == nil {
		c.inbox = c.conn.NewInbox()
		c.replies = make(chan *nats.Msg, maxReplies)
		if c.subscription, err = c.conn.ChanSubscribe(c.inbox+".*", c.replies); err != nil {
			c.Close()
		}
	}
	return c, err
}

// with calls f on a connection to the first node that accepts one.
func (b *broker) with(ctx context.Context, f func(*client) error) (err error) {
	for node := range b.Addrs {
		var c *client
		if c, err = b.connect(ctx, node); err == nil {
			defer c.Close()
			return f(c)
		}
	}
	return err
}

func (b *broker) Create(ctx context.Context) (adapter.Profile, error) {
	p := adapter.Profile{
		// A no-wait pull trusts the consumer's count of pending messages, which another
		// goroutine raises after the PubAck (processNextMsgRequest, processStreamSignal). In a
		// cluster the consumer reads the replica on its own leader, which applies a purge later.
		Semantics: "nats", Allow: []string{"lagging-consumers"},
		Features: []operation.Feature{
			operation.FeaturePollOffset, operation.FeaturePollFirst, operation.FeaturePollLast, operation.FeaturePollNext, operation.FeatureListOffsets,
			operation.FeaturePurge, operation.FeatureSubjects, operation.FeatureAcks,
			operation.FeatureDeleteMessage, operation.FeatureEraseMessage, operation.FeatureCount, operation.FeatureCountPending,
		},
		MaxAppend: 1, MaxRead: 1, ManyTopics: true, ReportsLag: true,
		// After a write error, a stream stores nothing more, and by design does not reply (processJetStreamMsgWithBatch).
		SilentRefusals: true,
	}
	b.describeSettings(&p)
	if b.Replicas == 1 { // in a cluster, a new consumer may read from a replica that is behind
		p.Features = append(p.Features, operation.FeatureNewConsumers)
	}
	if b.readsReplicas() {
		p.Features = append(p.Features, adapter.Snapshot)
	}
	// A nak is kept only in memory (processNak), so a new leader waits for the ack wait instead.
	p.VolatileNaks = b.Faults
	if b.Stops && b.Replicas == 1 {
		// A single server confirms an ack before it writes it (consumerFileStore.flushLoop). A
		// cluster confirms it after the commit (processReplicatedAckLocked).
		p.Allow = append(p.Allow, "redelivery")
	}
	limit := 3 * time.Second // a cluster that has not elected its metadata leader does not answer
	if b.Races && b.Replicas == 1 {
		limit += 3 * b.Timeout // a call of a re-creation may be held while other requests run
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := b.with(ctx, func(c *client) error {
		p.Version = "nats-server " + c.conn.ConnectedServerVersion()
		if !atLeast(c.conn.ConnectedServerVersion(), 2, 14) { // the release that added CONSUMER.RESET
			p.Omitted = append(p.Omitted, string(operation.FeatureSeekConsumer))
		}
		b.getsByTime.Store(atLeast(c.conn.ConnectedServerVersion(), 2, 11))
		if b.getsByTime.Load() || b.Replicas == 1 {
			p.Features = append(p.Features, operation.FeaturePollTimestamp)
		}
		if b.readsReplicas() && atLeast(c.conn.ConnectedServerVersion(), 2, 9) {
			p.Features, p.ReplicaLag = append(p.Features, adapter.ReplicaReads), directGetDelay
		}
		for _, r := range b.streamRequests() {
			// An earlier attempt may have created and updated the stream.
			if stream, err := c.api(ctx, r.api, r.config); err == nil {
				b.duplicateWindow.Store(stream.Config.DuplicateWindow)
			} else if !hasCode(err, streamNameInUse) {
				return fmt.Errorf("creating the stream: %w", err)
			}
		}
		for _, key := range b.consumers() {
			if _, err := c.manage(ctx, &operation.Op{F: operation.CreateConsumer, Ask: operation.Ask{Key: key}}); err != nil {
				return fmt.Errorf("creating %s: %w", key, err)
			}
		}
		if b.Replicas > 1 && (b.Local || b.NodeCommand != "") { // the account on another server may lack the permission
			return c.awaitAssignments(ctx)
		}
		return nil
	})
	return p, err
}

// consumers lists the consumers that Create creates. There are none if no request would use them.
func (b *broker) consumers() []string {
	if slices.Contains(b.Without, string(operation.FeaturePollNext)) && b.Settings["consumers"] == "" {
		return nil
	}
	return adapter.Keys
}

// atLeast reports whether a version is no older than a minor release, or has an unknown form.
func atLeast(version string, major, minor int) bool {
	var a, b int
	_, err := fmt.Sscanf(version, "%d.%d", &a, &b)
	return err != nil || a > major || a == major && b >= minor
}

// Resolver implements adapter.Fencing. It returns a predicate on the writes acknowledged after a restart.
// A true result means that the given request, whose outcome is unknown, can no longer take effect.
//
// On a single server, any append is enough. The server recovers the stream and its consumers before
// it answers.
//
// In a cluster, the write must go through the same Raft log as the request, because that log's
// earlier entries are by then applied or overwritten. So an append or a purge needs a later append.
// A delivery or an ack needs a later ack by the same consumer.
func (b *broker) Resolver(unknown *operation.Op) func(*operation.Op) bool {
	confirmation, key := operation.Append, unknown.Ask.Key
	if b.Replicas > 1 && key != "" {
		confirmation = operation.Settle
	}
	return func(o *operation.Op) bool {
		return o.F == confirmation && (o.F == operation.Append || o.Ask.Key == key)
	}
}

func (b *broker) Delete(ctx context.Context) error {
	return b.with(ctx, func(c *client) error {
		_, err := c.api(ctx, "STREAM.DELETE."+b.Topic, nil)
		if hasCode(err, streamNotFound) {
			return nil
		}
		return err
	})
}

// recreate deletes the stream, and creates it and its consumers again.
func (b *broker) recreate(ctx context.Context) error {
	err := b.Delete(ctx)
	if err == nil {
		_, err = b.Create(ctx)
	}
	return err
}
