package overflow

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/engine/store/memstore"
	"purgelab/impl/storage/engine/store/storetest"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// rig is a wrapper with its database and its disk, and the log "a" that was committed through it.
type rig struct {
	*testing.T
	*Store
	db     *memstore.Store
	disk   *crashfs.Disk
	faults *faultfs.Set
	state  store.State
}

const batchBytes = 10

// newRig commits five batches to a database that has room for two.
func newRig(t *testing.T) *rig {
	r := &rig{T: t, db: &memstore.Store{Capacity: 2 * batchBytes}, disk: crashfs.New(), faults: faultfs.NewSet(), state: store.State{Version: 1}}
	r.reopen()
	require.NoError(t, r.Commit(t.Context(), "a", r.state, nil))
	for i := range 5 {
		require.NoError(t, r.add())
		require.Equal(t, i >= 2, r.Full())
	}
	return r
}

func (r *rig) reopen() {
	var err error
	r.Store, err = Open(Options{Store: r.db, FS: r.faults.Wrap(r.disk.FS()), Dir: "overflow"})
	require.NoError(r, err)
}

func (r *rig) add() error {
	next := r.state
	next.Version, next.End, next.Timestamp = next.Version+1, next.End+1, next.Timestamp+1
	err := r.Commit(r.Context(), "a", next, []store.Batch{{Base: r.state.End, End: next.End, Timestamp: next.Timestamp, Data: make([]byte, batchBytes)}})
	if err == nil {
		r.state = next
	}
	return err
}

// requireLog requires the state of the last commit, and the batches from an offset on.
func (r *rig) requireLog(from op.Offset) {
	r.Helper()
	state, err := r.Load(r.Context(), "a")
	require.NoError(r, err)
	require.Equal(r, r.state, state)
	for at := from; at < state.End; at++ {
		batches, err := r.Read(r.Context(), "a", at, state.End, 1)
		require.NoError(r, err)
		require.Len(r, batches, 1)
		require.Equal(r, at, batches[0].Base)
		found, _, err := r.Find(r.Context(), "a", from, op.Timestamp(at+1))
		require.NoError(r, err)
		require.Equal(r, batches[0], found)
	}
}

func (r *rig) drain() {
	_, err := r.Drain(r.Context())
	require.NoError(r, err)
}

func (r *rig) names() []string {
	names, err := r.disk.FS().List("overflow")
	require.NoError(r, err)
	return names
}

// draining moves commits to the database before each removal. A restart forgets the removal of batches
// that are in files, and Drop does not count them towards its limit.
type draining struct {
	*Store
	db *memstore.Store
}

func (s draining) drain() {
	defer func(capacity int) { s.db.Capacity = capacity }(s.db.Capacity)
	s.db.Capacity = 0
	if _, err := s.Drain(context.Background()); err != nil {
		panic(err)
	}
}

func (s draining) Remove(ctx context.Context, log string, after, upTo op.Offset, limit int) (op.Offset, error) {
	s.drain()
	return s.Store.Remove(ctx, log, after, upTo, limit)
}

func (s draining) Drop(ctx context.Context, log string, limit int) (bool, error) {
	s.drain()
	return s.Store.Drop(ctx, log, limit)
}

func TestContract(t *testing.T) {
	for _, capacity := range []int{0, 1, -1} {
		t.Run(fmt.Sprint("capacity ", capacity), func(t *testing.T) {
			db, disk := &memstore.Store{Capacity: capacity}, crashfs.New()
			storetest.Run(t, func(t *testing.T) store.Store {
				disk.ProcessCrash()
				s, err := Open(Options{Store: db, FS: disk.FS(), Dir: "overflow"})
				require.NoError(t, err)
				return draining{s, db}
			})
		})
	}
}

func TestRemovalMakesRoom(t *testing.T) {
	r := newRig(t)
	r.disk.PowerLossAs(nil)
	r.reopen()
	r.requireLog(0)
	r.drain()
	require.True(t, r.Full())

	// The third batch is deleted while it is in a file, so the last two fit.
	next, err := r.Remove(t.Context(), "a", 0, 3, 10)
	require.NoError(t, err)
	require.EqualValues(t, 3, next)
	r.drain()
	require.False(t, r.Full())
	require.Empty(t, r.names())
	r.requireLog(3)

	r.disk.PowerLossAs(nil) // restores the files
	r.reopen()
	r.requireLog(3)
	r.drain()
	require.False(t, r.Full())
	require.Empty(t, r.names())
}

