package sim

import (
	"fmt"

	"purgelab/impl/replica"
)

const (
	// spacePeriod is how long a disk stays full, or not full.
	spacePeriod = 700 * Millisecond
	// diskReserve is the reserved space in bytes, so small that some snapshots do not fit.
	diskReserve = 1000
)

// spaceOf returns the function that reports a machine's free disk space to its replicas. That
// function reports a full disk for a random Options.FullDisks percent of the time. Writes still
// succeed then, as they do in the space that a real server keeps in reserve.
func (c *Cluster) spaceOf(m *machine) func() replica.Space {
	if c.o.FullDisks == 0 {
		return nil
	}
	period, draw := int64(-1), 0
	return func() replica.Space {
		if now := c.now / spacePeriod; now != period {
			period, draw = now, Split(c.o.Seed, fmt.Sprintf("space-%d-%d", m.ID, now)).IntN(100)
		}
		if draw < c.o.FullDisks {
			return replica.Space{Spare: -1, Reserve: diskReserve}
		}
		return replica.Space{Spare: 1 << 40, Reserve: diskReserve}
	}
}
