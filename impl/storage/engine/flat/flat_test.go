package flat

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

func options(d *crashfs.Disk) Options {
	return Options{Options: engine.Options{
		FS: d.FS(), Dir: "p0", Identity: record.Identity{Cluster: 7, Replica: 2, Incarnation: 1},
		HighestOp: func() op.Number { return 9 },
	}}
}

func mustOpen(t *testing.T, o Options) *Engine {
	e, _, err := Open(o)
	require.NoError(t, err)
	return e
}

// filled returns an engine with a checkpointed message, consumer bookmark and group bookmark.
func filled(t *testing.T) (*crashfs.Disk, *Engine) {
	d := crashfs.New()
	e := mustOpen(t, options(d))
	require.NoError(t, e.Apply(2, engine.Effect{Kind: engine.Append, Payloads: []op.Payload{"a"}}))
	require.NoError(t, e.Apply(3, engine.Effect{Kind: engine.Store, Key: op.Key{ID: 1}, Position: op.Position{Incarnation: 1}}))
	require.NoError(t, e.Apply(4, engine.Effect{Kind: engine.Store, Key: op.Key{Kind: op.Group, ID: 2}, Position: op.Position{Incarnation: 1}}))
	finish(t, e.Checkpoint(nil))
	return d, e
}

func finish(t *testing.T, w engine.Task) {
	for done := false; !done; {
		var err error
		done, _, err = w.Step()
		require.NoError(t, err)
	}
}

// A purge makes exactly the disk calls that the reset-record design prescribes, in order.
func TestOrderOfSteps(t *testing.T) {
	d, e := filled(t)
	d.LogCalls(true)
	var did []string
	for w, done := e.Purge(9, 1, nil), false; !done; {
		over, action, err := w.Step()
		require.NoError(t, err)
		for _, c := range d.Calls() {
			did = append(did, string(c.Label)+" "+strings.TrimPrefix(c.Path, "p0/"))
		}
		d.LogCalls(true)
		if action != "" {
			did = append(did, "= "+string(action))
		}
		done = over
	}
	record := func(label, file string) string {
		dir := "p0"
		return strings.Join([]string{label + ".create " + file + ".tmp", label + ".write " + file + ".tmp", label + ".sync " + file + ".tmp", label + ".rename " + file + ".tmp", label + ".dirsync " + dir}, "\n")
	}
	require.Equal(t, strings.Join([]string{
		record("purge.frontier", "checkpoint"), "= ResetFrontier",
		"purge.segment.unlink segments/seg-00000000000000000000.log", "= UnlinkSegments",
		"purge.segment.dirsync segments", "= SyncSegments",
		record("purge.reset", "purge.reset"), "= ResetRecord",
		"purge.bookmark.unlink bookmarks/consumer/1", "purge.bookmark.unlink bookmarks/group/2", "= UnlinkBookmarks",
		"purge.bookmark.dirsync bookmarks/consumer", "purge.bookmark.dirsync bookmarks/group", "= SyncBookmarks",
		record("purge.gen", "purge.gen"), "= PurgeComplete",
	}, "\n"), strings.Join(did, "\n"))
}

// If a bookmark file survives a purge, Open loads that bookmark again, unless bookmarks are tagged
// with their generation.
func TestLeftOverBookmark(t *testing.T) {
	for _, tagged := range []bool{false, true} {
		d := crashfs.New()
		o := options(d)
		o.Tagged = tagged
		e := mustOpen(t, o)
		require.NoError(t, e.Apply(2, engine.Effect{Kind: engine.Append, Payloads: []op.Payload{"a"}}))
		require.NoError(t, e.Apply(3, engine.Effect{Kind: engine.Store, Key: op.Key{ID: 1}, Position: op.Position{Incarnation: 1}}))
		fs := d.FS()
		require.NoError(t, fs.Link("test", "p0/bookmarks/consumer/1", "p0/kept"))
		finish(t, e.Purge(3, 1, nil))
		require.Empty(t, e.Bookmarks())
		require.NoError(t, fs.Rename("test", "p0/kept", "p0/bookmarks/consumer/1"))
		require.Len(t, mustOpen(t, o).Bookmarks(), map[bool]int{false: 1, true: 0}[tagged])
	}
}

