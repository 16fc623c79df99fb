package nats

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
)

// commitDelay exceeds the interval of the heartbeats that tell the followers of a commit (hbIntervalDefault).
const commitDelay = 1200 * time.Millisecond

// Snapshots implements adapter.Snapshotting. A server that shuts down compacts the Raft logs of its streams. For a
// consumer that often fails, because the store is closed first; the server then takes a snapshot at its next start,
// unless it has an older one (monitorConsumer).
//
// A follower logs a catch-up only if the snapshot moves its first or its last sequence.
func (b *broker) Snapshots() adapter.Snapshots {
	return adapter.Snapshots{ByRestart: true, CommitDelay: commitDelay, LogText: "Catchup for stream", LogTopic: b.Topic + "'"}
}

// raftGroup names the stream or one of its consumers in the subjects of the API.
type raftGroup struct{ kind, name string }

// groupInfo is the state of such a group, as its leader reports it.
type groupInfo struct {
	Name     string `json:"name"`
	Leader   string `json:"leader"`
	Replicas []peer `json:"replicas"`
}

type peer struct {
	Name    string `json:"name"`
	Current bool   `json:"current"`
	Lag     int    `json:"lag"`
}

// groups lists the stream, and then the consumers that Create creates.
func (b *broker) groups() []raftGroup {
	groups := []raftGroup{{"STREAM", b.Topic}}
	for _, key := range b.consumers() {
		groups = append(groups, b.consumerGroup(key))
	}
	return groups
}

func (b *broker) consumerGroup(key string) raftGroup {
	return raftGroup{"CONSUMER", b.Topic + "." + key}
}

func (c *client) leaderOf(ctx context.Context, g raftGroup) (node int, followers []peer, _ error) {
	info, err := c.api(ctx, g.kind+".INFO."+g.name, nil)
	if err != nil {
		return 0, nil, err
	}
	for node := range c.broker.Addrs {
		if info.Cluster != nil && info.Cluster.Leader == cluster.NodeName(node) {
			return node, info.Cluster.Replicas, nil
		}
	}
	return 0, nil, errNoLeader
}

// Leader implements adapter.Replicated.
func (b *broker) Leader(ctx context.Context) (node int, err error) {
	err = b.with(ctx, func(c *client) (err error) {
		node, _, err = c.leaderOf(ctx, b.groups()[0])
		return err
	})
	return node, err
}

// Leaders implements adapter.ConsumerLeading.
func (b *broker) Leaders(ctx context.Context) (nodes []int, err error) {
	err = b.with(ctx, func(c *client) error {
		for _, g := range b.groups() {
			if node, _, err := c.leaderOf(ctx, g); err == nil {
				nodes = append(nodes, node)
			} else if !b.isDeleted(err) {
				return err
			}
		}
		return nil
	})
	return nodes, err
}

// ConsumerLeader implements adapter.ConsumerLocating.
func (b *broker) ConsumerLeader(ctx context.Context, key string) (node int, err error) {
	err = b.with(ctx, func(c *client) (err error) {
		node, _, err = c.leaderOf(ctx, b.consumerGroup(key))
		return err
	})
	return node, err
}

// CheckMetadata implements adapter.MetadataLeading with a request that only that leader answers.
func (b *broker) CheckMetadata(ctx context.Context) error {
	return b.with(ctx, func(c *client) error {
		_, err := c.api(ctx, "CONSUMER.NAMES."+b.Topic, nil)
		return err
	})
}

// awaitAssignments waits until the metadata leader has applied the creation of the stream and its consumers. Their own
// leaders may confirm that earlier, and meanwhile it answers their requests too, with "not found" (jsStreamPurgeRequest).
func (c *client) awaitAssignments(ctx context.Context) error {
	const pause = 20 * time.Millisecond
	for ; ; time.Sleep(pause) {
		names, err := c.api(ctx, "CONSUMER.NAMES."+c.broker.Topic, nil)
		if err == nil && names.Total >= len(c.broker.consumers()) || err != nil && !hasCode(err, streamNotFound) {
			return err
		}
	}
}

// isDeleted reports whether an error is about a consumer that a client may have deleted.
func (b *broker) isDeleted(err error) bool {
	return hasCode(err, consumerNotFound) && b.Settings["consumers"] != ""
}

// Elect implements adapter.Electing. It asks the leaders of the stream and of its consumers to step down in favour
// of node. A server older than 2.11 ignores the choice of node.
func (b *broker) Elect(ctx context.Context, node int) error {
	name := cluster.NodeName(node)
	return b.with(ctx, func(c *client) (all error) {
		for _, g := range b.groups() {
			leader, followers, err := c.leaderOf(ctx, g)
			switch {
			case b.isDeleted(err), err == nil && leader == node:
				continue
			case err != nil:
			case !slices.Contains(followers, peer{Name: name, Current: true}): // the group would wait for an election timeout
				err = fmt.Errorf("%s has not caught up with %s", name, g.name)
			default:
				_, err = c.api(ctx, g.kind+".LEADER.STEPDOWN."+g.name, map[string]any{"placement": map[string]string{"preferred": name}})
			}
			all = errors.Join(all, err)
		}
		return all
	})
}
