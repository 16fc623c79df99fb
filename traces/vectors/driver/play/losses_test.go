package play

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver/inject"
)

// unsyncedFiles returns a disk on which each of the files has been written without an fsync.
func unsyncedFiles(t *testing.T, names ...string) *powerfs.Snapshot {
	if !powerfs.Available() {
		suite.Unsupported(t, powerfs.ErrUnavailable)
	}
	host, err := powerfs.MountHost()
	require.NoError(t, err)
	defer func() { require.NoError(t, host.Close()) }()
	disk := host.Boot(nil)
	for _, name := range names {
		require.NoError(t, os.WriteFile(filepath.Join(disk.Dir(), name), []byte("text"), 0o666))
	}
	return disk.Snapshot()
}

func TestRepeatedRunLosesTheSameChangesAtAnotherIndex(t *testing.T) {
	first := unsyncedFiles(t, "log").PowerLosses(false, nil)
	second := unsyncedFiles(t, "hint", "log").PowerLosses(false, nil)
	zeroesLog := func(a powerfs.Aftermath) bool {
		return len(a.Loss.Lost) == 1 && a.Loss.Lost[0].Path == "log" && a.Loss.Lost[0].Fate == powerfs.Zeroed
	}
	i := slices.IndexFunc(first, zeroesLog)
	require.Positive(t, i)
	require.False(t, zeroesLog(second[i]))
	require.True(t, zeroesLog(inject.LossChoice{Index: i, Id: inject.LossIDs(first)[i]}.Among(second)))
}

// withThreads is the injector of a log with concurrent calls.
type withThreads struct{ inject.Injector }

func (withThreads) Concurrent() bool { return true }

func TestConcurrentRunChoosesAnUntriedLossOfItsOwnDisk(t *testing.T) {
	disk := unsyncedFiles(t, "hint", "log")
	ids := inject.LossIDs(disk.PowerLosses(false, nil))
	last := len(ids) - 1
	search := &lossSearch{tried: map[inject.LossID]bool{}}
	for _, id := range ids[:last] {
		search.tried[id] = true
	}
	c := &caseRunner{injector: withThreads{}, recovered: newRecovered()}
	c.Case = Case{Case: &vectors.Case{Steps: make([]vectors.Step, 1)}}

	ofAnotherDisk := inject.LossChoice{Index: 1, Id: inject.LossID{Changes: "other changes", Nth: 1}}
	r := &run{caseRunner: c, plan: Plan{Fault: PowerLoss, Loss: ofAnotherDisk, search: search}}
	r.noteFrozen(disk)
	require.Equal(t, last, r.plan.Loss.Index)
	require.Equal(t, ids[last], r.plan.Loss.Id)
}

func TestTearIsTestedOnlyByARunThatRecovers(t *testing.T) {
	c := &caseRunner{caseResult: &caseResult{tested: map[vectors.Guarantee]bool{}}}
	c.blameTear(&run{repeats: true})
	require.False(t, c.tested[vectors.TornWrites])
	c.blameTear(&run{})
	require.True(t, c.tested[vectors.TornWrites])
}
