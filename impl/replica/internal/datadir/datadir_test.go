package datadir

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/evidence"
	"purgelab/impl/internal/memberid"
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/tagged"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/journal"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// dirOn returns the directory of replica 2 in an incarnation, without reading the disk.
func dirOn(fs vfs.FS, i op.Incarnation) *Dir {
	return &Dir{Options: Options{
		FS: fs, Path: fmt.Sprint("i", i), Identity: record.Identity{Cluster: 7, Replica: 2, Incarnation: i},
		JournalBytes: 128, OpenEngine: tagged.Factory{}.Open, Rand: rand.New(rand.NewPCG(1, 1)),
	}}
}

func mkdir(t *testing.T, d *Dir, name string) {
	t.Helper()
	require.NoError(t, errors.Join(d.FS.Mkdir("test", d.path(name)), d.FS.SyncDir("test", d.Path), d.FS.SyncDir("test", ".")))
}

func format(t *testing.T, disk *crashfs.Disk, i op.Incarnation) *Dir {
	t.Helper()
	d := dirOn(disk.FS(), i)
	mkdir(t, d, Root)
	require.NoError(t, d.Format())
	return d
}

// writeLog appends committed ops of term 2 to a journal, up to op last.
func writeLog(t *testing.T, d *Dir, path string, last op.Number) evidence.Log {
	t.Helper()
	jr, err := d.openJournal(path)
	require.NoError(t, err)
	for n := jr.Last() + 1; n <= last; n++ {
		require.NoError(t, jr.Append(&raftlog.State{Term: 2, Commit: n}, []raftlog.Entry{{Op: n, Term: 2, Data: make([]byte, 100)}}))
		require.NoError(t, jr.Sync())
	}
	defer jr.Close()
	return LogOf(jr)
}

// compact checkpoints one message per op up to op n, and drops those ops from the active journal.
func compact(t *testing.T, d *Dir, n op.Number) {
	t.Helper()
	o := d.EngineOptions(d.Member.DataDir)
	o.HighestOp = func() op.Number { return n }
	e, _, err := d.OpenEngine(o)
	require.NoError(t, err)
	defer e.Close()
	for i := e.Facts().Applied + 1; i <= n; i++ {
		require.NoError(t, e.Apply(i, engine.Effect{Kind: engine.Append, Payloads: []op.Payload{"message"}, Timestamp: op.Timestamp(i)}))
	}
	for task, done := e.Checkpoint(nil), false; !done; {
		done, _, err = task.Step()
		require.NoError(t, err)
	}
	jr, err := d.openJournal(d.JournalPath())
	require.NoError(t, err)
	defer jr.Close()
	dropped, err := jr.Compact(n)
	require.NoError(t, err)
	require.True(t, dropped)
}

func list(t *testing.T, d *Dir) []string {
	t.Helper()
	names, err := d.FS.List(d.Path)
	require.NoError(t, err)
	return names
}

func TestErrorClasses(t *testing.T) {
	for _, x := range []struct {
		err           error
		retryable, io bool
	}{
		{vfs.ErrFailed, true, true},
		{vfs.ErrNoSpace, true, true},
		{engine.ErrUnavailable, true, true},
		{errors.Join(vfs.ErrFailed, vfs.ErrUnsure), false, true},
		{errors.Join(vfs.ErrFailed, journal.ErrFailed), false, true},
		{vfs.ErrCrashed, false, true},
		{framed.ErrVersion, false, true},
		{engine.ErrFenced, false, true},
		{&record.ForeignError{}, false, true},
		{errors.Join(vfs.ErrFailed, corrupt.ErrCorrupt), false, false},
		{vfs.ErrNotExist, false, false},
		{nil, false, false},
	} {
		require.Equal(t, x.retryable, Retryable(x.err), x.err)
		require.Equal(t, x.io, IOError(x.err) != nil, x.err)
	}
}

func TestLoad(t *testing.T) {
	d := format(t, crashfs.New(), 1)
	writeLog(t, d, d.JournalPath(), 3)
	require.NoError(t, d.Renounce(d.Rand, evidence.Log{}, Root))
	want := d.Member
	require.Equal(t, 2, memberid.Machine(want.ID))
	require.NoError(t, errors.Join(d.Format(), d.Load()))
	require.Equal(t, want, d.Member, "Format keeps the member")

	require.NoError(t, record.Write(d.FS, "test", d.memberFile(), d.Identity, []byte("no member")))
	require.Error(t, d.Load())

	require.NoError(t, d.FS.Remove("test", d.memberFile()))
	require.ErrorAs(t, d.Load(), new(*LostError))
	d.Identity.Replica++
	require.ErrorAs(t, d.Load(), new(*record.ForeignError), "the journal shows whose disk it is")
}

