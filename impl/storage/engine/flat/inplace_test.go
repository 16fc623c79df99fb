package flat

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/tagged"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

func inPlaceOptions(d *crashfs.Disk) Options {
	o := options(d)
	o.InPlace = true
	return o
}

// filledInPlace is filled for an in-place engine, whose last applied op is 4.
func filledInPlace(t *testing.T) (*crashfs.Disk, *Engine) {
	d, e := filled(t)
	e.Close()
	return d, mustOpen(t, inPlaceOptions(d))
}

// The marker precedes every unlink, and each directory is fsynced before the purge is complete.
func TestOrderOfStepsInPlace(t *testing.T) {
	d, e := filledInPlace(t)
	d.LogCalls(true)
	finish(t, e.Purge(5, 1, nil))
	var did []string
	for _, c := range d.Calls() {
		if label := string(c.Label); strings.HasSuffix(label, "unlink") || strings.HasSuffix(label, "dirsync") {
			did = append(did, label+" "+strings.TrimPrefix(c.Path, "p0/"))
		}
	}
	require.Equal(t, []string{
		"purge.begin.dirsync p0",
		"purge.segment.unlink segments/seg-00000000000000000000.log", "purge.segment.dirsync segments",
		"purge.bookmark.unlink bookmarks/consumer/1", "purge.bookmark.dirsync bookmarks/consumer",
		"purge.bookmark.unlink bookmarks/group/2", "purge.bookmark.dirsync bookmarks/group",
		"purge.switch.checkpoint.dirsync p0", "purge.complete.dirsync p0",
	}, did)
}

// Open finishes a purge from any step, and returns the caller's data as of the purge.
func TestOpenResumesInPlace(t *testing.T) {
	for steps := 1; steps < 12; steps++ {
		d, e := filledInPlace(t)
		require.NoError(t, e.Apply(5, engine.Effect{}))
		task := e.Purge(6, 3, []byte("sessions"))
		for range steps {
			done, _, err := task.Step()
			require.NoError(t, err)
			require.False(t, done)
		}
		_, err := e.Export()
		require.ErrorIs(t, err, engine.ErrNoPoint)
		d.ProcessCrash()

		e, r, err := Open(inPlaceOptions(d))
		require.NoError(t, err)
		require.Equal(t, []observe.Action{observe.PurgeSwitch, observe.PurgeComplete}, r.Did)
		require.Equal(t, engine.Facts{Incarnation: 1, Generation: 3, Settled: 3, Boundary: 6, Applied: 6, Front: 6}, e.Facts())
		require.Equal(t, "sessions", string(e.Extra()))
		require.Empty(t, e.Bookmarks())
	}
}

// A failed unlink may be retried, but a failed fsync stops the replica.
func TestFailedCleanupInPlace(t *testing.T) {
	for call, unsure := range map[string]bool{"remove": false, "syncdir": true} {
		d, e := filledInPlace(t)
		e.Close()
		rule := faultfs.New(faultfs.FailBefore)
		rule.Op, rule.Label, rule.Nth = call, "purge.bookmark", 1
		o := inPlaceOptions(d)
		o.FS = faultfs.NewSet(rule).Wrap(d.FS())
		task := mustOpen(t, o).Purge(5, 1, nil)
		_, err := runAll(task)
		require.ErrorIs(t, err, faultfs.ErrInjected)
		if unsure {
			require.ErrorIs(t, err, vfs.ErrUnsure)
			continue
		}
		require.NotErrorIs(t, err, vfs.ErrUnsure)
		finish(t, task)
		require.Empty(t, mustOpen(t, inPlaceOptions(d)).Bookmarks())
	}
}

// No engine opens a directory that another kind has purged.
func TestLayoutsInPlace(t *testing.T) {
	var layout *engine.LayoutError
	d, e := filledInPlace(t)
	finish(t, e.Purge(5, 1, nil))
	_, _, err := Open(options(d))
	require.ErrorAs(t, err, &layout)
	_, _, err = tagged.Open(options(d).Options)
	require.ErrorAs(t, err, &layout)

	require.NoError(t, d.FS().Remove("t", "p0/checkpoint"))
	_, _, err = Open(inPlaceOptions(d))
	require.ErrorIs(t, err, corrupt.ErrCorrupt, "the ops before the purge must not be replayed")

	d, e = filled(t)
	finish(t, e.Purge(9, 1, nil))
	_, _, err = Open(inPlaceOptions(d))
	require.ErrorAs(t, err, &layout, "a floor is no boundary")

	require.NoError(t, d.FS().Remove("t", "p0/purge.reset"))
	_, _, err = Open(inPlaceOptions(d))
	require.ErrorIs(t, err, corrupt.ErrCorrupt, "nor does a marker with only a generation give one")
}

// An interrupted import never opens as the snapshot's op in another generation.
func TestInterruptedImportInPlace(t *testing.T) {
	point := &engine.Point{Incarnation: 1, Generation: 2, Settled: 2, Boundary: 6, Applied: 7}
	for steps, done := 1, false; !done; steps++ {
		o := inPlaceOptions(crashfs.New())
		m := o.Import(engine.ImportOptions{Options: o.Options}, point)
		require.NoError(t, m.Begin())
		task := m.Seal()
		for range steps {
			var err error
			done, _, err = task.Step()
			require.NoError(t, err)
		}
		e, _, err := Open(o)
		if done {
			require.NoError(t, err)
		}
		if err == nil && (done || e.Facts().Applied == point.Applied) {
			require.Equal(t, op.Generation(2), e.Facts().Generation)
		}
	}
}
