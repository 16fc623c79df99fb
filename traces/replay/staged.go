package replay

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/fxamacker/cbor/v2"

	"purgelab/impl/replica"
	"purgelab/impl/storage/journal"
	"purgelab/impl/storage/record"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
)

// This file reads staged and installed snapshots from a disk.

// dataDirOn returns the path of the replica's current data directory on fs. Each snapshot install
// switches to a new directory under p.dir, and stores that directory's name in the file "member".
func (p location) dataDirOn(fs vfs.FS) (string, error) {
	b, answer, err := record.Read(fs, p.dir+"/member", p.identity)
	if answer != record.Value {
		return p.dir, err
	}
	var member []any
	if err := cbor.Unmarshal(b, &member); err != nil {
		return "", fmt.Errorf("decode the member file: %w", err)
	}
	if dataDir, ok := member[1].(string); ok && dataDir != "." {
		return p.dir + "/" + dataDir, nil
	}
	return p.dir, nil
}

// A stage is a data directory into which a replica is receiving a snapshot.
type stage struct {
	location
	dataDir string // empty if there is none
	m       *transfer.Manifest
	flat    bool // in the layout of package engine/flat
	f       *directory
}

// messages reads the message batches of the snapshot being received.
func (s *stage) messages(fs vfs.FS) (*directory, error) {
	if s.flat {
		return readSegments(fs, segmentsIn(s.dataDir))
	}
	return s.readDirectory(fs, s.generationDir())
}

// generationDir returns the directory that holds the messages of the snapshot being received. It
// applies to the designs ordered and advance, which keep each generation N in a directory gen-N.
func (s *stage) generationDir() string {
	return s.dataDir + "/gen-" + strconv.Itoa(int(s.m.Point.Generation))
}

// staging finds the data directory that a snapshot transfer is filling.
func (d *driver) staging(fs vfs.FS, present string) (*stage, error) {
	names, err := fs.List(d.dir)
	if err != nil {
		return nil, err
	}
	s := &stage{location: d.location}
	number := func(dataDir string) int { // directories are numbered in order of creation, from 0
		n, _ := strconv.Atoi(strings.TrimPrefix(dataDir, d.dir+"/h"))
		return n
	}
	for _, name := range names {
		dataDir := d.dir + "/" + strings.TrimSuffix(name, "/")
		if number(dataDir) <= number(present) { // the current directory or an older one
			continue
		}
		m, err := transfer.Staged(fs, dataDir, d.identity)
		if err != nil || m == nil {
			return nil, err
		}
		s = &stage{location: d.location, dataDir: dataDir, m: m, flat: d.isFlat()}
		if s.f, err = s.messages(fs); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// whole reports whether the replica has written the metadata files of the snapshot that it is receiving.
// These are the checkpoint and, if the partition was ever purged, the file that records the last purge.
func (s *stage) whole(fs vfs.FS) bool {
	there := func(file string) bool {
		_, answer, _ := record.Read(fs, file, s.identity)
		return answer == record.Value
	}
	in, last := s.generationDir(), "/marker"
	if s.flat {
		in, last = s.dataDir, "/purge.gen"
	}
	return there(in+"/checkpoint") && (s.m.Point.Generation == 0 || there(s.dataDir+last))
}

// stageState is the TLA+ specification's state of a snapshot download. In the reset-record design, the
// field X identifies the snapshot. In the other designs, the field N does, by the snapshot's last op.
type stageState struct {
	N      int           `tla:",optional"`
	X      snapshotPoint `tla:",optional"`
	Got    int           // the chunks that have arrived
	Synced bool          // all of them are durable
	State  string        // whether its records are written: yes, no or, with a defect, unsynced
}

// stageView describes the progress of a snapshot download. One is built from the TLA+ specification
// and one from the replica's disk, and the two are compared.
type stageView struct {
	N     int
	X     snapshotPoint
	Got   int
	Safe  int // the chunks that survive the loss of all unsynced writes
	State string
}

// view returns the progress that the replica's snapshot download should show in specification state
// s. The argument is the number of chunks known to be durable. It is ignored if s says that all
// received chunks are fsynced.
func (s *stageState) view(kept int) stageView {
	if s.Synced {
		kept = s.Got
	}
	return stageView{s.N, s.X, s.Got, kept, s.State}
}

// readTransfers reads the replica's snapshot state from its disk, and stores it in *out for
// comparison with the specification. That state is the download in progress, the last installed
// snapshot, and the op after which the journal begins.
func (d *driver) readTransfers(out *localView) error {
	disk := d.crashImage()
	fs := disk.FS()
	dataDir, err := d.dataDirOn(fs)
	if err != nil {
		return err
	}
	if dataDir != d.dir {
		m, err := transfer.Staged(fs, dataDir, d.identity)
		if err != nil || m == nil {
			return fmt.Errorf("%s: no manifest: %w", dataDir, err)
		}
		out.Root = number(m.Point.Applied)
	}
	if out.First, err = d.firstOf(fs, dataDir); err != nil {
		return err
	}
	s, err := d.staging(fs, dataDir)
	if err != nil {
		return err
	}
	if out.Stage.State = "no"; s.dataDir == "" {
		return nil
	}
	if s.whole(fs) {
		out.Stage.State = "yes"
	}
	if p := s.m.Point; d.design == replica.ResetRecord {
		out.Stage.X = snapshotPoint{number(p.Applied), p.Generation, number(p.Boundary)}
	} else {
		out.Stage.N = number(p.Applied)
	}
	least := disk.Clone()
	least.PowerLossKeeping(crashfs.Change.Names)
	safe, err := s.messages(least.FS())
	if err != nil {
		return err
	}
	out.Stage.Got, out.Stage.Safe = len(s.f.Segs), len(safe.Segs)
	return nil
}

// firstOf returns the op after which the journal of a data directory begins.
func (p location) firstOf(fs vfs.FS, dataDir string) (int, error) {
	n, err := journal.Begins(fs, dataDir+"/journal", p.identity)
	return number(n), err
}

// stagedSurvivors returns a predicate that reports which unsynced writes of a partly downloaded
// snapshot survive a simulated power loss. It keeps the data that the specification still has after
// its PowerLoss action, a.
func (d *driver) stagedSurvivors(a *localAct) (func(crashfs.Change) bool, error) {
	all := func(crashfs.Change) bool { return true }
	is := a.after.common()
	if is.Stage == nil {
		return all, nil
	}
	fs := d.crashImage().FS()
	dataDir, err := d.dataDirOn(fs)
	if err != nil {
		return nil, err
	}
	if is.Root.There == "gone" { // only with a defect
		return func(c crashfs.Change) bool { return !strings.HasPrefix(c.Path, dataDir) || !c.Names() }, nil
	}
	s, err := d.staging(fs, dataDir)
	if err != nil || s.dataDir == "" {
		return all, err
	}
	keep := survivors{dataDir: s.dataDir}
	keep.leave(s.f, is.Stage.Got, len(s.f.Bms))
	return keep.change, nil
}
