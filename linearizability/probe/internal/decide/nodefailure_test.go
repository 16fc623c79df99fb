package decide

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/decide/reduce"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
)

// rareHang is a player whose broker hangs in one replay of a script with requests.
type rareHang struct {
	play.Player
	// left counts the replays up to that one.
	left int
}

func hung(s *script.Script) *play.Recording {
	return &play.Recording{Config: config.Config{Script: s}, InSearch: true, Incomplete: runner.ErrSilent}
}

func (p *rareHang) Play(_ context.Context, _ play.Conditions, scripts ...*script.Script) []*play.Recording {
	if slices.ContainsFunc(scripts[0].Steps, func(s script.Step) bool { return s.IsRequest() }) {
		p.left--
	}
	if p.left == 0 {
		return []*play.Recording{hung(scripts[0])}
	}
	return []*play.Recording{{}}
}

func TestNodeFailureGetsReplaysForEachAttempt(t *testing.T) {
	for _, c := range []struct {
		attempts string
		hangsAt  int
		doubt    string
	}{
		{"1", 3, ""},
		{"1", 4, "the node's failure did not repeat in 3 replays on new servers"},
		{"5", 15, ""},
		{"5", 16, "the node's failure did not repeat in 15 replays on new servers"},
	} {
		s, err := script.Parse("race", "purgelab script 1\nattempts "+c.attempts+"\npurge\nrestart all\n")
		require.NoError(t, err)
		j := &Judge{Reducer: reduce.New(&rareHang{left: c.hangsAt}, &config.Config{}, play.NewOutput(&config.Options{}))}
		require.Equal(t, c.doubt, j.doubtNodeFailure(t.Context(), hung(s), false))
	}
}
