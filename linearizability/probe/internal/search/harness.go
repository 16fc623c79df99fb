package search

import (
	"context"
	"time"

	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/play"
)

// Harness is a subject that brings its own player, such as a log in a Go test. Its search has the plan of package
// crashstate, and runs the required trials even after its time limit.
type Harness struct {
	play.Player
	// Configure sets the plan's exported fields.
	Configure func(*crashstate.Plan)
	// AfterFailure is the time after the first failure in which further scripts begin.
	AfterFailure time.Duration
}

// Run is like Exhaustive.Run. It does not validate x.Options, because the player starts the nodes.
func (h *Harness) Run(ctx context.Context, x *Exhaustive) (*SweepResult, error) {
	return x.explore(ctx, &config.Config{Options: x.Options}, func(config.Config, *play.Output, int) play.Player { return h.Player }, h)
}
