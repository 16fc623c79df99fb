package faults

import (
	"fmt"
	"math/rand/v2"

	"purgelab/impl/sim"
)

// Class is a fault profile: it selects the kinds of fault that Draw generates. docs/reference/faults.md shows the first
// paragraph of each one's comment.
type Class string

const (
	// None injects no fault. It is the default of `run`.
	None Class = "none"
	// Network cuts replicas off from each other or from the clients, and loses, duplicates and delays messages.
	Network Class = "network"
	// Process kills processes, sometimes at a chosen disk call, and makes fsyncs slow.
	Process Class = "process"
	// PowerOff cuts the power of machines, sometimes at a chosen disk call or during an election, and makes fsyncs slow.
	PowerOff Class = "power"
	// All combines `network`, `process`, `power`, `elections` and `storage`.
	All Class = "all"
	// Elections cuts the power of the leader, delays messages so that candidates overlap, and cuts the power of
	// a voter while it syncs its vote.
	Elections Class = "elections"
)

// Classes lists the fault classes: the named sets of faults from which Draw can generate a random
// fault schedule.
var Classes = append([]Class{None, Network, Process, PowerOff, All, Elections, Storage, Cleanup, Memory, Swarm, Mixed, Dense, Aimed, Rare}, Matrix[1:]...)

// crashSteps lists the places at which a random crash may be injected. Each is a prefix of the
// labels with which the replica's code tags its disk calls. The disk calls of a purge match several
// entries, so that they are picked more often.
var crashSteps = []string{
	"", "", "purge", "purge", "purge.begin", "purge.switch", "purge.complete", "purge.reclaim", "checkpoint",
	"bookmark", "bookmark.rewrite", "segment", "segment.roll", "journal", "journal.sync", "journal.roll",
}

// electionFaults is a pseudo-kind that stands for several faults which together disturb a leader
// election. Random fault generation can pick it like any kind, and then expands it into real
// faults. It never appears in a fault schedule.
const electionFaults Kind = "ambush"

// Draw generates a random fault plan of the given class, which covers span milliseconds for a
// cluster of n replicas.
func Draw(class Class, n int, span int64, r *rand.Rand) (*Plan, error) {
	p := new(Plan)
	var kinds []Kind
	switch class {
	case None:
		return p, nil
	case Network:
		kinds = []Kind{Partition, Partition, Partition, Isolate, Storm}
	case Process:
		kinds = []Kind{ProcessCrash, ProcessCrash, CrashAt, CrashAt, SlowDisk}
	case PowerOff:
		kinds = []Kind{PowerLoss, PowerLoss, CrashAt, CrashAt, SlowDisk, electionFaults}
	case All:
		kinds = []Kind{Partition, Partition, Isolate, Storm, SlowDisk, ProcessCrash, ProcessCrash, PowerLoss, PowerLoss, CrashAt, CrashAt, CrashAt, electionFaults, DiskFault, DiskFault}
	case Storage:
		kinds = []Kind{DiskFault, DiskFault, DiskFault, DiskFault, DiskFault, DiskFault, ProcessCrash, PowerLoss, CrashAt, SlowDisk}
	case Elections:
		kinds = []Kind{electionFaults}
	case Memory:
		kinds = []Kind{stateLoss, stateLoss, stateLoss, Partition, ProcessCrash, PowerLoss, CrashAt}
	case Swarm:
		return drawSwarm(n, span, r), nil
	case Mixed:
		return drawMixed(n, span, r)
	case Dense:
		return drawDense(n, span, r), nil
	case Aimed:
		return DrawAimed(Target{Replicas: n, Compacts: true, Unsynced: true}, span, r), nil
	case Rare:
		return DrawRare(Target{Replicas: n, Compacts: true, Unsynced: true, Unordered: true}, span, r), nil
	case Cleanup:
		p.Faults = drawCleanups(n, span, r)
		return p, nil
	default:
		if draw := matrixGenerators[class]; draw != nil {
			draw.plan(p, n, span, r)
			return p, nil
		}
		return nil, fmt.Errorf("faults %q: expected one of %v", class, Classes)
	}
	if class == Network || class == All {
		p.Network = sim.Network{Loss: pick(r, 0, 0.002, 0.02), Duplicate: pick(r, 0, 0.01, 0.05), Slow: pick(r, 0, 0.01, 0.05)}
	}
	// The density of faults differs between runs. Dense faults interrupt recoveries, and
	// sparse ones let the cluster make progress.
	gap := []int64{150, 300, 700}[r.IntN(3)]
	if class == Elections {
		gap = 500
	}
	for at := r.Int64N(gap); at < span; at += 1 + r.Int64N(2*gap) {
		switch k := kinds[r.IntN(len(kinds))]; k {
		case electionFaults:
			p.Faults = append(p.Faults, drawElectionFaults(class, n, at, r)...)
		case stateLoss:
			p.Faults = append(p.Faults, drawLoss(n, at, r))
		default:
			p.Faults = append(p.Faults, draw(k, class, n, at, r))
		}
	}
	return p, nil
}

