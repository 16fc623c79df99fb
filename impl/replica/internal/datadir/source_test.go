package datadir

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/evidence"
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/journal"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// layout describes the directory of a second incarnation, in op numbers. Op n has term n, and holds n as text.
type layout struct {
	baseLast, last op.Number
	// The base log starts after op baseFrom, and the journal after op journalFrom.
	baseFrom, journalFrom op.Number
	checkpoint, commit    op.Number
}

// layouts returns all small directories, including those whose checkpoint does not match their logs.
func layouts() (all []layout) {
	for _, baseLast := range []op.Number{1, 2, 4} {
		last := baseLast + 3
		for baseFrom := journal.Bootstrap; baseFrom <= baseLast; baseFrom++ {
			for journalFrom := baseLast; journalFrom < last; journalFrom++ {
				for checkpoint := journal.Bootstrap; checkpoint <= last+1; checkpoint++ {
					all = append(all, layout{baseLast, last, baseFrom, journalFrom, checkpoint, max(journalFrom, baseLast+checkpoint%5)})
				}
			}
		}
	}
	return all
}

// first returns the op from which the two logs have no gap.
func (l layout) first() op.Number {
	if l.journalFrom > l.baseLast {
		return l.journalFrom + 1
	}
	return l.baseFrom + 1
}

func (l layout) spans() []Span { return []Span{{Incarnation: 1, Last: l.baseLast, Agreed: 1}} }

func (l layout) log() evidence.Log {
	return foundLog(uint64(l.last), l.last-l.baseLast+1)
}

func (l layout) write(t *testing.T) *crashfs.Disk {
	disk := crashfs.New()
	d := format(t, disk, 2)
	writeOps := func(path string, after, last, commit, shift op.Number) {
		if index := after - shift; index > journal.Bootstrap {
			require.NoError(t, journal.Begin(d.FS, path, d.Identity, index, uint64(after), raftlog.State{Term: uint64(after), Commit: index}))
		}
		jr, err := d.openJournal(path)
		require.NoError(t, err)
		for n := after + 1; n <= last; n++ {
			require.NoError(t, jr.Append(nil, []raftlog.Entry{{Op: n - shift, Term: uint64(n), Data: fmt.Append(nil, n)}}))
		}
		require.NoError(t, errors.Join(jr.Append(&raftlog.State{Term: uint64(last), Commit: commit - shift}, nil), jr.Sync(), jr.Close()))
	}
	writeOps(d.baseLogPath(), l.baseFrom, l.baseLast, l.baseLast, 0)
	writeOps(d.JournalPath(), l.journalFrom, l.last, l.commit, l.baseLast-1)
	require.NoError(t, d.CompleteBase(l.spans()))

	e, _, err := d.OpenEngine(d.EngineOptions(Root))
	require.NoError(t, err)
	defer e.Close()
	for n := journal.Bootstrap + 1; n <= l.checkpoint; n++ {
		require.NoError(t, e.Apply(n, engine.Effect{}))
	}
	for task, done := e.Checkpoint(nil), false; !done; {
		done, _, err = task.Step()
		require.NoError(t, err)
	}
	return disk
}

