package sim

import (
	"fmt"
	"math/rand/v2"
)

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

// extremes is the random source of Options.ExtremeTimeouts. It clears or sets the top byte of every other number, which
// decides a draw from a small range. The other bits stay random, because a replica also draws IDs.
type extremes struct{ rand *rand.Rand }

func (e extremes) Uint64() uint64 {
	const top = 0xff << 56
	n := e.rand.Uint64()
	switch e.rand.IntN(4) {
	case 0:
		return n &^ top
	case 1:
		return n | top
	}
	return n
}
