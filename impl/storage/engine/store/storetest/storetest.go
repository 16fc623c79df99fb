// Package storetest holds the tests that every implementation of store.Store must pass. They make
// only one call at a time, so each implementation needs its own tests for concurrent calls.
package storetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/engine/store"
	"purgelab/model/op"
)

// Run tests a store that is empty at first. Each call of open returns a new handle on that
// same store. The tests no longer use the earlier handles, so open may close them.
func Run(t *testing.T, open func(*testing.T) store.Store) {
	for _, c := range []struct {
		name string
		test func(*log)
	}{
		{"missing", missing}, {"conflict", conflict}, {"read", read}, {"find", find}, {"remove", remove},
		{"extremes", extremes}, {"drop", drop}, {"cancel", cancel}, {"random", random},
	} {
		t.Run(c.name, func(t *testing.T) { c.test(&log{t: t, open: open, s: open(t), name: c.name}) })
	}
}

// log is a log under test, with everything that was committed to it.
type log struct {
	t       *testing.T
	open    func(*testing.T) store.Store
	s       store.Store
	name    string
	state   store.State
	batches []store.Batch
}

func (l *log) reopen() { l.s = l.open(l.t) }

// create creates the log in the store by committing its first version.
func (l *log) create(start op.Offset) {
	l.commit(store.State{Version: 1, Writer: 7, Applied: 1, Start: start, End: start}, nil)
}

func (l *log) commit(next store.State, batches []store.Batch) {
	require.NoError(l.t, l.s.Commit(l.t.Context(), l.name, next, batches))
	l.state, l.batches = next, append(l.batches, batches...)
}

// next prepares the log's next commit, with one batch for each of the record counts. Each batch's
// timestamp is 10 above the previous one, except that a batch of 1 record repeats it.
func (l *log) next(writer int64, counts ...int) (next store.State, batches []store.Batch) {
	next = l.state
	next.Version, next.Writer = next.Version+1, writer
	for _, n := range counts {
		next.Applied++
		if n > 1 {
			next.Timestamp += 10
		}
		data := fmt.Appendf(nil, "\x00\xff'%s %d %d", l.name, writer, next.End)
		batches = append(batches, store.Batch{Base: next.End, End: next.End + op.Offset(n), Timestamp: next.Timestamp, Data: data})
		next.End += op.Offset(n)
	}
	return next, batches
}

func (l *log) append(counts ...int) { l.commit(l.next(l.state.Writer, counts...)) }

// stored returns the log's batches for the offsets [from, to), calling Read as often as necessary.
func (l *log) stored(from, to op.Offset, maxBytes int) (all []store.Batch) {
	for from < to {
		page, err := l.s.Read(l.t.Context(), l.name, from, to, maxBytes)
		require.NoError(l.t, err)
		if len(page) == 0 {
			break
		}
		require.Greater(l.t, page[0].End, from)
		all, from = append(all, page...), page[len(page)-1].End
	}
	return all
}

func (l *log) checkState() {
	state, err := l.s.Load(l.t.Context(), l.name)
	require.NoError(l.t, err)
	require.Equal(l.t, l.state, state)
}

func (l *log) checkRead(from, to op.Offset, maxBytes int) {
	var want []store.Batch
	for _, b := range l.batches {
		if b.End > from && b.Base < to {
			want = append(want, b)
		}
	}
	require.Equal(l.t, want, l.stored(from, to, maxBytes), "offsets %d to %d", from, to)
}

func (l *log) checkFind(from op.Offset, ts op.Timestamp) {
	got, found, err := l.s.Find(l.t.Context(), l.name, from, ts)
	require.NoError(l.t, err)
	i := slices.IndexFunc(l.batches, func(b store.Batch) bool { return b.End > from && b.Timestamp >= ts })
	require.Equal(l.t, i >= 0, found, "from offset %d, timestamp %d", from, ts)
	if found {
		require.Equal(l.t, l.batches[i], got, "from offset %d, timestamp %d", from, ts)
	}
}