// corruptBookmark flips one bit in the given copies within a bookmark file.
func corruptBookmark(t *testing.T, d *crashfs.Disk, at int64, copies ...int64) {
	h, err := d.FS().Open("p0/bookmarks/group/2")
	require.NoError(t, err)
	for _, c := range copies {
		b := make([]byte, 1)
		_, err = h.ReadAt(b, at+c*markBytes)
		require.NoError(t, err)
		_, err = h.WriteAt("test", []byte{b[0] ^ 1}, at+c*markBytes)
		require.NoError(t, err)
	}
}

// A bookmark survives corruption of one copy. If a checkpoint covers it, Open fails when both
// copies are corrupt or the file is missing.
func TestDamagedBookmark(t *testing.T) {
	for at := range int64(markBytes) {
		for copy := range int64(2) {
			d, e := filled(t)
			corruptBookmark(t, d, at, copy)
			require.Equal(t, e.Bookmarks(), mustOpen(t, options(d)).Bookmarks(), "byte %d", at)
		}
		d, _ := filled(t)
		corruptBookmark(t, d, at, 0, 1)
		_, _, err := Open(options(d))
		require.ErrorIs(t, err, corrupt.ErrCorrupt, "byte %d", at)
	}
	d, _ := filled(t)
	require.NoError(t, d.FS().Remove("test", "p0/bookmarks/group/2"))
	_, _, err := Open(options(d))
	require.ErrorIs(t, err, corrupt.ErrCorrupt)
}

// After a bookmark write that is torn at any byte, and a crash, Open finds the old or the new
// bookmark.
func TestBrokenOffBookmark(t *testing.T) {
	for _, first := range []bool{true, false} {
		for bytes := range 2*markBytes + 1 {
			d, e := filled(t)
			k := op.Key{Kind: op.Group, ID: 2}
			if first {
				k.ID = 9
			}
			r := faultfs.New(faultfs.ShortWrite)
			r.Arg = bytes
			e.o.FS = faultfs.NewSet(r).Wrap(e.o.FS)
			if m := e.marks.find(k); m != nil {
				var err error
				m.h, err = e.o.FS.Open(e.o.bookmarkFile(k))
				require.NoError(t, err)
			}
			require.Error(t, e.Apply(5, engine.Effect{Kind: engine.Store, Key: k, Position: op.Position{Incarnation: 1, Offset: 0}}))
			d.ProcessCrash()
			again := mustOpen(t, options(d))
			require.Len(t, again.Bookmarks(), 2, "as of the checkpoint")
			require.NoError(t, again.Apply(5, engine.Effect{Kind: engine.Store, Key: k, Position: op.Position{Incarnation: 1, Offset: 0}}))
			at, ok := again.Bookmark(k)
			require.True(t, ok)
			require.Zero(t, at.Offset)
		}
	}
}

// A bookmark that a checkpoint covers survives a second torn write, whatever the first has left of the two copies.
func TestBookmarkSurvivesTwoTornWrites(t *testing.T) {
	store := func(k op.Key, o op.Offset) engine.Effect {
		return engine.Effect{Kind: engine.Store, Key: k, Position: op.Position{Incarnation: 1, Offset: o}}
	}
	tear := func(d *crashfs.Disk, bytes int, n op.Number, effect engine.Effect) *Engine {
		r, faults, o := faultfs.New(faultfs.ShortWrite), faultfs.NewSet(), options(d)
		o.FS = faults.Wrap(o.FS)
		e := mustOpen(t, o)
		if e.Facts().Applied < n-1 {
			require.NoError(t, e.Apply(n-1, engine.Effect{}))
		}
		r.Arg = bytes
		faults.Add(r)
		require.Error(t, e.Apply(n, effect))
		d.ProcessCrash()
		return mustOpen(t, options(d))
	}
	for _, k := range []op.Key{{Kind: op.Group, ID: 2}, {Kind: op.Group, ID: 9}} {
		for first := 2; first < 2*markBytes; first += 24 {
			for second := 2; second < 2*markBytes; second += 24 {
				for _, checkpoint := range []bool{true, false} {
					d, _ := filled(t)
					e := tear(d, first, 5, store(k, 7))
					if checkpoint {
						require.NoError(t, e.Apply(5, store(k, 7)))
						finish(t, e.Checkpoint(nil))
					}
					want := e.Bookmarks()
					d.ProcessCrash()
					require.Equal(t, want, tear(d, second, 6, store(k, 8)).Bookmarks(), "%v torn after %d and %d bytes", k, first, second)
				}
			}
		}
	}
}

