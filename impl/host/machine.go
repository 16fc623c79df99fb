package host

import (
	"errors"
	"math/rand/v2"
	"strings"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// Machine is the part of a simulated computer that survives the crash of a replica, such as its
// disk.
type Machine struct {
	ID     int
	Disk   *crashfs.Disk
	Faults *faultfs.Set // injected I/O errors; nil if the disk never fails
	// Volume, if not nil, wraps the file system that FS returns.
	Volume interface{ Wrap(vfs.FS) vfs.FS }
	// Off is set by a power loss. The driver clears it when it boots the machine.
	Off bool

	powerLosses uint64
}

// NewMachine returns a machine with an empty disk. faults may be nil.
func NewMachine(id int, faults *faultfs.Set) Machine {
	return Machine{ID: id, Disk: crashfs.New(), Faults: faults}
}

// FS returns the disk as replicas see it, with injected faults. The result is valid
// until the next crash.
func (m *Machine) FS() vfs.FS {
	fs := m.Disk.FS()
	if m.Faults != nil {
		fs = m.Faults.Wrap(fs)
	}
	if m.Volume != nil {
		fs = m.Volume.Wrap(fs)
	}
	return fs
}

// Config returns the configuration for this machine's replica of partition p in incarnation i. It
// is c with the identity, file system, data directory, boot ID and default timeouts filled in.
func (m *Machine) Config(p op.Partition, i op.Incarnation, c replica.Config) replica.Config {
	c.ID, c.Cluster, c.Partition, c.Incarnation = m.ID, ClusterID, p, i
	c.FS, c.Dir, c.BootID = m.FS(), Dir(p, i), 1+m.powerLosses
	SetTimeouts(&c)
	return c
}

// direct returns a replica configuration for this machine that bypasses injected disk faults.
func (m *Machine) direct(p op.Partition, i op.Incarnation) replica.Config {
	c := m.Config(p, i, replica.Config{})
	c.FS = m.Disk.FS()
	return c
}

// Format creates the data directory of a new replica, bypassing injected faults. Call
// it once per incarnation: a replica that later finds its directory unformatted
// concludes that the disk was replaced.
func (m *Machine) Format(label vfs.Label, p op.Partition, i op.Incarnation) error {
	c := m.direct(p, i)
	if err := MakeDir(c.FS, label, c.Dir); err != nil {
		return err
	}
	return replica.Format(c)
}

// PurgedTo reads the generation of the last purge from the disk of a stopped replica of the
// reset-record design.
func (m *Machine) PurgedTo(p op.Partition, i op.Incarnation) (op.Generation, error) {
	c := m.direct(p, i)
	return replica.PurgedTo(&c)
}

// Failure describes how a simulated machine crashes: by a process crash, or by a power loss with a
// choice of which unsynced disk changes survive.
type Failure struct{ losePower func(*crashfs.Disk) }

// ProcessCrash returns a Failure that keeps the page cache, so every completed write survives.
func ProcessCrash() Failure { return Failure{} }

// PowerLoss returns a Failure that simulates a power loss. Its argument selects the unsynced disk
// changes that survive. If it is nil, all of them are lost.
func PowerLoss(kept crashfs.Image) Failure {
	return Failure{func(d *crashfs.Disk) { d.PowerLossAs(kept) }}
}

// RandomPowerLoss returns a power loss that keeps a random subset of the unsynced disk changes.
func RandomPowerLoss(r *rand.Rand) Failure {
	return Failure{func(d *crashfs.Disk) { d.PowerLoss(r) }}
}

// SelectivePowerLoss returns a power loss that keeps only the unsynced disk changes for which keep
// returns true.
func SelectivePowerLoss(keep func(crashfs.Change) bool) Failure {
	return Failure{func(d *crashfs.Disk) { d.PowerLossKeeping(keep) }}
}

// Crash simulates the failure f, a process crash or a power loss, on the machine's disk, and
// invalidates all open files. It returns the name of the matching TLA+ action, for the trace. The
// caller must discard the machine's replicas.
func (m *Machine) Crash(f Failure) observe.Action {
	if f.losePower == nil {
		m.Disk.ProcessCrash()
		return observe.ProcessCrash
	}
	f.losePower(m.Disk)
	m.powerLosses++
	m.Off = true
	return observe.PowerLoss
}

// Trigger selects the disk call at which a machine crashes.
type Trigger struct {
	Label string // prefix of the call's label; empty matches every call
	Nth   int    // 1 is the next matching call
	After bool   // crash after the call takes effect, not before
	Fired func() // optional
}

// Arm schedules a simulated crash at the call to disk d that t selects, and cancels any crash
// scheduled earlier. From that call on, every disk call returns vfs.ErrCrashed, until the test
// harness calls Machine.Crash.
func (t Trigger) Arm(d *crashfs.Disk) {
	d.Arm(func(label vfs.Label, _ string) crashfs.Action {
		if !strings.HasPrefix(string(label), t.Label) {
			return crashfs.Continue
		}
		t.Nth--
		if t.Nth != 0 {
			return crashfs.Continue
		}
		if t.Fired != nil {
			t.Fired()
		}
		if t.After {
			return crashfs.CrashAfter
		}
		return crashfs.CrashBefore
	})
}

// MakeDir durably creates a top-level directory if it does not exist.
func MakeDir(fs vfs.FS, label vfs.Label, dir string) error {
	if _, err := fs.List(dir); !errors.Is(err, vfs.ErrNotExist) {
		return err
	}
	if err := fs.Mkdir(label, dir); err != nil {
		return err
	}
	return fs.SyncDir(label+".dirsync", ".")
}

// RemoveAll removes a directory tree if it exists. It does not fsync.
func RemoveAll(fs vfs.FS, label vfs.Label, dir string) error {
	names, err := fs.List(dir)
	if errors.Is(err, vfs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		if sub, ok := strings.CutSuffix(name, "/"); ok {
			err = RemoveAll(fs, label, dir+"/"+sub)
		} else {
			err = fs.Remove(label, dir+"/"+name)
		}
		if err != nil {
			return err
		}
	}
	return fs.Remove(label, dir)
}
