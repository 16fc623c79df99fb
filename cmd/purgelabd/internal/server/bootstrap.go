package server

import (
	"fmt"
	"math/rand/v2"

	"purgelab/cmd/purgelabd/internal/peer"
	"purgelab/impl/meta"
)

// An empty data directory is either new or the replacement of a lost one. A replacement must
// not act as the original, whose votes and acknowledgements it has forgotten. The two are
// told apart by a random disk ID, which a directory stores before it talks to anyone:
//
//   - Node 1 forms the cluster once every other node has said that it belongs to none. It
//     draws the cluster ID and records all disk IDs as the founders.
//   - Any other node, and node 1 if some node does belong to a cluster, adopts the cluster ID
//     and the founders from the first hello that has them.
//   - Only a founder formats its metadata replica. Any other directory opens it unformatted,
//     so that it joins as a new raft member.
//
// A cluster is thus never formed while any node is unreachable, and a directory that was
// created afterwards is never a founder.

func (b *Broker) hello() peer.Hello {
	r := b.identity.get()
	return peer.Hello{
		From: r.ID, Nodes: r.Nodes, Cluster: r.Cluster, Disk: r.Disk, Founders: r.Founders,
		HTTPAddr: b.cfg.HTTPAddr, KafkaAddr: b.cfg.KafkaAddr, Places: true,
	}
}

// awaitCluster returns when this node belongs to a cluster or is closed.
func (b *Broker) awaitCluster() error {
	b.log.Info("the data directory is new; waiting for an existing cluster, or for all nodes to form one", "nodes", b.cfg.nodes())
	for {
		if _, err := await(b.ctx, b, b.met); err != nil {
			return nil
		}
		if formed, err := b.form(); formed || err != nil {
			return err
		}
	}
}

// form tries to form the cluster from the handshakes (hellos) that other nodes have sent so far,
// and reports whether this node now belongs to a cluster.
func (b *Broker) form() (formed bool, err error) {
	own := b.hello()
	if own.Cluster != 0 {
		return true, nil
	}
	var disks []uint64
	for id := 1; id <= own.Nodes; id++ {
		h := own
		if id != own.From {
			h, _ = b.peers.Peer(id)
		}
		if h.Cluster != 0 {
			return true, b.adopt(h.Cluster, h.Founders)
		}
		if h.Disk != 0 {
			disks = append(disks, h.Disk)
		}
	}
	if own.From != 1 || len(disks) < own.Nodes {
		return false, nil
	}
	return true, b.adopt(rand.Uint64()|1, disks)
}

// adopt records that this node belongs to a cluster. If the cluster was bootstrapped with this node's
// present disk, adopt first initializes the storage of the node's metadata replica. A crash between the
// two steps repeats the initialization, which is harmless because the replica has not run yet.
func (b *Broker) adopt(cluster uint64, founders []uint64) error {
	founder := founders[b.cfg.ID-1] == b.identity.get().Disk
	if founder {
		if err := meta.Format(b.plane.config(cluster)); err != nil {
			return err
		}
	}
	b.log.Info("joining the cluster", "cluster", fmt.Sprintf("%x", cluster), "replaces-lost-disk", !founder)
	return b.identity.update(func(r *nodeRecord) { r.Cluster, r.Founders, r.Replacement = cluster, founders, !founder })
}
