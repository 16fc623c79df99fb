package sim

import "fmt"

// clock is a machine's clock during one boot: how far it is ahead of simulated time, and how often it
// ticks.
type clock struct {
	ahead int64 // offset from simulated time, in microseconds
	tick  int64 // simulated microseconds between two ticks
}

// setClock chooses a random clock offset and tick rate for a machine when it boots. Both stay fixed
// until the next boot, so the wall clock never goes back while a process runs. It may go back across
// a restart, or from one leader to the next.
func (c *Cluster) setClock(m *machine) {
	m.clock = clock{tick: Tick}
	if c.o.ClockSkew == 0 && c.o.ClockDrift == 0 {
		return
	}
	r := Split(c.o.Seed, fmt.Sprintf("clock-%d-%d", m.ID, m.epoch))
	drift := Tick * int64(c.o.ClockDrift) / 100
	m.clock = clock{ahead: r.Int64N(c.o.ClockSkew + 1), tick: Tick - drift + r.Int64N(2*drift+1)}
}
