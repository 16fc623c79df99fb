package faults

import (
	"math/rand/v2"

	"purgelab/impl/sim"
)

// Swarm enables a random half of the kinds of fault, and a random half of the kinds of request. Two given kinds
// coincide more often when few others are enabled.
//
// See Groce et al., Swarm Testing, 2012.
const Swarm Class = "swarm"

// swarmGenerators create the faults for swarm testing, in which each run uses a random subset of
// the fault types. Each generator is enabled or disabled independently.
var swarmGenerators = []generator{
	single(func(n int, at int64, r *rand.Rand) Fault { return draw(Partition, Swarm, n, at, r) }),
	single(func(n int, at int64, r *rand.Rand) Fault { return draw(Isolate, Swarm, n, at, r) }),
	single(func(n int, at int64, r *rand.Rand) Fault { return draw(Storm, Swarm, n, at, r) }),
	single(func(n int, at int64, r *rand.Rand) Fault { return draw(SlowDisk, Swarm, n, at, r) }),
	single(func(n int, at int64, r *rand.Rand) Fault { return draw(ProcessCrash, Swarm, n, at, r) }),
	single(func(n int, at int64, r *rand.Rand) Fault { return draw(PowerLoss, Swarm, n, at, r) }),
	single(func(n int, at int64, r *rand.Rand) Fault { return draw(CrashAt, PowerOff, n, at, r) }),
	single(func(n int, at int64, r *rand.Rand) Fault { return draw(CrashAt, Process, n, at, r) }),
	func(n int, at int64, r *rand.Rand) []Fault { return drawElectionFaults(Swarm, n, at, r) },
	single(drawStorage),
	single(drawCorruption),
	single(drawDirSync),
	single(drawSyncError),
	single(drawRetry),
	drawLeaderChange,
	single(drawSecond),
	single(drawTopic),
}

func drawSwarm(n int, span int64, r *rand.Rand) *Plan {
	p := new(Plan)
	var on []generator
	for len(on) == 0 {
		for _, d := range swarmGenerators {
			if r.IntN(2) == 0 {
				on = append(on, d)
			}
		}
	}
	if r.IntN(2) == 0 {
		p.Network = sim.Network{Loss: pick(r, 0, 0.002, 0.02), Duplicate: pick(r, 0.01, 0.05), Slow: pick(r, 0, 0.01, 0.05)}
	}
	gap := pick(r, 150, 300, 700)
	for at := r.Int64N(int64(gap)); at < span; at += 1 + r.Int64N(2*int64(gap)) {
		p.Faults = append(p.Faults, on[r.IntN(len(on))](n, at, r)...)
	}
	return p
}
