package crashfs

import "purgelab/impl/vfs"

// After a failed fsync, real systems often mark the dirty data clean, so that a second fsync
// succeeds without writing it. Forget and Evict simulate that: the changes since the last Sync
// never become durable, whatever later Syncs return. Later writes are unaffected.
//
//	Forget   the cache still shows the changes; a power loss discards them
//	Evict    the cache shows the stable bytes at once
//
// ForgetNames does to a directory what Forget does to a file.
//
// After Forget, a restarted process still reads from the cache what the disk does not have.

// fate says whether an unsynced change is already bound to survive, or to be lost, at the next
// power loss.
type fate uint8

const (
	undecided fate = iota // stable after the next Sync; until then it survives at random
	lost                  // never stable
	kept                  // stable, but kept in the list because an earlier one is lost
)

// or returns a function that decides whether an unsynced change survives a power loss. If f is lost
// or kept, the function always gives that answer. If f is undecided, it is the given function.
func (f fate) or(draw func(i int) bool) func(i int) bool {
	switch f {
	case lost:
		return func(int) bool { return false }
	case kept:
		return func(int) bool { return true }
	}
	return draw
}

// syncRest fsyncs a file or directory on which an earlier fsync failed. The changes that the failed
// fsync dropped remain non-durable.
func (n *node) syncRest() {
	for i := range n.pending {
		if n.pending[i].fate == undecided {
			n.pending[i].fate = kept
		}
	}
	for i := range n.undo {
		if n.undo[i].fate == undecided {
			n.undo[i].fate = kept
		}
	}
}

// Forgetter is a vfs.File that can be made to lose its unsynced changes, as after a failed fsync.
type Forgetter interface {
	vfs.File
	// Forget makes the next power loss drop the unsynced changes. Evict drops them at once.
	Forget() error
	Evict() error
}

// Forget simulates a failed fsync that discards the file's unsynced changes. They stay readable,
// but never become durable, so the next power loss drops them. It implements Forgetter.
func (f *file) Forget() error {
	if err := f.check("forget"); err != nil {
		return err
	}
	f.doom()
	return nil
}

// doom makes sure that the file's unsynced changes never become durable.
func (f *file) doom() {
	f.d.announce(Call{Op: FailedSync, Path: f.path})
	for i := range f.n.undo {
		if f.n.undo[i].fate == undecided {
			f.n.undo[i].fate = lost
			f.n.lost = true
		}
	}
}

// ForgetData is like Forget for a file of a Disk, but spares the changes of its length. Journaling file
// systems keep those apart from the data, so a later Sync makes them durable.
func ForgetData(f vfs.File) {
	n := f.(*file).n
	for i := range n.undo {
		if u := &n.undo[i]; u.fate == undecided && !u.trunc {
			u.dataLost, n.lost = true, true
		}
	}
}

// Evict drops the file's unsynced changes at once, as if its dirty pages were evicted from the page
// cache after a failed fsync. It implements Forgetter.
func (f *file) Evict() error {
	if err := f.check("evict"); err != nil {
		return err
	}
	f.doom()
	if f.d.witness != nil {
		f.d.witness.Drops(f.d, Eviction)
	}
	if len(f.n.undo) > 0 {
		f.n.keepBytes(func(int) bool { return false })
	}
	return nil
}

// ForgetNames makes the next power loss drop a directory's unsynced changes, even if it is synced
// meanwhile. Renames between directories are exempt.
func (f *files) ForgetNames(path string) error {
	n := f.d.find(path)
	if f.dead() || n == nil || !n.dir {
		return f.d.fail(Call{Op: "forget", Path: path}, vfs.ErrNotExist)
	}
	f.d.announce(Call{Op: FailedSyncDir, Path: path})
	for i := range n.pending {
		if p := &n.pending[i]; p.fate == undecided && p.both == nil {
			p.fate, n.lost = lost, true
		}
	}
	return nil
}