// A power loss may keep the length of one attempt to write a new bookmark, and the bytes of another, torn one.
func TestNewBookmarkSurvivesTornWritesAndAPowerLoss(t *testing.T) {
	store := engine.Effect{Kind: engine.Store, Key: op.Key{Kind: op.Group, ID: 9}, Position: op.Position{Incarnation: 1}}
	for first := 1; first <= 2*markBytes; first += 51 {
		for second := 1; second <= 2*markBytes; second += 51 {
			d, e := filled(t)
			want, fs := e.Bookmarks(), e.o.FS
			for _, bytes := range []int{first, second} {
				r := faultfs.New(faultfs.ShortWrite)
				r.Arg = bytes
				e.o.FS = faultfs.NewSet(r).Wrap(fs)
				require.Error(t, e.Apply(5, store))
			}
			images, all := d.Images(10000, nil)
			require.True(t, all)
			for _, image := range images {
				after := d.Clone()
				after.PowerLossAs(image)
				require.Equal(t, want, mustOpen(t, options(after)).Bookmarks(), "torn after %d and %d bytes", first, second)
			}
		}
	}
}

// A power loss may keep a later write of a bookmark's file without an earlier one, and each may be torn in either copy.
func TestBookmarkSurvivesAnySubsetOfTornWrites(t *testing.T) {
	const inFirst, inSecond, whole = markHeader + 2, markBytes + markHeader + 2, 0
	tears := []int{inFirst, inSecond, whole}
	for _, k := range []op.Key{{Kind: op.Group, ID: 2}, {Kind: op.Group, ID: 9}} { // a durable bookmark, and a new one
		for choice := range 3 * 3 * 3 * 3 * 2 {
			d, e := filled(t)
			want, restarts := e.Bookmarks(), choice%2 == 1
			torn := []int{tears[choice/2%3], tears[choice/6%3], tears[choice/18%3], tears[choice/54]}
			disk := &tearingFS{FS: d.FS(), tears: torn}
			for e = nil; len(disk.tears) > 0; {
				if e == nil || restarts {
					d.ProcessCrash()
					o := options(d)
					disk.FS, o.FS = o.FS, disk
					e = mustOpen(t, o)
				}
				for n, err := e.Facts().Applied+1, error(nil); err == nil && len(disk.tears) > 0; n++ {
					err = e.Apply(n, engine.Effect{Kind: engine.Store, Key: k, Position: op.Position{Incarnation: 1, Offset: 1}})
				}
			}
			images, all := d.Images(10000, nil)
			require.True(t, all)
			for _, image := range images {
				after := d.Clone()
				after.PowerLossAs(image)
				recovered, _, err := Open(options(after))
				require.NoError(t, err, "%v torn after %v bytes, restarts %t", k, torn, restarts)
				require.Equal(t, want, recovered.Bookmarks())
			}
		}
	}
}

// The file of a bookmark, new or durable, meets any mix of torn writes and process crashes.
func TestBookmarkSurvivesRandomFailuresAndAnyPowerLoss(t *testing.T) {
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 0))
		k := op.Key{Kind: op.Group, ID: []uint32{2, 9}[r.IntN(2)]}
		d, e := filled(t)
		want, disk := e.Bookmarks(), &tearingFS{}
		restart := func() {
			d.Arm(nil)
			d.ProcessCrash()
			o := options(d)
			disk.FS, disk.tears, o.FS = o.FS, nil, disk
			e = mustOpen(t, o)
		}
		restart()
		for range 2 + r.IntN(5) {
			disk.tears = nil
			for range 2 {
				disk.tears = append(disk.tears, []int{0, markHeader + 2, markBytes + markHeader + 2}[r.IntN(3)])
			}
			crashes := r.IntN(3) == 0
			if crashes {
				d.Arm(crashAfter(r.IntN(5)))
			}
			for n, err := e.Facts().Applied+1, error(nil); err == nil && len(disk.tears) == 2; n++ { // replay writes nothing
				err = e.Apply(n, engine.Effect{Kind: engine.Store, Key: k, Position: op.Position{Incarnation: 1, Offset: 1}})
			}
			if crashes {
				restart()
			}
		}
		images, _ := d.Images(300, r)
		for _, image := range images {
			after := d.Clone()
			after.PowerLossAs(image)
			recovered, _, err := Open(options(after))
			require.NoError(t, err, "seed %d", seed)
			require.Equal(t, want, recovered.Bookmarks(), "seed %d", seed)
		}
	}
}

