package live

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/script"
)

// mostAtOnce plays many scripts on both builds, and returns how many brokers were starting at the same time.
func mostAtOnce(t *testing.T, nodes, perCore int, placement play.Placement) (most int) {
	var mu sync.Mutex
	starting := 0
	count := func(n int) {
		mu.Lock()
		defer mu.Unlock()
		starting += n
		most = max(most, starting)
	}
	o := config.WithTarget(config.Defaults(""), adapter.Target{
		Name: "slow", Nodes: []int{1, 3}, Search: adapter.Search{ClustersPerCore: perCore},
		Launch: func(context.Context, *cluster.Cluster, *adapter.Config) error {
			count(1)
			defer count(-1)
			time.Sleep(time.Second)
			return errors.New("no server")
		},
	})
	o.Nodes, o.Out = nodes, t.TempDir()
	c, err := config.New(o)
	require.NoError(t, err)
	synctest.Test(t, func(t *testing.T) {
		const jobs = 1
		player := NewPlayer(c, play.NewOutput(&c.Options), jobs)
		defer player.Close()
		scripts := slices.Repeat([]*script.Script{c.OneAppend()}, 6)
		play.SideBySide(len(scripts), len(scripts), func(i int) {
			player.Play(t.Context(), play.Conditions{Build: play.Build(i % 2), Placement: placement}, scripts[i])
		})
	})
	return most
}

func TestClustersOfBothBuildsShareOneLimit(t *testing.T) {
	for _, placement := range []play.Placement{play.Alone, play.Together} {
		require.Equal(t, 2, mostAtOnce(t, 3, 2, placement))
		require.Equal(t, 6, mostAtOnce(t, 3, 0, placement), "the adapter sets no limit")
		require.Equal(t, 6, mostAtOnce(t, 1, 2, placement), "a single node is no cluster")
	}
}
