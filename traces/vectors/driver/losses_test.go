package driver_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/play"
)

// recoveredLengths runs a log that writes some unsynced files before each op, as a thread might. It returns the lengths
// that the log's own file has had at a recovery.
func recoveredLengths(t *testing.T, hints func() []string) (lengths []int64) {
	log, dir := fileAdapter(appendsState), ""
	report := driver.RunAsConcurrent(t, client.Func(func(q adapter.Request) adapter.Reply {
		switch q.Do {
		case adapter.Open:
			dir = q.Dir
			if state, err := os.Stat(filepath.Join(dir, "state")); err == nil {
				lengths = append(lengths, state.Size())
			}
		case adapter.Apply:
			for _, name := range hints() {
				_ = os.WriteFile(filepath.Join(dir, name), []byte("hint"), 0o666) // the call may have a fault
			}
		}
		return log(q)
	}), stored(t, "delete-records-002")[0])
	require.Equal(t, play.Held, status(report, vectors.TornWrites), report.String())
	return lengths
}

func TestEachTearIsTriedHoweverTheOtherChangesVary(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	want := recoveredLengths(t, func() []string { return nil })
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			found := recoveredLengths(t, func() []string { return []string{"hint", "spare", "index"}[:random.IntN(4)] })
			require.Subset(t, found, want)
		})
	}
	t.Run("names that never recur", func(t *testing.T) {
		random := rand.New(rand.NewPCG(1, 0))
		letter := func() rune { return 'A' + random.Int32N(26) }
		found := recoveredLengths(t, func() []string { return []string{string([]rune{letter(), letter(), letter(), letter()})} })
		require.Subset(t, found, want)
	})
}