func TestDropRemovesTheFiles(t *testing.T) {
	r := newRig(t)
	done, err := r.Drop(t.Context(), "a", 10)
	require.NoError(t, err)
	require.True(t, done)
	require.False(t, r.Full())
	require.Empty(t, r.names())
}

func TestLostReplyOfTheDatabase(t *testing.T) {
	r := newRig(t)
	r.db.Capacity, r.db.Inject = 0, func(method, _ string) memstore.Fault {
		if method == "Commit" {
			return memstore.ReplyLost
		}
		return memstore.None
	}
	for range 3 {
		_, err := r.Drain(t.Context())
		require.ErrorIs(t, err, memstore.ErrTimeout)
		r.requireLog(0)
	}
	r.drain()
	require.Empty(t, r.names())
	require.Len(t, r.db.Batches("a"), 5)
}

func TestAnotherWriterWins(t *testing.T) {
	r := newRig(t)
	other := store.State{Version: 4, Writer: 9, End: 2, Timestamp: 2}
	require.NoError(t, r.db.Commit(t.Context(), "a", other, nil))
	r.db.Capacity = 0
	require.ErrorIs(t, r.add(), store.ErrConflict)
	r.drain()
	require.False(t, r.Full())
	require.Len(t, r.names(), 3, "the files stay")
	r.state = other
	r.requireLog(0)
	require.NoError(t, r.add())
	require.Empty(t, r.names(), "until the log has moved on")
}

func TestCorruptFileEndsTheLog(t *testing.T) {
	r := newRig(t)
	f, err := r.disk.FS().Open("overflow/a.5")
	require.NoError(t, err)
	_, err = f.WriteAt("test", []byte("x"), 40)
	require.NoError(t, err)
	_, err = r.Read(t.Context(), "a", 3, 5, 1)
	require.ErrorIs(t, err, corrupt.ErrCorrupt)
	r.state = store.State{Version: 4, End: 3, Timestamp: 3}
	r.requireLog(0)
	r.reopen()
	r.requireLog(0)
}

func TestDrainReportsACorruptFile(t *testing.T) {
	r := newRig(t)
	require.NoError(t, r.disk.Rot("overflow/a.4", 40, 1))
	_, err := r.Drain(t.Context())
	require.True(t, Fatal(err), err)
	require.ErrorContains(t, err, "overflow/a.4")

	r.reopen()
	r.drain()
	r.state = store.State{Version: 3, End: 2, Timestamp: 2}
	r.requireLog(0)
}

func TestWrongReadLosesNoCommit(t *testing.T) {
	for name, read := range map[string]func(*rig){
		"open": (*rig).reopen,
		"read": func(r *rig) {
			_, err := r.Read(r.Context(), "a", 2, 5, 1)
			require.ErrorIs(r, err, corrupt.ErrCorrupt)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			rule := faultfs.New(faultfs.BitFlip)
			rule.Nth, rule.Arg = 1, 30
			r.faults.Add(rule)
			read(r)
			r.requireLog(0)
		})
	}
}

func TestFailedDirectorySyncIsFinal(t *testing.T) {
	r := newRig(t)
	rule := faultfs.New(faultfs.NamesForget)
	rule.Label, rule.Nth = "overflow.commit.dirsync", 1
	r.faults.Add(rule)
	require.ErrorIs(t, r.add(), vfs.ErrUnsure)
	require.ErrorIs(t, r.add(), vfs.ErrUnsure)
	_, err := r.Drain(t.Context())
	require.ErrorIs(t, err, vfs.ErrUnsure)
}

func TestFullDataDirectoryTakesNoBatches(t *testing.T) {
	r := newRig(t)
	r.o.Room = func() int64 { return 0 }
	require.ErrorIs(t, r.add(), store.ErrFull)
	r.state.Version, r.state.Start = r.state.Version+1, 1
	require.NoError(t, r.Commit(t.Context(), "a", r.state, nil))
	r.requireLog(0)
}

// A commit of a later release is not corrupt. Ignoring it would lose acknowledged messages.
func TestFileOfALaterReleaseIsRefused(t *testing.T) {
	r := newRig(t)
	names := r.names()
	require.NoError(t, record.Write(r.disk.FS(), "test", "overflow/"+names[0], record.Identity{}, []byte("\xd9\x50\x09\x00")))
	_, err := Open(Options{Store: r.db, FS: r.disk.FS(), Dir: "overflow"})
	require.ErrorIs(t, err, framed.ErrVersion)
	require.Equal(t, names, r.names())
}
