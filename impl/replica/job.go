package replica

// Job is one kind of disk work. Normally the replica chooses its next job. A test driver that
// replays steps from the TLA+ specification names the job instead.
type Job uint8

const (
	// NextJob lets the replica choose.
	NextJob Job = iota
	// Agree performs Raft's next write or fsync of the journal.
	Agree
	// ApplyOne applies the next committed op, or starts the purge that it asks for.
	ApplyOne
	// PurgeOn takes the next step of the purge in progress.
	PurgeOn
	// Save takes a step of the checkpoint in progress, or begins one.
	Save
	// Remove removes one file or directory of purged or deleted data.
	Remove
	// ReadOn advances the client reads in progress by one phase.
	ReadOn
	// Stage takes a step of writing a fetched snapshot, without installing it.
	Stage
	// Install takes a step of writing a fetched snapshot, and installs it once it is complete.
	Install
	// Clear removes one file of a data directory that is no longer in use.
	Clear
	// Give sends a requested chunk of an offered snapshot.
	Give
	// Trim compacts the journal as far as checkpoints and snapshot transfers allow, or removes a
	// file that compaction left behind.
	Trim
	// Sweep searches the store for obsolete logs now, instead of at the next periodic sweep.
	Sweep
)

// do does one piece of the disk work of kind j, if any is ready. Only an install returns a mode.
func (m *member) do(j Job) (next mode, err error) {
	u := &m.upkeep
	if j == Trim {
		u.resumeCompaction(m.offers.compactable())
	}
	switch {
	case j == Agree && m.raft.hasWork():
		err = m.consensusStage()
	case j == ApplyOne && m.hasOps():
		err = m.applyStep(1)
	case j == PurgeOn && m.purger.Running():
		err = m.exclusivePurgeStep()
	case j == Save && u.checkpoint != nil:
		err = u.checkpointStep()
	case j == Save && m.purger.CanCheckpoint():
		err = u.beginCheckpoint(m.encodeExtra())
	case j == Remove:
		err = u.reclaimStep()
	case j == ReadOn:
		err = m.reads.step()
	case j == Stage && m.download.fetched():
		_, err = m.download.stageStep()
	case j == Install && m.download.fetched() && m.raft.stage == idle:
		next, err = m.installStep()
	case j == Clear && m.download.oldDirs:
		err = m.removeOldDirStep()
	case j == Give && m.offers.hasChunk():
		err = m.sendChunk()
	case j == Trim && (u.compact || u.unlink):
		err = u.compactStep(m.offers.compactable())
	case j == Sweep:
		m.store.sweep()
	}
	return next, err
}
