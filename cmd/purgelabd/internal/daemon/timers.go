package daemon

import (
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"purgelab/impl/host"
	"purgelab/impl/node"
)

// timerFlags are the flags that set Raft's timers.
type timerFlags struct {
	set                   *pflag.FlagSet
	tick, electionTimeout time.Duration
}

func (f *timerFlags) define(fs *pflag.FlagSet) {
	f.set = fs
	fs.DurationVar(&f.electionTimeout, "election-timeout", node.DefaultElectionTicks*node.DefaultTick,
		"how long a leader may be silent, as it is during an fsync, before it is replaced")
	fs.DurationVar(&f.tick, "tick", node.DefaultTick,
		fmt.Sprintf("Raft tick; given without --election-timeout, it also sets that to %d ticks", host.ElectionTicks))
}

// electionTicks returns the election timeout, rounded up to whole heartbeat intervals. The tick must be positive.
func (f *timerFlags) electionTicks() (int, error) {
	if f.set.Changed("tick") && !f.set.Changed("election-timeout") {
		return host.ElectionTicks, nil
	}
	heartbeat := host.HeartbeatTicks * f.tick
	if f.electionTimeout < 2*heartbeat || f.electionTimeout > time.Hour {
		return 0, fmt.Errorf("--election-timeout must be between %d ticks (%v) and 1h", 2*host.HeartbeatTicks, 2*heartbeat)
	}
	return int((f.electionTimeout+heartbeat-1)/heartbeat) * host.HeartbeatTicks, nil
}