func (l *log) checkAll() {
	l.checkState()
	l.checkRead(0, math.MaxInt64, 1<<20)
}

// remove calls Remove until it is done, and returns the number of calls.
func (l *log) remove(after, upTo op.Offset, limit int) (calls int) {
	for ; after < upTo; calls++ {
		next, err := l.s.Remove(l.t.Context(), l.name, after, upTo, limit)
		require.NoError(l.t, err)
		require.Greater(l.t, next, after)
		require.LessOrEqual(l.t, next, upTo)
		after = next
	}
	return calls
}

func (l *log) logs(prefix string) []string {
	names, err := l.s.Logs(l.t.Context(), prefix)
	require.NoError(l.t, err)
	return names
}

func missing(l *log) {
	l.checkAll()
	l.checkFind(0, 0)
	l.remove(0, 10, 5)
	done, err := l.s.Drop(l.t.Context(), l.name, 5)
	require.NoError(l.t, err)
	require.True(l.t, done)
	require.Empty(l.t, l.logs(l.name))
	require.ErrorIs(l.t, l.s.Commit(l.t.Context(), l.name, store.State{Version: 2}, nil), store.ErrConflict)
	l.checkState()
}

// conflict checks that once a new writer has taken over a log, the old writer's commits change
// nothing, both before and after the new writer has written the same offsets.
func conflict(l *log) {
	ctx := l.t.Context()
	l.create(0)
	require.ErrorIs(l.t, l.s.Commit(ctx, l.name, store.State{Version: 1, Writer: 8}, nil), store.ErrConflict)
	l.append(2)
	fenced, lost := l.next(7, 2, 3)
	l.reopen()
	l.commit(l.next(8))
	require.ErrorIs(l.t, l.s.Commit(ctx, l.name, fenced, lost), store.ErrConflict)
	l.checkAll()
	l.checkFind(2, 0)
	for _, counts := range [][]int{{2, 3}, {4}} {
		next, batches := l.next(8, counts...)
		l.commit(next, batches)
		require.ErrorIs(l.t, l.s.Commit(ctx, l.name, next, batches), store.ErrConflict, "a repeated commit")
		require.ErrorIs(l.t, l.s.Commit(ctx, l.name, fenced, lost), store.ErrConflict)
		l.checkAll()
	}
	l.reopen()
	l.checkAll()
	l.checkFind(2, 0)
}

func read(l *log) {
	l.create(8) // the offsets pass 9 and 15, which shows a key order that is not numeric
	l.append(1, 3)
	l.append()
	l.append(2, 2, 1)
	l.reopen()
	l.checkAll()
	for from := op.Offset(7); from <= l.state.End; from++ {
		l.checkRead(from, from+1, 1<<20)
		l.checkRead(from, l.state.End+1, 1)
	}
}

func find(l *log) {
	l.create(0)
	l.append(2, 1)
	l.append(1, 3)
	l.append(2)
	for _, from := range []op.Offset{0, 1, 2, 3, 5, 8, 9} {
		for _, ts := range []op.Timestamp{-1, 10, 11, 30, 31} {
			l.checkFind(from, ts)
		}
	}
}

func remove(l *log) {
	l.create(0)
	for range 8 {
		l.append(3)
	}
	require.GreaterOrEqual(l.t, l.remove(0, 13, 2), 2, "calls to remove 4 batches, 2 at a time")
	l.batches = l.batches[4:] // [12,15) straddles the cutoff
	l.checkAll()
	l.remove(15, 21, 100)
	l.batches = slices.Delete(l.batches, 1, 3)
	l.reopen()
	l.checkAll()
	l.remove(0, l.state.End, 100)
	l.batches = nil
	l.checkAll() // the watermarks outlive the records
	l.checkFind(0, 0)
	l.append(2)
	l.checkAll()
}

