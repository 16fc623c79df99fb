package run

import (
	"purgelab/impl/replica"
	"purgelab/impl/sim"
)

// shape sets the simulator's storage options in o. The seed chooses the file sizes and the checkpoint
// interval; the compaction settings and the low-level parameters in s.Tune then override them.
func (s *Settings) shape(o *sim.Options) {
	shape := sim.Split(s.Seed, "shape")
	o.CheckpointOps, o.SegmentBytes, o.JournalBytes = []int{4, 12, 40, 100}[shape.IntN(4)], 512<<(2*shape.IntN(3)), 4096<<(2*shape.IntN(3))
	s.compact(o)
	s.tuning().apply(o)
}

// Shape returns the run's checkpoint interval in ops, and the sizes in bytes at which a
// segment and a journal file are full.
func (s *Settings) Shape() (checkpoint, segment, journal int) {
	var o sim.Options
	s.shape(&o)
	return o.CheckpointOps, o.SegmentBytes, o.JournalBytes
}

// compact configures compaction of the replicas' Raft logs (journals), if s.CompactOps is set. It
// derives small journal file and snapshot chunk sizes from the seed, so that a state transfer needs
// many chunks. Compaction is normally triggered by entry count. With the CompactOps value of the
// durability policy tests, one seed in eight triggers it by size instead.
func (s *Settings) compact(o *sim.Options) {
	if s.CompactOps == 0 {
		return
	}
	shape := sim.Split(s.Seed, "compaction")
	o.Compact = replica.Compaction{Ops: s.CompactOps, Keep: []int{0, s.CompactOps / 4, s.CompactOps}[shape.IntN(3)]}
	o.CheckpointOps = min(o.CheckpointOps, max(2, s.CompactOps/2))
	o.JournalBytes = 512 << shape.IntN(3)
	if s.byBytes() {
		o.Compact.Ops, o.Compact.Bytes = 0, int64(o.JournalBytes)
	}
	o.Transfer = replica.TransferOptions{ChunkBytes: 100 << shape.IntN(4), Window: 1 + shape.IntN(3), Budget: 1 << (3 * shape.IntN(5))}
}

// byBytes reports whether this run compacts the Raft log by size instead of by entry count. The
// threshold is then the size of one journal file.
func (s *Settings) byBytes() bool {
	return s.CompactOps == compactOps && sim.Split(s.Seed, "bytes").IntN(8) == 0
}
