package rarebugs

import (
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

// shownBy names, for each bug, a test that fails with it.
var shownBy = map[string]struct{ pkg, test string }{
	"asked-snapshot-not-acknowledged": {"impl/replica", "TestLeaderLearnsOfASnapshotThatAFullFollowerAskedFor"},
	"bookmark-two-torn-writes":        {"impl/storage/engine/flat", "TestBookmarkSurvivesTwoTornWrites"},
	"checkpoint-before-gap-offered":   {"impl/replica", "TestStrandedFollowerRefusesASnapshotForABase"},
	"compacted-next-op-never-skipped": {"impl/replica", "TestRemovalCommitsWithAFollowerWhoseNextOpIsCompacted"},
	"intents-lost-in-second-copy":     {"impl/replica", "TestRemovedMemberKeepsItsIntentsWhileItCopies"},
	"lone-damage-not-named":           {"impl/replica", "TestAloneNamesItsDamageDespiteADiskError"},
	"reset-waits-for-uncommitted-op":  {"impl/replica", "TestResetRecordGoesOnForAFollowerThatHasPurgedFurther"},
	"set-aside-journal-not-marked":    {"impl/replica/internal/datadir", "TestEndOfAJournalThatIsSetAsideIsRecorded"},
	"torn-new-bookmark-is-corrupt":    {"impl/storage/engine/flat", "TestNewBookmarkSurvivesTornWritesAndAPowerLoss"},
	"unfinished-install-is-intact":    {"impl/replica/internal/datadir", "TestInstallBesideAnUnusableLogDoesNotCount"},
}

func TestEachBugStillApplies(t *testing.T) {
	require.Equal(t, slices.Sorted(maps.Keys(shownBy)), Names())
	require.Equal(t, slices.Sorted(maps.Keys(symptoms)), Names())
	for _, name := range Names() {
		t.Run(name, func(t *testing.T) { requireApplies(t, name) })
	}
	t.Run("all together", func(t *testing.T) { requireApplies(t, Names()...) })
}

// requireApplies checks that the patches apply, and leave files that are Go.
func requireApplies(t *testing.T, names ...string) {
	dir := t.TempDir()
	_, err := Overlay(dir, names...)
	require.NoError(t, err)
	require.NoError(t, filepath.WalkDir(filepath.Join(dir, "impl"), func(file string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			_, err = parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		}
		return err
	}))
}

func TestUnknownBugIsRefused(t *testing.T) {
	_, err := Overlay(t.TempDir(), "no-such-bug")
	require.ErrorContains(t, err, `unknown bug "no-such-bug": must be one of asked-snapshot-not-acknowledged, `)
}

// Each bug needs a build of its own.
func TestEachBugFailsItsTest(t *testing.T) {
	suite.Nightly(t)
	for _, name := range Names() {
		t.Run(name, func(t *testing.T) {
			file, err := Overlay(t.TempDir(), name)
			require.NoError(t, err)
			by := shownBy[name]
			out, _ := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-overlay", file, "-run", "^"+by.test+"$", "purgelab/"+by.pkg).CombinedOutput()
			require.Contains(t, string(out), "--- FAIL: "+by.test+" ")
		})
	}
}