func extremes(l *log) {
	l.commit(store.State{Version: 1, Writer: math.MaxInt64, Applied: 1 << 62, Start: 1 << 62, End: 1 << 62, Timestamp: 1 << 61}, nil)
	next, batches := l.next(l.state.Writer, 1<<20, 2)
	batches[0].Data = bytes.Repeat([]byte{0, 1, 0xfe}, 1<<20)
	batches[1].Data = []byte("2024-01-02 03:04:05")
	l.commit(next, batches)
	l.append(slices.Repeat([]int{1}, 4096)...) // the most that the engine commits at once
	l.reopen()
	l.checkState()
	same := func(a, b store.Batch) bool {
		return a.Base == b.Base && a.End == b.End && a.Timestamp == b.Timestamp && bytes.Equal(a.Data, b.Data)
	}
	require.True(l.t, slices.EqualFunc(l.batches, l.stored(0, math.MaxInt64, 1<<20), same))
}

func drop(l *log) {
	var all []*log
	for _, name := range []string{"drop-1", "drop-1-0", "drop-10", "drop-2"} {
		x := &log{t: l.t, s: l.s, name: name}
		x.create(0)
		all = append(all, x)
	}
	for range 5 {
		all[0].append(2)
	}
	all[1].append(3)
	all[2].append(4)
	require.Equal(l.t, []string{"drop-1", "drop-1-0", "drop-10"}, l.logs("drop-1"))
	for calls := 1; ; calls++ {
		done, err := l.s.Drop(l.t.Context(), "drop-1", 2)
		require.NoError(l.t, err)
		if done {
			require.GreaterOrEqual(l.t, calls, 3, "calls to drop 5 batches, 2 at a time")
			break
		}
		require.Contains(l.t, l.logs("drop"), "drop-1", "a log that is partly dropped")
		require.Less(l.t, calls, 100)
	}
	require.Equal(l.t, []string{"drop-1-0", "drop-10", "drop-2"}, l.logs("drop-"))
	next, _ := all[0].next(7)
	require.ErrorIs(l.t, l.s.Commit(l.t.Context(), "drop-1", next, nil), store.ErrConflict)
	all[0].state, all[0].batches = store.State{}, nil
	for _, x := range all {
		x.checkAll()
	}
}

// cancel checks that a cancelled commit, whose outcome is unknown, can be resolved by repeating it,
// as the engine does.
func cancel(l *log) {
	l.create(0)
	ctx, stop := context.WithCancel(l.t.Context())
	stop()
	next, batches := l.next(7, 2)
	err := l.s.Commit(ctx, l.name, next, batches)
	require.Error(l.t, err)
	require.NotErrorIs(l.t, err, store.ErrConflict)
	if errors.Is(err, store.ErrNoEffect) {
		l.checkAll()
	}
	if err := l.s.Commit(l.t.Context(), l.name, next, batches); err != nil {
		require.ErrorIs(l.t, err, store.ErrConflict)
	}
	l.state, l.batches = next, batches
	l.checkAll()
}

// random is a test that makes random appends, deletions and changes of writer. It checks that no
// record at or above the start offset is lost, whatever is removed below it.
func random(l *log) {
	r := rand.New(rand.NewPCG(1, 2))
	within := func() op.Offset { return l.state.Start + op.Offset(r.Int64N(int64(l.state.End-l.state.Start)+1)) }
	l.create(0)
	for range 60 {
		switch r.IntN(8) {
		case 0:
			next, _ := l.next(l.state.Writer)
			next.Start = within()
			l.commit(next, nil)
			l.remove(0, next.Start, 1+r.IntN(4))
		case 1:
			l.commit(l.next(r.Int64()))
		default:
			l.append([]int{1 + r.IntN(3), 1 + r.IntN(3), 1 + r.IntN(40)}[:1+r.IntN(3)]...)
		}
		from := within()
		l.checkRead(from, from+1+op.Offset(r.IntN(50)), 1+r.IntN(200))
		l.checkFind(within(), op.Timestamp(r.Int64N(int64(l.state.Timestamp)+10)))
	}
	l.reopen()
	l.checkState()
	l.checkRead(l.state.Start, math.MaxInt64, 1<<20)
}
