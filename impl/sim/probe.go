package sim

import (
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/replica"
	"purgelab/model/op"
)

// A missing fsync shows only if power fails in the few steps before a later fsync covers
// it, and a run has few power losses. A probe tries many more: it copies the disk, takes the
// power from the copy and recovers a replica from it. The run itself is not affected.

// probeEvery is the mean number of disk steps between two probes that no event asks for.
const probeEvery = 48

// probe follows a replica's step (Options.PowerProbes). It leaves out the replicas that may
// rightly fail to recover, and those whose recovery would write to a store.
func (c *Cluster) probe(m *machine, h int, in *replica.Input, out *replica.Output) {
	if c.forgetful() || m.doubtful() || m.foreign != nil || m.store != nil || c.listener == nil {
		return
	}
	due := c.trace.changed || in.Work && c.probeRand.IntN(probeEvery) == 0
	for i := range out.Messages {
		due = due || out.Messages[i].Raft.GetType() == raftpb.MsgVoteResp
	}
	if !due {
		return
	}
	cfg, disk := c.config(m, c.ran(m, h)), m.Disk.Clone()
	disk.PowerLoss(c.probeRand)
	cfg.FS, cfg.Rand, cfg.Defects, cfg.Compact = disk.FS(), c.probeRand, c.o.Defects, c.o.Compact
	cfg.BootID++
	r, err := c.open(cfg)
	if reporter, ok := r.(interface{ Report() replica.Report }); ok && err == nil {
		err = reporter.Report().Suspect
	}
	c.listener.Probed(c.now/Millisecond, m.ID, op.Partition(h), r, err)
}
