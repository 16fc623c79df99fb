package faults

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"purgelab/impl/sim"
	"purgelab/impl/vfs/faultfs"
)

// Dense repeats two or three kinds of short fault many times. It finds bugs that need the same rare event twice, such
// as a second snapshot transfer or change of leader.
const Dense Class = "dense"

// repeated is a fault that recurs throughout a run under the fault class Dense. It holds the mean
// pause between occurrences, and the function that generates each.
type repeated struct {
	pause int64
	draw  generator
}

var repeatable = []repeated{
	{80, drawReadErrors}, {80, drawWriteErrors}, {80, drawWriteErrors}, {500, drawDeposal},
	{150, drawLossyTransfer}, {150, drawLossyTransfer}, {300, drawTwoCrashes}, {400, single(drawLoss)},
	{1200, crash(everyone, true)}, {800, drawDivergedOutage},
}

// denseSpans is the factor by which a Dense plan lasts longer than other plans, because its many
// faults slow the clients down.
const denseSpans = 3

func drawDense(n int, span int64, r *rand.Rand) *Plan {
	p := &Plan{Network: sim.Network{Loss: pick(r, 0, 0, 0.01, 0.05), Duplicate: pick(r, 0, 0.02), Slow: pick(r, 0, 0.02)}}
	for range 2 + r.IntN(2) {
		kind := repeatable[r.IntN(len(repeatable))]
		for at := warmUp + r.Int64N(kind.pause); at < denseSpans*span; at += 1 + r.Int64N(2*kind.pause) {
			for _, f := range kind.draw(n, at, r) {
				p.Faults = append(p.Faults, f)
				at = max(at, f.At+f.For)
			}
		}
	}
	slices.SortStableFunc(p.Faults, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
	return p
}

// drawReadErrors generates a fault that fails a few disk reads of a running or restarting replica.
func drawReadErrors(n int, at int64, r *rand.Rand) []Fault {
	rule := faultfs.New(faultfs.FailBefore)
	rule.Op, rule.Nth, rule.Times = "read", 1+r.IntN(4), 1+r.IntN(3)
	f := Fault{At: at, For: 100, Kind: DiskFault, Replicas: pickReplicas(n, 1, r)}
	if r.IntN(3) > 0 {
		rule.Path = "seg-*.log"
		f.Rule = rule.String()
		return []Fault{f}
	}
	rule.Op, rule.Nth, rule.Times = []string{"read", "open", "list"}[r.IntN(3)], 1+r.IntN(16), 1
	f.Replicas, f.Rule = []int{1 + r.IntN(n)}, rule.String()
	return []Fault{{At: at, For: 10, Kind: ProcessCrash, Replicas: f.Replicas}, f}
}

// retriedSteps names the disk operations that a replica retries after an I/O error. Each name
// matches the label with which the replica's code tags those disk calls for fault injection.
var retriedSteps = []string{
	"segment", "segment.roll", "bookmark", "bookmark.rewrite", "checkpoint", "checkpoint.record", "checkpoint.names",
	"purge", "purge.switch", "purge.complete", "purge.reclaim", "transfer", "journal.compact", "replica",
}

// drawWriteErrors generates a fault that makes one kind of disk call fail a few times, so that the
// replica does other work before its retry of that call succeeds.
func drawWriteErrors(n int, at int64, r *rand.Rand) []Fault {
	rule := faultfs.New([]faultfs.Action{faultfs.FailBefore, faultfs.FailBefore, faultfs.FailAfter, faultfs.SyncForget}[r.IntN(4)])
	rule.Label, rule.Nth, rule.Times = retriedSteps[r.IntN(len(retriedSteps))], 1+r.IntN(4), 1+r.IntN(2)
	return []Fault{{At: at, For: 200, Kind: DiskFault, Replicas: pickReplicas(n, crashCount(n, r), r), Rule: rule.String()}}
}

// FailSteps adds recurring disk errors to a fault schedule, to test a replica's retries. It picks
// some of the disk operations that replicas retry, and fails them throughout the run. The first
// argument is how many to pick. A schedule without disk errors stays unchanged. Pass a separate
// random generator, so that the other faults do not change.
func (p *Plan) FailSteps(steps, n int, span int64, r *rand.Rand) {
	if !slices.Contains(p.Kinds(), DiskFault) {
		return
	}
	const period = 400
	for range steps {
		rule := faultfs.New(faultfs.FailBefore)
		rule.Label, rule.Times = retriedSteps[r.IntN(len(retriedSteps))], 1
		for at := int64(warmUp); at < span; at += period {
			rule.Nth = 1 + r.IntN(4)
			p.Faults = append(p.Faults, Fault{At: at, For: period - 1, Kind: DiskFault, Replicas: []int{r.IntN(2) * r.IntN(n+1)}, Rule: rule.String()})
		}
	}
}

// drawDeposal generates a fault that removes the leader while it has proposals that it cannot
// commit.
func drawDeposal(_ int, at int64, r *rand.Rand) []Fault {
	deaf := Fault{At: at, For: 40, Kind: Partition, Replicas: []int{0}, OneWay: []string{"in", "in", "out"}[r.IntN(3)]}
	return []Fault{deaf, {At: at + deaf.For, For: 5 + r.Int64N(50), Kind: ProcessCrash, Replicas: []int{0}}}
}

// drawLossyTransfer generates faults that make a replica fall behind and, half of the time, drop
// messages during its state transfer.
func drawLossyTransfer(n int, at int64, r *rand.Rand) []Fault {
	out := drawLaggingReplica(n, at, r)
	if r.IntN(2) == 0 {
		out = append(out, Fault{At: at + out[0].For, For: 150, Kind: Storm, Network: &sim.Network{Loss: 0.2}})
	}
	return out
}

// drawTwoCrashes generates a process crash before an fsync, and a power loss soon after the restart.
func drawTwoCrashes(n int, at int64, r *rand.Rand) []Fault {
	first := Fault{
		At: at, For: 5, Kind: CrashAt, Replicas: []int{1 + r.IntN(n)}, Within: 100,
		Label: rareSteps[r.IntN(len(rareSteps))], Call: 1 + r.IntN(6), After: true,
	}
	return []Fault{first, {At: at + 30 + r.Int64N(200), For: 5 + r.Int64N(50), Kind: PowerLoss, Replicas: first.Replicas}}
}

// drawDivergedOutage generates faults that isolate the leader, and then cut the power of all
// machines soon after the others have elected a new leader, while the logs still differ.
func drawDivergedOutage(n int, at int64, r *rand.Rand) []Fault {
	cut := Fault{At: at, For: 150 + r.Int64N(500), Kind: Partition, Replicas: []int{0}}
	return []Fault{cut, {At: at + cut.For - 1, For: 20 + r.Int64N(100), Kind: PowerLoss, Replicas: pickReplicas(n, n, r)}}
}
