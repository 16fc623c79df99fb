package server

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// Limits on the length of a topic's name and on the number of partitions.
const (
	MaxNameBytes  = 249                // of a topic name
	MaxPartitions = meta.MaxPartitions // of all topics together
)

var (
	// ErrInvalid wraps the reason why a request about a topic is refused without effect.
	ErrInvalid = errors.New("invalid topic")
	// ErrInvalidName is an ErrInvalid that concerns the name.
	ErrInvalidName = fmt.Errorf("%w name", ErrInvalid)
	// ErrTopicExists means that a topic of that name exists.
	ErrTopicExists = errors.New("topic already exists")
	// ErrUnknownTopic means that there is no such topic, or no such partition in it.
	ErrUnknownTopic = errors.New("unknown topic")
	// ErrNotReady means that this node cannot answer yet. The request had no effect, and may
	// be repeated.
	ErrNotReady = errors.New("the node is not ready")
)

// electionWait is how long CreateTopic waits for the new partitions to elect leaders, in ticks of the
// replicas' Raft timers.
const electionWait = 300

// TopicConfig describes a topic to create.
type TopicConfig struct {
	// Name has 1 to MaxNameBytes characters of [A-Za-z0-9._-] and is not "." or "..".
	Name string
	// Partitions is the number of partitions; 0 means 1.
	Partitions int
	// Design and Policy are nil for the node's defaults.
	Design *replica.Design
	Policy *replica.Policy
	// CompactOnly makes DeleteRecords and Purge fail with op.PolicyViolation.
	CompactOnly bool
	// Internal exempts a topic of the server itself from MaxPartitions.
	Internal bool
}

// Validate returns the ErrInvalid that CreateTopic would return for the configuration alone.
func (c TopicConfig) Validate() error {
	if err := checkName(c.Name); err != nil {
		return err
	}
	switch {
	case c.Partitions < 0 || c.Partitions > MaxPartitions:
		return fmt.Errorf("%w: %d partitions; the number must be between 1 and %d", ErrInvalid, c.Partitions, MaxPartitions)
	case c.Design != nil && *c.Design > replica.Advance:
		return fmt.Errorf("%w: unknown design", ErrInvalid)
	case c.Policy != nil && max(c.Policy.Messages, c.Policy.Bookmarks) > replica.Replicated:
		return fmt.Errorf("%w: unknown durability policy", ErrInvalid)
	}
	return nil
}

func checkName(name string) error {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	switch {
	case name == "" || len(name) > MaxNameBytes:
		return fmt.Errorf("%w: it has %d bytes and must have 1 to %d", ErrInvalidName, len(name), MaxNameBytes)
	case name == "." || name == "..":
		return fmt.Errorf("%w: %q is reserved", ErrInvalidName, name)
	case strings.Trim(name, allowed) != "":
		return fmt.Errorf("%w: %q has a character other than ASCII letters, digits, '.', '_' and '-'", ErrInvalidName, name)
	}
	return nil
}

// CreateTopic creates a topic, from any node. It waits briefly for the partitions to elect their
// leaders, and succeeds even if they have not.
func (b *Broker) CreateTopic(ctx context.Context, c TopicConfig) (Topic, error) {
	if c.Design == nil {
		c.Design = &b.cfg.Design
	}
	if c.Policy == nil {
		c.Policy = &b.cfg.Policy
	}
	if err := c.Validate(); err != nil {
		return Topic{}, err
	}
	if b.cfg.Store != nil && *c.Design == replica.ResetRecord {
		return Topic{}, fmt.Errorf("%w: the reset-record design needs segment files, but this node stores messages in %s", ErrInvalid, b.cfg.StoreKind)
	}
	if err := b.checkPolicy(&c); err != nil {
		return Topic{}, err
	}
	if !b.caughtUp.Load() {
		if err := b.checkMetadata(ctx); err != nil {
			return Topic{}, err
		}
	}
	if err := b.refuseCollision(ctx); err != nil {
		return Topic{}, err
	}
	res, err := b.executeOnce(ctx, meta.Request{Kind: meta.CreateTopic, Name: c.Name, Spec: &meta.TopicSpec{
		Partitions: max(c.Partitions, 1), Design: uint8(*c.Design), CompactOnly: c.CompactOnly, Internal: c.Internal,
		Messages: uint8(c.Policy.Messages), Bookmarks: uint8(c.Policy.Bookmarks), Nonce: rand.Uint64() | 1,
	}})
	if err == nil {
		err = b.awaitCatalog(ctx, res.Op)
	}
	switch code := res.Command.Code; {
	case err != nil:
		return Topic{}, err
	case code == op.Mismatch:
		return Topic{}, fmt.Errorf("%w: %s", ErrTopicExists, c.Name)
	case code == op.PolicyViolation:
		return Topic{}, fmt.Errorf("%w: the cluster would have more than %d partitions", ErrInvalid, MaxPartitions)
	case code != op.OK:
		return Topic{}, fmt.Errorf("create topic %s: the metadata plane answered %v", c.Name, code)
	}
	p := b.catalog.Load().numbered(res.Command.Results[0].Partition)
	if p == nil {
		return Topic{}, fmt.Errorf("topic %s was created and has been deleted again", c.Name)
	}
	return b.awaitLeaders(ctx, p.topic), nil
}

