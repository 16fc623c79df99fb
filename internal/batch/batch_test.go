package batch

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	_ "purgelab/internal/seeds" // accepts -seeds
)

func TestRunUsesExactlyItsWorkers(t *testing.T) {
	const jobs = 3
	var started atomic.Int32
	var together sync.WaitGroup
	together.Add(jobs)
	sum, collected := 0, int32(0)
	err := Run(context.Background(), jobs, Range(20), func(_ context.Context, i int) (int, error) {
		started.Add(1)
		if i < jobs { // blocks forever unless the first tasks run in parallel
			together.Done()
			together.Wait()
		}
		return 2 * i, nil
	}, func(i, double int) {
		require.LessOrEqual(t, started.Load()-collected, int32(jobs))
		require.Equal(t, 2*i, double)
		sum, collected = sum+i, collected+1
	})
	require.NoError(t, err)
	require.Equal(t, 190, sum)
}

func TestRunStopsAtTheFirstError(t *testing.T) {
	failure := errors.New("failure")
	var collected []int
	err := Run(context.Background(), 3, Range(100), func(ctx context.Context, i int) (int, error) {
		if i == 2 {
			return 0, failure
		}
		<-ctx.Done()
		if i == 1 {
			return 0, ctx.Err()
		}
		return i, nil
	}, func(i, _ int) { collected = append(collected, i) })
	require.Equal(t, failure, err)
	require.Equal(t, []int{0}, collected)
}

func TestRunReportsAnInterrupt(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	collected := 0
	err := Run(ctx, 1, Range(100), func(context.Context, int) (int, error) { return 0, nil }, func(int, int) {
		collected++
		cancel()
	})
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, 1, collected)
}

// A store resumes from a file that a crash has truncated at any byte after its header.
func TestStoreResumesAfterEveryTruncation(t *testing.T) {
	file := filepath.Join(t.TempDir(), "new", "results")
	open := func() *Store[int] {
		s, err := Open[int](file, "owner")
		require.NoError(t, err)
		return s
	}
	size := func() int {
		info, err := os.Stat(file)
		require.NoError(t, err)
		return int(info.Size())
	}
	s, empty := open(), size()
	ends := map[string]int{}
	for _, key := range []string{"a", "b\nc"} {
		require.NoError(t, s.Put(key, 123))
		ends[key] = size()
	}
	whole, err := os.ReadFile(file)
	require.NoError(t, err)
	for n := empty; n <= len(whole); n++ {
		require.NoError(t, os.WriteFile(file, whole[:n], 0o644))
		require.NoError(t, open().Put("later", 7))
		want := map[string]int{"later": 7}
		for key, end := range ends {
			if end <= n {
				want[key] = 123
			}
		}
		require.Equal(t, want, open().results, "cut at %d", n)
	}
}

func TestStoreRefusesOtherFiles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "results")
	const mine, result = `{"owner":"me"}` + "\n", `{"key":"a","value":1}` + "\n"
	for text, want := range map[string]string{
		`{"owner":"you"}` + "\n" + result:       `holds the results of "you", not of "me"`,
		"my notes":                              "is not a file of results",
		result:                                  "is not a file of results",
		mine + "{\n" + result:                   "results:2 is corrupt",
		mine + result + `{"key":"b"}` + "\n":    "results:3 is corrupt",
		mine + `{"key":"b","value":"x"}` + "\n": "results:2 is corrupt",
	} {
		require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
		_, err := Open[int](file, "me")
		require.ErrorIs(t, err, ErrUnusable)
		require.ErrorContains(t, err, want)
		after, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Equal(t, text, string(after))
	}
	require.NoError(t, os.WriteFile(file, []byte(mine), 0o644))
	_, err := Open[int](file, "you")
	require.NoError(t, err, "a file without results can change its owner")
}