// A later incarnation must present its base and its journal as one log, in op numbers.
func TestSourceOfALaterIncarnation(t *testing.T) {
	for _, l := range layouts() {
		d := dirOn(l.write(t).FS(), 2)
		found, err := d.inspect(Root)
		require.NoError(t, err)
		require.Equal(t, l.checkpoint >= l.first()-1, found.Found, "%+v", l)
		if !found.Found {
			continue
		}
		whole, err := d.isWhole(Root, found)
		require.NoError(t, err)
		require.Equal(t, l.commit <= l.last && l.checkpoint <= l.last, whole, "%+v", l)
		if l.checkpoint > l.last {
			continue
		}

		s, err := d.OpenSource(l.log().Evidence(evidence.Readable))
		require.NoError(t, err, "%+v", l)
		own := Span{Incarnation: 2, Last: l.last, Agreed: min(l.commit, l.last)}
		require.Equal(t, l.first() > journal.Bootstrap+1, s.Snapshot != nil, "%+v", l)
		if s.Snapshot != nil {
			own.Agreed = max(own.Agreed, l.checkpoint)
			term := uint64(1) // of the placeholder that stands for the whole base
			if l.checkpoint > l.baseLast {
				term = uint64(l.checkpoint)
			}
			require.Equal(t, []any{l.checkpoint, term}, []any{s.Snapshot.Point().Applied, s.Term}, "%+v", l)
		}
		require.Equal(t, append(l.spans(), own), s.Spans, "%+v", l)
		require.Equal(t, l.first(), s.first(), "%+v", l)
		for from := l.first(); from <= l.last; from++ {
			entries, err := s.Entries(from, 1<<10)
			require.NoError(t, err, "%+v", l)
			require.NotEmpty(t, entries)
			for i, e := range entries {
				n := from + op.Number(i)
				require.Equal(t, []any{n, fmt.Sprint(n)}, []any{e.Op, string(e.Data)}, "%+v", l)
			}
		}
		require.NoError(t, s.Close())
	}
}

// A kept directory supplies its checkpoint only if that covers every op that its logs lack.
func TestKeptSnapshotOfALaterIncarnation(t *testing.T) {
	for checkpoint, usable := range map[op.Number]bool{4: false, 5: true, 6: true} {
		l := layout{baseLast: 4, last: 7, baseFrom: 4, journalFrom: 5, checkpoint: checkpoint, commit: 7}
		d := dirOn(l.write(t).FS(), 2)
		d.Member.Kept = Root
		s, err := d.OpenKept(l.spans())
		require.NoError(t, err)
		require.Equal(t, usable, s != nil)
		if usable {
			require.Equal(t, []any{checkpoint, uint64(checkpoint)}, []any{s.Snapshot.Point().Applied, s.Term})
		}
	}
}

// On a real file system, the empty name of an absent kept directory would open Root.
func TestAbsentKeptDirectoryIsNotRead(t *testing.T) {
	faults := faultfs.NewSet(faultfs.Rule{Action: faultfs.FailBefore, Path: "i1//journal", Nth: 1})
	d := dirOn(faults.Wrap(diskIn(t, "intact").FS()), 1)
	s, err := d.OpenKept(nil)
	require.NoError(t, err)
	require.Nil(t, s)
	_, err = d.OpenSource(evidence.Evidence{Intact: true, Term: 9})
	require.ErrorContains(t, err, "has no log")
}

// A log that was never compacted needs no checkpoint, so a corrupt one does not make it unusable.
func TestCompleteLogNeedsNoCheckpoint(t *testing.T) {
	for baseFrom, intact := range map[op.Number]bool{1: true, 2: false} {
		disk := layout{baseLast: 4, last: 7, baseFrom: baseFrom, journalFrom: 4, checkpoint: 5, commit: 7}.write(t)
		require.NoError(t, disk.Rot("i2/gen-0/checkpoint", 40, 1))
		found, err := dirOn(disk.FS(), 2).inspect(Root)
		require.NoError(t, err)
		require.Equal(t, intact, found.Found)
	}
}

// A base log in the directory of a first incarnation would make it look as if it had never started.
func TestSourceOfAFirstIncarnationCreatesNoBase(t *testing.T) {
	d := dirOn(diskIn(t, "intact").FS(), 1)
	_, err := describe(d.OpenSource(log5.Evidence(evidence.Readable)))
	require.NoError(t, err)
	require.NotContains(t, list(t, d), "base-log/")
}

