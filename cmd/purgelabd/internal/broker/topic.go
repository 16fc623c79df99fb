package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// Limits of topics.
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
)

// electionWait is how many ticks CreateTopic waits for the new partitions to elect leaders.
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
	res, err := b.executeOnce(ctx, meta.Request{Kind: meta.CreateTopic, Name: c.Name, Spec: &meta.TopicSpec{
		Partitions: max(c.Partitions, 1), Design: uint8(*c.Design), CompactOnly: c.CompactOnly,
		Messages: uint8(c.Policy.Messages), Bookmarks: uint8(c.Policy.Bookmarks),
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

// DeleteTopic deletes a topic, from any node. Each node removes its files in the background.
func (b *Broker) DeleteTopic(ctx context.Context, name string) error {
	if checkName(name) != nil {
		return ErrUnknownTopic
	}
	res, err := b.executeOnce(ctx, meta.Request{Kind: meta.DeleteTopic, Name: name})
	switch code := res.Command.Code; {
	case err != nil:
		return err
	case code == op.NotFound:
		return fmt.Errorf("%w: %s", ErrUnknownTopic, name)
	case code != op.OK:
		return fmt.Errorf("delete topic %s: the metadata plane answered %v", name, code)
	}
	return b.awaitCatalog(ctx, res.Op)
}

// findTopic looks a topic up. It reports ErrUnknownTopic only from an up-to-date catalog.
func (b *Broker) findTopic(ctx context.Context, name string) (*topic, error) {
	if t := b.catalog.Load().topic(name); t != nil {
		return t, nil
	}
	if err := b.Sync(ctx); err != nil {
		return nil, err
	}
	if t := b.catalog.Load().topic(name); t != nil {
		return t, nil
	}
	return nil, ErrUnknownTopic
}