// drawElectionFaults stops the leader briefly, so that all replicas take part in the
// election. It delays messages, so that candidates overlap, and cuts the power of a voter
// while it syncs its vote.
func drawElectionFaults(class Class, n int, at int64, r *rand.Rand) []Fault {
	out := []Fault{{At: at, For: 1 + r.Int64N(10), Kind: PowerLoss, Replicas: []int{0}}}
	if class != PowerOff {
		out = append(out, Fault{At: at, For: 700, Kind: Storm, Network: &sim.Network{Slow: 0.7, SlowDelay: 100_000, Duplicate: 0.1}})
	}
	return append(out, Fault{
		At: at + 30 + r.Int64N(100), For: 1 + r.Int64N(3), Kind: CrashAt, Replicas: []int{1 + r.IntN(n)},
		Label: "journal.sync", Call: 1 + r.IntN(4)/3, Power: true,
	})
}

func draw(k Kind, class Class, n int, at int64, r *rand.Rand) Fault {
	f := Fault{At: at, For: 20 + r.Int64N(500), Kind: k}
	switch k {
	case DiskFault:
		return drawStorage(n, at, r)
	case Partition:
		f.Replicas = pickReplicas(n, 1+r.IntN(max(1, n/2)), r)
		f.OneWay = []string{"", "", "in", "out"}[r.IntN(4)]
		f.For += r.Int64N(700)
	case Isolate:
		f.Replicas = pickReplicas(n, 1, r)
	case Storm:
		f.Network = &sim.Network{Loss: pick(r, 0.05, 0.2, 0.4), Duplicate: pick(r, 0, 0.2, 0.4), Slow: pick(r, 0, 0.2, 0.5)}
	case SlowDisk:
	case ProcessCrash:
		f.Replicas = pickReplicas(n, crashCount(n, r), r)
	case PowerLoss:
		f.Replicas = pickReplicas(n, crashCount(n, r), r)
	case CrashAt:
		f.Replicas = pickReplicas(n, 1, r)
		f.Label = crashSteps[r.IntN(len(crashSteps))]
		f.Call = 1 + r.IntN(6)
		if f.Label == "" || f.Label == "journal" {
			f.Call = 1 + r.IntN(60)
		}
		f.After = r.IntN(2) == 0
		f.Power = class == PowerOff || (class == All || class == Memory) && r.IntN(2) == 0
		if r.IntN(2) == 0 {
			f.Again = 1 + r.IntN(12)
		}
		f.For = 5 + r.Int64N(200)
	}
	return f
}

// crashCount chooses how many machines go down together: usually one, sometimes all.
func crashCount(n int, r *rand.Rand) int {
	switch v := r.IntN(8); {
	case v < 5:
		return 1
	case v < 6:
		return n
	default:
		return 1 + r.IntN(n)
	}
}

// pickReplicas chooses k different replicas. If k is 1, it chooses the leader half of the
// time.
func pickReplicas(n, k int, r *rand.Rand) []int {
	if k == 1 && r.IntN(2) == 0 {
		return []int{0}
	}
	all := r.Perm(n)[:k]
	for i := range all {
		all[i]++
	}
	return all
}

func pick(r *rand.Rand, of ...float64) float64 { return oneOf(r, of...) }