func TestLoneReplicaTrustsARecordOfVersion1(t *testing.T) {
	d := format(t, crashfs.New(), 1)
	d.Alone = true
	log := writeLog(t, d, d.JournalPath(), 3)
	require.NoError(t, errors.Join(d.Renounce(d.Rand, log, Root), d.writeRecord("test", d.memberFile(), d.Member.record()), d.Load()))
	found, err := d.Survey(nil)
	require.NoError(t, err)
	require.Equal(t, report{Evidence: log.Evidence(evidence.Readable)}, reportOf(found))
}

func TestRenounceKeepsTheMostUpToDateLog(t *testing.T) {
	d := format(t, crashfs.New(), 1)
	require.NoError(t, d.Renounce(d.Rand, writeLog(t, d, d.JournalPath(), 4), Root))
	require.NoError(t, d.Renounce(d.Rand, writeLog(t, d, d.JournalPath(), 3), d.Member.DataDir))
	require.Equal(t, Root, d.Member.Kept)

	third := d.Member.DataDir
	require.NoError(t, d.Renounce(d.Rand, writeLog(t, d, d.JournalPath(), 5), third))
	require.Equal(t, third, d.Member.Kept)

	require.NoError(t, errors.Join(d.Seal(), d.CompleteBase(nil), d.MarkJoined()))
	require.ElementsMatch(t, []string{"base", "member", "sealed", d.Member.DataDir + "/"}, list(t, d))
}

func TestRemoveUnusedSparesWhatIsInUse(t *testing.T) {
	d := format(t, crashfs.New(), 1)
	require.NoError(t, d.Renounce(d.Rand, writeLog(t, d, d.JournalPath(), 3), Root))
	for _, want := range []string{"h1", "h2", "h3"} {
		require.NoError(t, d.BeginStaging(false))
		require.Equal(t, want, d.Staging)
		mkdir(t, d, d.Staging)
		require.NoError(t, d.BeginStagedJournal(9, 2, raftlog.State{Term: 2}))
		if want != "h3" {
			next, err := d.SwitchToStaged()
			require.NoError(t, err)
			d = &next
		}
	}
	for done := false; !done; {
		var err error
		done, err = d.RemoveUnused()
		require.NoError(t, err)
	}
	require.ElementsMatch(t, []string{"member", "journal/", "h2/", "h3/"}, list(t, d))
}

func TestUncleanShutdown(t *testing.T) {
	d := format(t, crashfs.New(), 1)
	require.ErrorAs(t, d.RecordBoot(1, true), new(*UncleanError), "a used journal needs a boot record")
	require.NoError(t, d.RecordBoot(1, false))
	require.NoError(t, d.RecordBoot(1, true), "a process crash loses nothing")
	require.Equal(t, &UncleanError{Boot: 2, Was: 1}, d.CheckShutdown(2))
	require.Equal(t, &UncleanError{Boot: 2, Was: 1}, d.RecordBoot(2, true))

	require.NoError(t, errors.Join(d.RecordShutdown(1), d.RecordBoot(0, true)))
	require.ErrorAs(t, d.RecordBoot(0, true), new(*UncleanError), "an unknown boot ID matches none")
}

func TestCorruptSealCountsAsSet(t *testing.T) {
	disk := crashfs.New()
	d := format(t, disk, 1)
	require.NoError(t, errors.Join(d.Seal(), disk.Rot("i1/sealed", 5, 1)))
	sealed, err := d.Sealed()
	require.NoError(t, err)
	require.True(t, sealed)
}

func foundLog(term uint64, last op.Number) evidence.Log {
	return evidence.Log{Term: term, Last: last, Facts: evidence.Facts{Found: true}}
}

// report is what a replica tells the metadata plane of its Holdings.
type report struct {
	Evidence evidence.Evidence
	Copied   bool
	Of       op.Incarnation
}

func reportOf(h Holdings) report {
	return report{h.Log.Evidence(evidence.Readable), h.Log.Worth() == evidence.Readable, h.Of}
}
