package sim

import (
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/observe"
)

// With Options.LateEntries, log entries that the network seemed to have lost arrive after all, as from a
// connection that had stalled. They do so while their receiver fetches a snapshot, which they may make obsolete.

// maxLateEntries limits the messages that are kept for one replica.
const maxLateEntries = 64

// keepLostEntries saves a message that was not delivered, if it carries log entries.
func (n *Links) keepLostEntries(p packet) {
	if !n.o.LateEntries || p.m.Raft.GetType() != raftpb.MsgApp || len(p.m.Raft.GetEntries()) == 0 {
		return
	}
	to := replicaID{p.m.To, p.shard}
	kept := n.lostEntries[to]
	if len(kept) == maxLateEntries {
		kept = kept[1:]
	}
	n.lostEntries[to] = append(kept, p)
}

// releaseLostEntries delivers the saved messages in their order, soon after a transfer begins.
func (n *Links) releaseLostEntries(e *observe.Event) {
	if e.Action != observe.StageManifest {
		return
	}
	to := replicaID{e.Replica, int(e.Partition)}
	delay := n.transfers.rand.Int64N(4 * n.o.Disk.MaxSync)
	for _, p := range n.lostEntries[to] {
		n.deliverAfter(delay, p)
	}
	delete(n.lostEntries, to)
}
