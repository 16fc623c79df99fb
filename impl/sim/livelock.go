package sim

import (
	"fmt"

	"purgelab/model/op"
)

// Replicas whose logs have diverged can exchange messages without end, and every heartbeat starts
// another such exchange. Simulated time then almost stops, so a time limit would never end the run.
// The number of steps is limited instead, far above what correct replicas need.
const (
	spareSteps     = 1_000_000
	stepsPerTick   = 20  // for each client and each replica, including the metadata plane's
	stepsPerAnswer = 200 // for each machine
)

// checkLivelock fails the run if the replicas have taken far more steps than correct ones would need.
func (c *Cluster) checkLivelock(id, p int) {
	actors := uint64(c.o.Clients + c.o.Replicas*(c.o.Partitions+1))
	budget := spareSteps + uint64(c.now/Tick)*stepsPerTick*actors + c.answered*stepsPerAnswer*uint64(c.o.Replicas)
	if c.Steps > budget && len(c.Refusals) == 0 {
		err := fmt.Errorf("livelock: the cluster took %d steps for %d answers", c.Steps, c.answered)
		c.report(Refusal{Replica: id, Partition: op.Partition(p), Err: err, check: livelock})
	}
}