func crashAfter(calls int) func(vfs.Label, string) crashfs.Action {
	return func(vfs.Label, string) crashfs.Action {
		if calls == 0 {
			return crashfs.CrashBefore
		}
		calls--
		return crashfs.Continue
	}
}

// tearingFS ends each write of a bookmark after the next of some numbers of bytes, unless that is 0 or beyond its end.
type tearingFS struct {
	vfs.FS
	tears []int
}

func (fs *tearingFS) Create(label vfs.Label, name string) (vfs.File, error) {
	f, err := fs.FS.Create(label, name)
	return tearingFile{f, fs}, err
}

func (fs *tearingFS) Open(name string) (vfs.File, error) {
	f, err := fs.FS.Open(name)
	return tearingFile{f, fs}, err
}

type tearingFile struct {
	vfs.File
	fs *tearingFS
}

func (f tearingFile) WriteAt(label vfs.Label, b []byte, offset int64) (int, error) {
	if label != "bookmark.write" || len(f.fs.tears) == 0 {
		return f.File.WriteAt(label, b, offset)
	}
	end := f.fs.tears[0]
	f.fs.tears = f.fs.tears[1:]
	if end == 0 || end >= len(b) {
		return f.File.WriteAt(label, b, offset)
	}
	n, _ := f.File.WriteAt(label, b[:end], offset)
	return n, vfs.ErrNoSpace
}

// Open fails if the file purge.gen, which records a completed purge, has a higher generation than
// purge.reset, which a purge writes first.
func TestCompletionAboveReset(t *testing.T) {
	d, _ := filled(t)
	o := options(d)
	require.NoError(t, writeGen(&o, 2))
	_, _, err := Open(o)
	require.ErrorIs(t, err, corrupt.ErrCorrupt)
}

// TestProved checks that the engine detects corruption of any byte that the function Proved lists as
// durable, whichever unsynced writes a power loss drops. That list must include no bookmarks.
func TestProved(t *testing.T) {
	d, e := filled(t)
	finish(t, e.Purge(9, 1, nil))
	for n := op.Number(5); n <= 9; n++ {
		require.NoError(t, e.Apply(n, engine.Effect{}))
	}
	require.NoError(t, e.Apply(10, engine.Effect{Kind: engine.Append, Payloads: []op.Payload{"b"}}))
	require.NoError(t, e.Apply(11, engine.Effect{Kind: engine.Store, Key: op.Key{ID: 1}, Position: op.Position{Incarnation: 1, Generation: 1}}))
	finish(t, e.Checkpoint([]byte("sessions")))
	e.Close()
	d.PowerLossAs(nil)
	spans, err := Proved(options(d))
	require.NoError(t, err)
	files := map[string]corrupt.Kind{}
	for _, s := range spans {
		files[s.File] = s.Of
		for at := s.From; at < s.To; at++ {
			c := d.Clone()
			require.NoError(t, c.Rot(s.File, at, 0x08))
			_, _, err := Open(options(c))
			require.ErrorIs(t, err, corrupt.ErrCorrupt, "%s byte %d", s.File, at)
		}
	}
	require.Equal(t, map[string]corrupt.Kind{
		"p0/checkpoint": corrupt.Record, "p0/purge.reset": corrupt.Record, "p0/purge.gen": corrupt.Record,
		"p0/segments/seg-00000000000000000000.log": corrupt.Messages,
	}, files)
}

