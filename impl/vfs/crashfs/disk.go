// Package crashfs is an in-memory disk that can lose power. For both file data and directory
// entries, it tracks what the page cache shows separately from what is durable ("stable"). The
// same calls and random source always give the same disk.
//
// # Fault model
//
//   - ProcessCrash: the page cache survives, and unsynced changes stay unsynced.
//   - PowerLoss, file data: a random subset of the 512-byte sectors written since the last Sync
//     survives, in any order. A change of length survives independently, and a range that kept
//     its length but lost its data reads as zeros.
//   - PowerLoss, names: a random subset of the directory operations since the last SyncDir
//     survives, applied in their original order. A new file may vanish although its data was
//     synced, and an unlinked one may return. A rename is atomic, even between two directories.
//   - A full disk: see Capacity.
//
// After a power loss, everything that remains is stable. After either crash, every FS and File
// obtained before it returns vfs.ErrCrashed.
//
// # Representation
//
//	file       [ data: the extents that the cache shows           ]
//	           [ undo: one entry per write or truncate since Sync ]
//	directory  [ cur: sorted names  ][ stable: names at SyncDir   ]
//	           [ pending: operations on names since SyncDir       ]
//
// The undo list holds only overwritten bytes, so an append costs one small entry, Sync copies
// nothing, and a disk takes little more memory than was written to its files. A power loss undoes
// the list and then redoes the changes that survive.
//
// The model follows pebble's strict in-memory file system, but is deterministic.
package crashfs

import (
	"fmt"

	"purgelab/impl/vfs"
)

// Sector is the largest piece of a write that survives a power loss as a whole.
const Sector = 512

// Action is the decision of the hook given to Arm: whether and when a mutating disk call crashes
// the machine.
type Action uint8

const (
	// Continue lets the call go on.
	Continue Action = iota
	// CrashBefore stops the machine before the call has an effect.
	CrashBefore
	// CrashAfter stops the machine after the call has taken effect. The caller still gets
	// ErrCrashed.
	CrashAfter
)

// Disk is a simulated disk. Its contents persist across crashes of the programs that use it.
type Disk struct {
	root    *node
	nextID  uint64
	boot    uint64 // handles from earlier boots are invalid
	crashed bool   // no call succeeds until ProcessCrash or PowerLoss
	visit   uint64 // number of the last tree walk; see node.mark
	hook    func(vfs.Label, string) Action
	watch   func(vfs.Label)
	logging bool
	calls   []Call
	origin  any // see SetOrigin
	witness Witness

	capacity Capacity
	unlinked []*node // files that lost a name while they were open
}

// Call records one mutating disk call, whether it took effect or the crash hook stopped it.
type Call struct {
	Label  vfs.Label
	Op     string // create, rename, remove, mkdir, link, syncdir, write, sync, truncate
	Path   string
	To     string // target of a rename or link
	Offset int64  // position of a write, or the new size for a truncate
	Bytes  int    // length of a write
}

// String prints a call as golden files show it.
func (c Call) String() string {
	switch c.Op {
	case "rename", "link":
		return fmt.Sprintf("%s %s %s -> %s", c.Label, c.Op, c.Path, c.To)
	case "write":
		return fmt.Sprintf("%s write %s at %d bytes %d", c.Label, c.Path, c.Offset, c.Bytes)
	case "truncate":
		return fmt.Sprintf("%s truncate %s to %d", c.Label, c.Path, c.Offset)
	}
	return fmt.Sprintf("%s %s %s", c.Label, c.Op, c.Path)
}

// New makes an empty disk; its root directory is the path ".".
func New() *Disk {
	d := &Disk{}
	d.root = d.node(true)
	return d
}

func (d *Disk) node(dir bool) *node {
	d.nextID++
	return &node{id: d.nextID, dir: dir}
}

// Inode returns a number that identifies the file or directory at a path, also after a rename or a
// power loss. It returns false if there is none.
func (d *Disk) Inode(path string) (uint64, bool) {
	if n := d.find(path); n != nil {
		return n.id, true
	}
	return 0, false
}

// FS returns the file system for a process that starts now. It stops working at the next crash.
func (d *Disk) FS() vfs.FS { return &files{d: d, boot: d.boot} }

// Arm installs a hook that decides, for each mutating call from now on, whether the machine crashes
// there. nil removes the hook. The hook must not call the disk.
func (d *Disk) Arm(hook func(label vfs.Label, path string) Action) { d.hook = hook }

// Watch calls f before each mutating call from now on; nil stops that. f may Clone the
// disk, but must not change it.
func (d *Disk) Watch(f func(label vfs.Label)) { d.watch = f }

// Crashed tells whether a hook has stopped the machine.
func (d *Disk) Crashed() bool { return d.crashed }

// LogCalls starts or stops the log that Calls returns, and empties it.
func (d *Disk) LogCalls(on bool) { d.logging, d.calls = on, nil }

// Calls returns the mutating calls made since LogCalls(true).
func (d *Disk) Calls() []Call { return d.calls }

// ProcessCrash simulates the end of the process: its handles stop working, but the page cache
// survives.
func (d *Disk) ProcessCrash() {
	d.boot++
	d.crashed = false
	if d.witness != nil {
		d.witness.Drops(d, Exit)
	}
}

// before runs at the start of every mutating disk call, and asks the crash hook whether to crash
// there. If it returns no error, the caller must make its change and then return the result of
// calling after.
func (d *Disk) before(boot uint64, c Call) (after func() error, err error) {
	if d.crashed || boot != d.boot {
		return nil, d.fail(c, vfs.ErrCrashed)
	}
	if d.logging {
		d.calls = append(d.calls, c)
	}
	if d.watch != nil {
		d.watch(c.Label)
	}
	action := Continue
	if d.hook != nil {
		action = d.hook(c.Label, c.Path)
	}
	if action == CrashBefore {
		d.crashed = true
		return nil, d.fail(c, vfs.ErrCrashed)
	}
	d.announce(c)
	if action == CrashAfter {
		return func() error {
			d.crashed = true
			return d.fail(c, vfs.ErrCrashed)
		}, nil
	}
	return ok, nil
}

func ok() error { return nil }

func (d *Disk) fail(c Call, err error) error { return &callError{c.Op, c.Path, c.Label, err} }

// callError is the error of a failed disk call. It builds its message only when asked, because most
// failures are checks for a missing file whose message nobody reads.
type callError struct {
	op, path string
	label    vfs.Label
	err      error
}

func (e *callError) Error() string {
	return fmt.Sprintf("crashfs: %s %s (%s): %v", e.op, e.path, e.label, e.err)
}

func (e *callError) Unwrap() error { return e.err }
