package external

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// This file holds the optional requests about a cluster's nodes. No history records them.

// nodeName identifies a node by its number, from 1, or by its client address.
type nodeName struct {
	Node int    `json:"node"`
	Addr string `json:"addr,omitempty"`
}

// Offers implements adapter.Declaring.
func (b *broker) Offers(f operation.Feature) bool { return slices.Contains(b.features, f) }

// askAbout sends a request that names a node, to a process that connects to that node.
func (b *broker) askAbout(ctx context.Context, f string, node int) (json.RawMessage, error) {
	name := nodeName{Node: node + 1}
	if node < len(b.Addrs) {
		name.Addr = b.Addrs[node]
	}
	value, _ := json.Marshal(name) // a number and a string always encode
	if b.pinned != nil && len(b.Addrs) > 1 {
		return b.pinned.of(node).call(ctx, b, f, f, value)
	}
	return b.request(ctx, node, f, value)
}

// Leader implements adapter.Replicated. It asks through one node after the other, because one may be down.
func (b *broker) Leader(ctx context.Context) (_ int, err error) {
	for node := range max(len(b.Addrs), 1) {
		var value json.RawMessage
		if value, err = b.request(ctx, node, "leader", []byte("{}")); err != nil {
			continue
		}
		var name nodeName
		if json.Unmarshal(value, &name) == nil && name.Addr != "" {
			name.Node = slices.Index(b.Addrs, name.Addr) + 1
		}
		if name.Node >= 1 && name.Node <= b.Replicas {
			return name.Node - 1, nil
		}
		err = invalid("leader", fmt.Errorf("it needs a node from 1 to %d, or the addr of one", b.Replicas))
		b.Warn("%v", err)
	}
	return 0, err
}

// Elect implements adapter.Electing.
func (b *broker) Elect(ctx context.Context, node int) error {
	_, err := b.askAbout(ctx, "elect", node)
	return err
}

// Snapshots implements adapter.Snapshotting. Each running node gets the request.
func (b *broker) Snapshots() adapter.Snapshots {
	return adapter.Snapshots{Request: func(ctx context.Context, stopped []int) error {
		for node := range b.Replicas {
			if slices.Contains(stopped, node) {
				continue
			}
			if _, err := b.askAbout(ctx, "snapshot", node); err != nil {
				return err
			}
		}
		return nil
	}}
}

// ReadReplica implements adapter.ReplicaReading.
func (b *broker) ReadReplica(ctx context.Context, node int) ([]operation.Record, error) {
	const f = "read-replica"
	value, err := b.askAbout(ctx, f, node)
	if err != nil {
		return nil, err
	}
	// The response has the form of a poll's.
	poll, err := b.parseAnswer(f, &operation.Op{F: operation.Poll, Ask: operation.Ask{Strategy: op.First}}, value)
	if err == nil && poll.Unread() {
		err = invalid(f, errors.New(`records: required; an empty replica is {"records":[]}`))
	}
	if err != nil {
		return nil, err
	}
	return poll.Answer.Records, nil
}
