package probe

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
)

// Under the race detector, this test also covers the paths on which the scripts of a batch end early.
func TestSearchOfACorrectBrokerIsUndecidedAtAnyInterrupt(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	const rounds = 8
	random := rand.New(rand.NewPCG(77, 0))
	for round := range rounds {
		nodes, delay := 1+round%2*2, time.Duration(random.IntN(2000))*time.Millisecond
		t.Run(fmt.Sprint(nodes, " nodes after ", delay), func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			defer time.AfterFunc(delay, cancel).Stop()
			x := exhaustiveMock(t, streamProfile(), "", 0)
			x.Nodes, x.Faults, x.TimeLimit = nodes, []string{"kill", "restart"}, time.Hour
			r, err := x.Run(ctx)
			require.NoError(t, err)
			require.Equal(t, verdict.Undecided, r.Verdict, titles(r.Groups))
			require.True(t, r.Interrupted)
		})
	}
}
