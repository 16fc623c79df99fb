package run

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/run/lostwrite"
)

// lostWritesOf returns the result of the search for a run, and whether that has an unexpected violation.
func lostWritesOf(t *testing.T, s Settings) (lost *lostwrite.Report, failed bool) {
	r, err := Run(context.Background(), s)
	require.NoError(t, err)
	if r.Violated() == nil || r.Expected() {
		return nil, false
	}
	rec, err := r.Record()
	require.NoError(t, err)
	lost, err = FindLostWrites(context.Background(), s, rec)
	require.NoError(t, err)
	return lost, true
}

// requireDiskCall checks that a site's line, if it has one, is a call of the disk.
func requireDiskCall(t *testing.T, s lostwrite.Site) {
	require.NotEmpty(t, s.Stack)
	text, err := os.ReadFile(filepath.Join("../..", s.Stack[0].File))
	require.NoError(t, err)
	require.Regexp(t, `\.(WriteAt|Create|Rename|Remove|Mkdir|Link|Truncate|Sync|SyncDir|Close|ReadAt)\(`, strings.Split(string(text), "\n")[s.Stack[0].Line-1], s.String())
}

// For each defect that omits or misorders an fsync, the first report names the fsync, in the function whose behaviour the
// defect changes. The three defects of package consensus send a message too early, and that package makes no disk call,
// so their reports only lead to the journal's fsync.
func TestLostWritesLeadToTheDefect(t *testing.T) {
	suite.Integration(t)
	for _, c := range []struct{ defect, label, function string }{
		{"marker-no-dirsync", ".dirsync", "Engine.writeMarker"},
		{"journal-roll-no-dirsync", "journal.roll.dirsync", "Journal.roll"},
		{"recovered-not-synced", "journal.open.sync", "Journal.settle"},
		{"sync-retried", "", "Journal.sync"},
		{"checkpoint-before-sync", "segment.sync", "Task.syncSegments"},
		{"bookmark-no-dirsync", "purge.bookmark.dirsync", "wipe.syncBookmarks"},
		{"dirsync-failure-ignored", "purge.bookmark.dirsync", "wipe.syncBookmarks"},
		{"install-before-sync", "transfer.chunk.sync", "Intake.sync"},
		{"staged-rename-without-sync", "transfer.", "imported."},
		{"ack-before-sync", "journal.sync", "Journal."},
		{"old-term-ack-before-sync", "journal.sync", "Journal."},
		{"vote-before-sync", "journal.sync", "Journal."},
	} {
		t.Run(c.defect, func(t *testing.T) {
			t.Parallel()
			var lost *lostwrite.Report
			for seed := uint64(1); lost == nil; seed++ {
				require.Less(t, seed, uint64(2000), "no run has a report")
				lost, _ = lostWritesOf(t, Settings{Seed: seed, Vary: true, Explore: true, Defect: c.defect})
			}
			for _, change := range lost.Dropped {
				requireDiskCall(t, change.Site)
			}
			require.NotEmpty(t, lost.Missing)
			site := lost.Missing[0].Site
			require.NotNil(t, site, "%v", lost.Lines())
			requireDiskCall(t, *site)
			require.Contains(t, site.Label, c.label, "%v", lost.Lines())
			require.True(t, slices.ContainsFunc(site.Stack, func(f lostwrite.Frame) bool { return strings.Contains(f.Function, c.function) }), "%v", lost.Lines())
			require.True(t, slices.ContainsFunc(lost.Calls, func(c lostwrite.Call) bool { return c.Dropped }))
		})
	}
}

// Power losses that have dropped writes are not blamed for a defect that has nothing to do with the disk.
func TestUnrelatedPowerLossIsNotBlamed(t *testing.T) {
	suite.Integration(t)
	for _, name := range []string{"stale-auto-commit", "repeat-executed", "start-not-stored", "offset-at-proposal"} {
		failures := 0
		for seed := uint64(1); seed <= 8; seed++ {
			lost, failed := lostWritesOf(t, Settings{Seed: seed, Faults: "all", Ops: 150, Defect: name})
			require.Nil(t, lost, "%s, seed %d", name, seed)
			if failed {
				failures++
			}
		}
		require.Positive(t, failures, name)
	}
}