// A journal whose saved term is below that of its last entry has lost a write.
func TestJournalWithAStaleTermIsNotWhole(t *testing.T) {
	d := dirOn(diskIn(t, "intact").FS(), 1)
	whole, err := d.isWhole(Root, foundLog(log5.Term+1, log5.Last))
	require.NoError(t, err)
	require.False(t, whole)
}

// A read error must never pass for a log that is missing, shorter or intact.
func TestReadErrorsInALaterIncarnation(t *testing.T) {
	for _, l := range []layout{
		{baseLast: 4, last: 7, baseFrom: 2, journalFrom: 4, checkpoint: 5, commit: 7},
		{baseLast: 4, last: 7, baseFrom: 3, journalFrom: 4, checkpoint: 2, commit: 7}, // the checkpoint is too old
	} {
		disk := l.write(t)
		for name, query := range map[string]func(*Dir) (any, error){
			"inspect":    func(d *Dir) (any, error) { return d.inspect(Root) },
			"isWhole":    func(d *Dir) (any, error) { return d.isWhole(Root, l.log()) },
			"OpenSource": func(d *Dir) (any, error) { return describe(d.OpenSource(l.log().Evidence(evidence.Readable))) },
			"OpenKept":   func(d *Dir) (any, error) { d.Member.Kept = Root; return describe(d.OpenKept(l.spans())) },
		} {
			want := fmt.Sprint(query(dirOn(disk.Clone().FS(), 2)))
			for rule := faultfs.New(faultfs.FailBefore); ; rule.Nth++ {
				faults := faultfs.NewSet(rule)
				got, err := query(dirOn(faults.Wrap(disk.Clone().FS()), 2))
				if faults.Hits() == 0 {
					break
				} else if IOError(err) == nil {
					require.Equal(t, want, fmt.Sprint(got, err), "%s, %v", name, rule)
				}
			}
		}
	}
}

// failingClose is a file system whose files report an error when they are closed.
type failingClose struct{ vfs.FS }

type failingCloseFile struct{ vfs.File }

func (fs failingClose) Open(path string) (vfs.File, error) {
	f, err := fs.FS.Open(path)
	if err == nil && strings.HasSuffix(path, ".log") && strings.Contains(path, "/journal/") {
		f = failingCloseFile{f}
	}
	return f, err
}

func (f failingCloseFile) Close() error { return errors.Join(f.File.Close(), vfs.ErrFailed) }

func TestFailedCloseIsNoFinding(t *testing.T) {
	disk := crashfs.New()
	d := format(t, disk, 1)
	log := writeLog(t, d, d.JournalPath(), 2)
	_, err := dirOn(failingClose{disk.FS()}, 1).isWhole(Root, log)
	require.ErrorIs(t, err, vfs.ErrFailed)
}

// CheckBase must not remove an intact base because of a read error, nor overlook a corrupt record.
func TestCheckBaseAfterAFailedRead(t *testing.T) {
	before := layout{baseLast: 4, last: 7, baseFrom: 1, journalFrom: 4, checkpoint: 1, commit: 7}.write(t)
	for rule, done := faultfs.New(faultfs.FailBefore), false; !done; rule.Nth++ {
		faults := faultfs.NewSet(rule)
		d := dirOn(faults.Wrap(before.Clone().FS()), 2)
		sufficient, err := d.CheckBase()
		require.Equal(t, err == nil, sufficient, rule)
		done = faults.Hits() == 0
		faults.Clear()
		require.Contains(t, list(t, d), "base", rule)
	}

	d := dirOn(before.FS(), 2)
	require.NoError(t, record.Write(d.FS, "test", d.baseFile(), d.Identity, []byte{0xff}))
	sufficient, err := d.CheckBase()
	require.NoError(t, err)
	require.False(t, sufficient)

	before.LogCalls(true)
	_, err = d.CheckBase()
	require.NoError(t, err)
	require.False(t, slices.ContainsFunc(before.Calls(), func(c crashfs.Call) bool { return c.Op == "syncdir" }), "nothing is left to remove")
}
