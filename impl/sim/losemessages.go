package sim

import (
	"context"
	"errors"
	"math/rand/v2"
	"path"
	"slices"

	"purgelab/impl/host"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store"
	"purgelab/model/op"
)

// LoseMessages removes checkpointed messages of machine id's replica of partition h, as a careless
// operator would: one segment file, or all that its store holds of the partition. It crashes the
// machine's process first, for down microseconds. The limits of corruption apply, and LoseMessages
// reports whether it was allowed.
func (f *Faults) LoseMessages(id, h int, r *rand.Rand, down int64) bool {
	m := &f.machines[id]
	if !m.up || !f.mayCorrupt(m, h) {
		return false
	}
	segments := slices.DeleteFunc(f.proved(m, h), func(s corrupt.Span) bool { return s.Of != corrupt.Messages })
	if m.store == nil && len(segments) == 0 {
		return false
	}
	f.power.Crash([]int{id}, false, down)
	var err error
	if m.store != nil {
		lost := f.runningShard(m, h)
		keep := func(p op.Partition, i op.Incarnation) bool { return shard{p, i} != lost }
		err = store.Sweep(context.Background(), &m.store.Store, host.ClusterID, id, keep)
	} else {
		fs, file := m.Disk.FS(), segments[r.IntN(len(segments))].File
		if err = fs.Remove("sim.lose.remove", file); err == nil {
			err = fs.SyncDir("sim.lose.dirsync", path.Dir(file))
		}
	}
	if err != nil {
		return false // the replica has removed that file itself
	}
	f.noteCorruption(m, op.Partition(h))
	m.rottenAt = f.now
	m.members[h].evidence.loseData()
	if m.store != nil {
		m.store.lostLog = true
	}
	f.Effects.Rotten++
	f.Effects.RottenMessages++
	return true
}

// restartIfFenced restarts a process, as an operator would, if a commit from before the loss of a log has taken over the
// new one. The replica rightly stops, because it cannot tell that the other writer is dead. It reports whether it did.
func (c *Cluster) restartIfFenced(m *machine, err error) bool {
	if m.store == nil || !m.store.lostLog || !errors.Is(err, engine.ErrFenced) {
		return false
	}
	c.Effects.Fenced++
	c.down(m, false)
	c.schedule(diskRestart, event{kind: evRestart, who: uint16(m.ID), epoch: m.epoch})
	return true
}
