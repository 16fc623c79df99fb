package live

import (
	"context"

	"purgelab/internal/batch"
	"purgelab/linearizability/probe/internal/config"
)

// clusterLimit has an element for each running cluster. It is nil unless adapter.Search.ClustersPerCore applies.
//
// The batches, the comparisons and the shrinking each start their own brokers. Together they can overload the machine
// until requests time out, which causes yet more replays.
type clusterLimit chan struct{}

// newClusterLimit takes the user's number of jobs, unless that is 0, for the number of cores.
func newClusterLimit(c *config.Config, jobs int) clusterLimit {
	perCore := c.Adapter.Search.ClustersPerCore
	if perCore == 0 || c.Nodes == 1 || !c.Local() {
		return nil
	}
	return make(clusterLimit, perCore*batch.Jobs(jobs))
}

// enter waits until a further cluster may run, or ctx is done. The caller must call leave once that cluster has stopped.
func (l clusterLimit) enter(ctx context.Context) (leave func()) {
	if l == nil {
		return func() {}
	}
	select {
	case l <- struct{}{}:
		return func() { <-l }
	case <-ctx.Done():
		return func() {}
	}
}
