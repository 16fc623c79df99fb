package faults

import (
	"math/rand/v2"

	"purgelab/impl/sim"
)

// idleSpan is how long a machine is cut off so that it becomes idle, in milliseconds: a second on a slow clock, and the
// time to finish its work.
const idleSpan = 1500

// RotAtRest adds the given number of faults of that kind to the plan of a cluster of n replicas. They all hit one
// machine. Pass a separate random generator, so that the other faults do not change.
func (p *Plan) RotAtRest(count, n int, span int64, r *rand.Rand) {
	machine := []int{1 + r.IntN(n)}
	for range count {
		f := Fault{At: warmUp + r.Int64N(max(1, span-warmUp)), For: 1 + r.Int64N(100), Kind: RotAtRest, Replicas: machine, Draw: r.Uint64N(1 << 30)}
		if r.IntN(2) == 0 {
			f.Within, f.Power = idleSpan, r.IntN(2) == 0
			p.Faults = append(p.Faults,
				Fault{At: f.At, For: idleSpan, Kind: Partition, Replicas: machine},
				Fault{At: f.At, For: idleSpan, Kind: Isolate, Replicas: machine})
		}
		p.Faults = append(p.Faults, f)
	}
}

func (in *Injection) rotAtRest(f *Fault, ids []int) {
	r, down := rand.New(rand.NewPCG(f.Draw, 0)), f.For*sim.Millisecond
	if f.Within > 0 {
		in.scheduleRepair(&Fault{For: f.Within}, in.c.Faults.RotWhenIdle(ids[0], r, f.Power, down, in.once(RotAtRest)))
	} else if in.c.Faults.RotAfterShutdown(ids[0], r, down) != "" {
		in.countEffect(RotAtRest)
	}
}

// keepCopies keeps the disk as it is long before a fault, shortly before it, and at its beginning.
func (in *Injection) keepCopies(f *Fault) {
	for _, at := range []int64{f.At / 8, f.At / 2, f.At - f.At/16, f.At} {
		in.c.After(at*sim.Millisecond, func() { in.c.Faults.KeepCopy(in.replicas(f)[0]) })
	}
}