func (b *Broker) awaitLeaders(ctx context.Context, t *topic) Topic {
	electing := func(p Partition) bool { return p.Leader == 0 && p.Error == "" }
	for ticks := 0; ; ticks++ {
		now := b.describe(t)
		if ticks == electionWait || !slices.ContainsFunc(now.Partitions, electing) {
			return now
		}
		if _, err := await(ctx, b, time.After(b.cfg.Tick)); err != nil {
			return now
		}
	}
}

// Room returns how many more partitions can be created before the cluster reaches its limit, as far
// as this node knows.
func (b *Broker) Room() int {
	if c := b.catalog.Load(); c != nil {
		return c.room
	}
	return MaxPartitions
}

// DeleteTopic deletes a topic, from any node. Once it returns nil, no node serves the topic.
// Each node removes its files in the background.
func (b *Broker) DeleteTopic(ctx context.Context, name string) error {
	_, err := b.DeleteTopicOnce(ctx, name, 0, 0)
	return err
}

// DeleteTopicOnce deletes a topic and deduplicates retries, so that a retry cannot delete a new topic of
// the same name. The client identifies the request by a session, which it opens with RegisterPurger, and
// a sequence number. The returned code is op.OK, or says why the session was refused.
func (b *Broker) DeleteTopicOnce(ctx context.Context, name string, session op.Session, sequence op.Sequence) (op.Code, error) {
	if checkName(name) != nil {
		return 0, ErrUnknownTopic
	}
	res, err := b.executeAsPurger(ctx, meta.Request{Kind: meta.DeleteTopic, Name: name, Session: session, Sequence: sequence})
	switch code := res.Command.Code; {
	case err != nil:
		return 0, err
	case code == op.NotFound:
		return 0, fmt.Errorf("%w: %s", ErrUnknownTopic, name)
	case code != op.OK:
		return code, nil
	}
	results := res.Command.Results
	if len(results) == 0 || results[0].Generation != 0 || results[0].Session != 0 || results[0].Code != op.OK {
		return op.StaleSequence, nil // the sequence number was used for another command
	}
	// A majority may still serve the topic, not knowing that the deletion is committed. Any later op
	// tells those nodes so. This command is such an op: it names no real partition and has no
	// effect.
	res, err = b.execute(ctx, meta.Request{Kind: meta.SealPartition, Partition: meta.OwnPartition, Incarnation: 1})
	if err != nil {
		return 0, err
	}
	return op.OK, b.awaitCatalog(ctx, res.Op)
}

// LookUp returns the named topic. Before it reports ErrUnknownTopic, it makes sure that this node's
// metadata is up to date. It returns ErrNotReady if it cannot do so before ctx ends.
func (b *Broker) LookUp(ctx context.Context, name string) (Topic, error) {
	t, err := b.findTopic(ctx, name, 0)
	if err != nil {
		return Topic{}, err
	}
	return b.describe(t), nil
}

// findTopic is like LookUp, but also requires the topic to have a partition with the given index. If
// only the partition is missing, it still refreshes the metadata before it fails, because stale
// metadata may show a deleted topic of the same name that had fewer partitions.
func (b *Broker) findTopic(ctx context.Context, name string, index int) (*topic, error) {
	if p := b.catalog.Load().partition(name, index); p != nil {
		return p.topic, nil
	}
	if err := b.Sync(ctx); err != nil {
		return nil, err
	}
	if p := b.catalog.Load().partition(name, index); p != nil {
		return p.topic, nil
	}
	return nil, ErrUnknownTopic
}
