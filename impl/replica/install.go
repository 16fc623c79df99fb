package replica

import (
	"errors"
	"fmt"

	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/record"
	"purgelab/impl/transfer"
	"purgelab/model/op"
)

// The install creates a journal that starts after the snapshot and holds this member's term
// and vote, and then switches data directories. Both happen in one step, so that no vote is
// cast in between. The replica then starts again from the new directory.

// installed describes a snapshot whose directory has become the replica's data directory.
type installed struct {
	dir      datadir.Dir
	manifest *transfer.Manifest
	from     uint64    // the member that sent it
	held     op.Number // see heldUpTo
}

// stageStep takes one step of writing the bookmarks and the checkpoint of a fetched snapshot.
func (d *download) stageStep() (done bool, err error) {
	done, action, err := d.fetch.pull.Step()
	if errors.Is(err, engine.ErrPending) {
		return false, d.retry.after(err)
	}
	if err != nil {
		return false, d.failed(err)
	}
	d.out.Synced = true
	if action != "" {
		d.trace.emit(observe.Event{Action: action, Op: d.fetch.pull.Manifest().Point.Applied})
	}
	return done, nil
}

// install makes the directory of a completely staged snapshot the replica's data directory. It returns nil if it has
// refused or dropped the snapshot instead. Once the switch has begun, any error stops the replica, and the next startup
// finds out which directory is in use.
func (d *download) install() (*installed, error) {
	m := d.fetch.pull.Manifest()
	if err := d.checkFresh(m); err != nil && !d.defectSkipFinalCheck() {
		d.discardStaged()
		return nil, d.failed(err)
	}
	in := &installed{manifest: m, from: d.fetch.from, held: d.heldUpTo(m)}
	state := d.ops.jr.State()
	state.Commit = m.Point.Applied - d.ops.shift
	if m.Term > state.Term { // this member cannot have voted in a term that it has not seen
		state.Term, state.Vote = m.Term, 0
	}
	d.fetch.pull.Close()
	err := d.dir.BeginStagedJournal(state.Commit, m.Term, state)
	if err == nil {
		err = d.stageTail(m)
	}
	if errors.Is(err, record.ErrNotSynced) {
		return nil, err
	} else if err != nil {
		return nil, d.failed(err)
	}
	if in.dir, err = d.dir.SwitchToStaged(); err != nil {
		return nil, fmt.Errorf("install the snapshot of op %d: %w", m.Point.Applied, err)
	}
	return in, nil
}

// stageTail copies the entries after snapshot m to the staged journal, because the replica may have acknowledged them. Only a
// replica that needs a snapshot accepts one that ends within its journal.
func (d *download) stageTail(m *transfer.Manifest) error {
	n := d.ops.indexOf(m.Point.Applied)
	if !d.ops.needsSnapshot() || n >= d.ops.jr.Last() || !d.ops.holdsEntry(uint64(n), m.Term) {
		return nil
	}
	if d.cfg.Policy.acksBeforeSync() {
		if err := d.dir.RecordStagedBoot(d.cfg.BootID); err != nil {
			return err
		}
	}
	return d.dir.CopyToStagedJournal(d.ops.jr, d.room.checkRoomToJournal)
}
