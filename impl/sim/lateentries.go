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
func (c *Cluster) keepLostEntries(p packet) {
	if !c.o.LateEntries || p.m.Raft.GetType() != raftpb.MsgApp || len(p.m.Raft.GetEntries()) == 0 {
		return
	}
	s := &c.machines[p.m.To].members[p.shard]
	if len(s.lostEntries) == maxLateEntries {
		s.lostEntries = s.lostEntries[1:]
	}
	s.lostEntries = append(s.lostEntries, p)
}

// releaseLostEntries delivers the saved messages in their order, soon after a transfer begins.
func (c *Cluster) releaseLostEntries(e *observe.Event) {
	if e.Action != "StageManifest" {
		return
	}
	s := &c.machines[e.Replica].members[e.Partition]
	delay := c.transfers.rand.Int64N(4 * c.o.Disk.MaxSync)
	for _, p := range s.lostEntries {
		c.schedule(delay, event{kind: evMessage, slot: c.messages.put(p)})
	}
	s.lostEntries = nil
}