// An unlink that reports an error may or may not have taken effect. In both cases, a bookmark that
// is stored before the retry must survive a restart.
func TestStoreAfterAFailedRemovalOfTheBookmarkFile(t *testing.T) {
	for _, failure := range []faultfs.Action{faultfs.FailBefore, faultfs.FailAfter} {
		d, _ := filled(t)
		o, faults, key := options(d), faultfs.NewSet(), op.Key{ID: 1}
		o.FS = faults.Wrap(o.FS)
		e := mustOpen(t, o)
		require.NoError(t, e.Apply(5, engine.Effect{Kind: engine.Delete, Key: key}))
		finish(t, e.Checkpoint(nil))

		faults.Add(faultfs.New(failure))
		_, err := e.Reclaim()
		require.Error(t, err)
		faults.Clear()
		require.NoError(t, e.Apply(6, engine.Effect{Kind: engine.Store, Key: key, Position: op.Position{Incarnation: 1}}))
		finish(t, e.Checkpoint(nil))
		_, err = e.Reclaim()
		require.NoError(t, err)

		d.ProcessCrash()
		_, found := mustOpen(t, options(d)).Bookmark(key)
		require.True(t, found, "failure %v", failure)
	}
}

// A bookmark write that reports a failure may have replaced the value that the next checkpoint needs.
func TestCheckpointAfterFailedBookmarkWrite(t *testing.T) {
	d, key := crashfs.New(), op.Key{ID: 1}
	store := func(offset op.Offset) engine.Effect {
		return engine.Effect{Kind: engine.Store, Key: key, Position: op.Position{Incarnation: 1, Offset: offset}}
	}
	rule := faultfs.New(faultfs.FailAfter)
	rule.Label, rule.Nth = "bookmark.write", 2
	o := options(d)
	o.FS = faultfs.NewSet(rule).Wrap(d.FS())
	e := mustOpen(t, o)
	require.NoError(t, e.Apply(2, engine.Effect{Kind: engine.Append, Payloads: []op.Payload{"a", "b"}}))
	require.NoError(t, e.Apply(3, store(0)))
	require.ErrorIs(t, e.Apply(4, store(1)), faultfs.ErrInjected)
	finish(t, e.Checkpoint(nil))
	require.Equal(t, e.Bookmarks(), mustOpen(t, options(d)).Bookmarks())
}

// A checkpoint during replay keeps the bookmark's value at that op, which its file had already lost.
func TestCheckpointDuringReplay(t *testing.T) {
	d, e := filled(t)
	store := func(n op.Number) error {
		return e.Apply(n, engine.Effect{Kind: engine.Store, Key: op.Key{ID: 1}, Position: op.Position{Incarnation: 1, Offset: op.Offset(n)}})
	}
	require.NoError(t, store(5))
	require.NoError(t, store(6))
	d.ProcessCrash()
	e = mustOpen(t, options(d))
	require.NoError(t, store(5))
	finish(t, e.Checkpoint(nil))
	require.Equal(t, e.Bookmarks(), mustOpen(t, options(d)).Bookmarks())
}

// Neither the startup scan nor an export may open a segment file that a purge has unlinked.
func TestUnlinkedSegmentsAreNotOpened(t *testing.T) {
	for _, inPlace := range []bool{false, true} {
		o := options(crashfs.New())
		o.SegmentBytes, o.InPlace = 64, inPlace
		e := mustOpen(t, o)
		for n := op.Number(2); n < 9; n++ {
			require.NoError(t, e.Apply(n, engine.Effect{Kind: engine.Append, Payloads: []op.Payload{"a message that fills its segment"}}))
		}
		finish(t, e.Checkpoint(nil))
		e.Close()
		e, found, err := Open(o)
		require.NoError(t, err)
		require.Positive(t, found.Segments.Unread, "the scan has work")

		purge := e.Purge(9, 1, nil)
		for done := false; !done; {
			var did observe.Action
			done, did, err = purge.Step()
			require.NoError(t, err)
			names, err := o.FS.List(o.segments())
			require.NoError(t, err)
			if len(names) == 0 {
				_, err = e.Check()
				require.NoError(t, err, "in place: %t, after %q", inPlace, did)
			}
			if len(names) == 0 && !done {
				_, err = e.Export()
				require.ErrorIs(t, err, engine.ErrNoPoint, "in place: %t, after %q", inPlace, did)
			}
		}
	}
}
