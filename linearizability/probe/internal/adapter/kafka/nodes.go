package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/model/operation"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ReplicaFiles returns the pattern of the files that the "wipe" fault deletes from a node: only the
// topic's directories. The rest must stay, because each node is also a KRaft controller, and a
// controller that loses its metadata log may not rejoin a static quorum. Another server loses everything.
func (b *broker) ReplicaFiles() string {
	if b.NodeCommand != "" {
		return "*"
	}
	return b.Topic + "-*"
}

// Offers implements adapter.Declaring.
func (b *broker) Offers(f operation.Feature) bool {
	switch f {
	case adapter.Elects:
		return b.Local || b.advertises(kmsg.AlterPartitionAssignments, kmsg.ElectLeaders)
	case adapter.Snapshot:
		return b.Replicas > 1 && b.Settings["cleanup"] != "compact"
	}
	return f == adapter.NamesLeader
}

// Snapshots implements adapter.Snapshotting. A follower whose end lies below the leader's start discards its
// log, and begins again at that start.
func (b *broker) Snapshots() adapter.Snapshots {
	s := adapter.Snapshots{ByDeletion: true}
	if b.Local {
		s.LogText, s.LogTopic = "to the current leader's start offset", b.Topic
	}
	return s
}

// unknownID stands for a node that the metadata does not list.
const unknownID = -1

var errUnknownNode = errors.New("the metadata does not list a node at the port that the probe has given it")

// nodeIDs returns the ID of each node that the probe has started. A node may advertise any name of its host.
func (c *client) nodeIDs() []int32 {
	ids := slices.Repeat([]int32{unknownID}, len(c.broker.Addrs))
	for i, addr := range c.broker.Addrs {
		for _, n := range c.nodes {
			if cluster.Port(addr) == fmt.Sprint(n.Port) {
				ids[i] = n.NodeID
			}
		}
	}
	return ids
}

// Elect implements adapter.Electing. It makes the node the preferred replica, and then asks for
// an election, which Kafka refuses until that replica is in sync.
func (b *broker) Elect(ctx context.Context, node int) error {
	return b.with(func(c *client) error {
		if _, err := c.findLeader(ctx); err != nil {
			return err
		}
		ids := c.nodeIDs()
		if slices.Contains(ids, unknownID) {
			return errUnknownNode
		}
		if err := c.assign(ctx, slices.Concat(ids[node:], ids[:node])); err != nil {
			return fmt.Errorf("AlterPartitionReassignments: %w", err)
		}
		if err := c.electPreferred(ctx); err != nil {
			return fmt.Errorf("ElectLeaders: %w", err)
		}
		return nil
	})
}

func (c *client) assign(ctx context.Context, replicas []int32) error {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.TimeoutMillis = c.broker.timeoutMillis(ctx)
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: c.topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: c.partition, Replicas: replicas}},
	}}
	switch resp, err := req.RequestWith(ctx, c.cluster()); {
	case err != nil:
		return err
	case resp.ErrorCode != 0:
		return kerr.ErrorForCode(resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return errMalformed
	default:
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}
}

func (c *client) electPreferred(ctx context.Context) error {
	req := kmsg.NewPtrElectLeadersRequest()
	req.TimeoutMillis = c.broker.timeoutMillis(ctx)
	req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: c.topic, Partitions: []int32{c.partition}}}
	switch resp, err := req.RequestWith(ctx, c.cluster()); {
	case err != nil:
		return err
	case resp.ErrorCode != 0:
		return kerr.ErrorForCode(resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return errMalformed
	default:
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}
}
