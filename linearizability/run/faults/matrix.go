package faults

import (
	"math/rand/v2"

	"purgelab/impl/sim"
	"purgelab/impl/vfs/faultfs"
)

// This file generates the classes of the guarantee matrix. Each fault begins after the
// machines of the previous one are up again, so a class of single power losses never has
// two at once. Usually the machines have time to recover, but sometimes the leader fails
// just as another machine returns.

// A generator creates one or two random faults for a cluster of n replicas, starting at the given
// time. Fault schedules are built by calling generators repeatedly.
type generator func(n int, at int64, r *rand.Rand) []Fault

var matrixGenerators = map[Class]generator{
	Retry: single(drawRetry), LeaderChange: drawLeaderChange,
	OneProcess: crash(one, false), PowerOne: crash(one, true), PowerMinority: crash(minority, true),
	PowerMajority: crash(majority, true), PowerAll: crash(everyone, true),
	DirSync: single(drawDirSync), SyncError: single(drawSyncError), Damaged: single(drawDamage), Second: single(drawSecond), Topic: single(drawTopic), Transfer: drawLaggingReplica,
}

const (
	// warmUp is the time by which a cluster has a leader and the clients have started.
	warmUp = 350
	// minPause is the minimum time between two calls of a generator.
	minPause = 100
)

// single wraps a function that creates one random fault, so that it returns a slice of that one fault.
func single(draw func(n int, at int64, r *rand.Rand) Fault) generator {
	return func(n int, at int64, r *rand.Rand) []Fault { return []Fault{draw(n, at, r)} }
}

func (draw generator) plan(p *Plan, n int, span int64, r *rand.Rand) {
	for at := warmUp + r.Int64N(150); at < span; at += minPause + r.Int64N(150) {
		for _, f := range draw(n, at, r) {
			p.Faults = append(p.Faults, f)
			at = f.At + f.Within + f.For
		}
	}
}

func one(int) int        { return 1 }
func minority(n int) int { return max(1, (n-1)/2) }
func majority(n int) int { return n/2 + 1 }
func everyone(n int) int { return n }

// purgeSteps are the labels of the disk calls of a purge, in all designs.
var purgeSteps = []string{
	"purge", "purge", "purge", "purge.begin", "purge.switch", "purge.complete", "purge.reclaim",
	"purge.frontier", "purge.segment", "purge.reset", "purge.bookmark", "purge.gen", "checkpoint", "segment", "",
}

// crash returns a function that creates random crashes. Most are set to happen at a disk call
// during a purge. One crash in four is followed, as soon as its machines are up again, by a second
// crash that includes the leader.
func crash(count func(n int) int, power bool) generator {
	return func(n int, at int64, r *rand.Rand) []Fault {
		k := count(n)
		f := Fault{At: at, For: 20 + r.Int64N(150), Kind: ProcessCrash, Replicas: pickReplicas(n, k, r)}
		if power {
			f.Kind = PowerLoss
		}
		switch v := r.IntN(8); {
		case v < 2:
			next := f
			next.At, next.Replicas = at+f.For+2+r.Int64N(40), withLeader(n, k, r)
			return []Fault{f, next}
		case v < 7:
			f = atPurgeStep(f, power, r)
		}
		return []Fault{f}
	}
}

// atPurgeStep turns f into a crash at a random step of a purge.
func atPurgeStep(f Fault, power bool, r *rand.Rand) Fault {
	f.Kind, f.Power, f.After = CrashAt, power, r.IntN(2) == 0
	f.Label, f.Call, f.Within = purgeSteps[r.IntN(len(purgeSteps))], 1+r.IntN(6), 150+r.Int64N(150)
	return f
}

// withLeader chooses k of the n replicas as the targets of a fault, including the leader. The leader is
// not known until the fault begins, so the result uses the ID 0 for it, unless k equals n. If a replica
// that is also listed by ID is the leader by then, the fault hits only k-1 replicas.
func withLeader(n, k int, r *rand.Rand) []int {
	if k == n {
		return pickReplicas(n, n, r)
	}
	return append([]int{0}, pickReplicas(n, n, r)[:k-1]...)
}

func drawSecond(n int, at int64, r *rand.Rand) Fault {
	f := Fault{At: at, For: 20 + r.Int64N(150), Replicas: pickReplicas(n, 1, r)}
	f = atPurgeStep(f, r.IntN(2) == 0, r)
	f.Again = 1 + r.IntN(2)*r.IntN(3)
	return f
}

func drawTopic(n int, at int64, r *rand.Rand) Fault {
	return Fault{At: at, For: 20 + r.Int64N(100), Kind: CrashAmid, Replicas: pickReplicas(n, 1, r), Power: r.IntN(2) == 0, Within: 400}
}

// drawRetry generates a fault that provokes retries: it briefly drops all replies, or duplicates
// and delays messages.
func drawRetry(n int, at int64, r *rand.Rand) Fault {
	if r.IntN(3) == 0 {
		return Fault{At: at, For: 100 + r.Int64N(200), Kind: Storm, Network: &sim.Network{Duplicate: 0.3, Loss: 0.02, Slow: pick(r, 0, 0.1)}}
	}
	return Fault{At: at, For: 150 + r.Int64N(200), Kind: Isolate, OneWay: "out", Replicas: pickReplicas(n, n, r)}
}

// drawLeaderChange creates a network partition that isolates the leader. Half of the time it first
// isolates a random replica, and reconnects that replica just as the leader is cut off.
func drawLeaderChange(n int, at int64, r *rand.Rand) []Fault {
	var out []Fault
	if r.IntN(2) == 0 && n > 1 {
		f := Fault{At: at, For: 50 + r.Int64N(200), Kind: Partition, Replicas: []int{1 + r.IntN(n)}}
		out = append(out, f)
		at += f.For
	}
	return append(out, Fault{At: at, For: 500 + r.Int64N(600), Kind: Partition, Replicas: []int{0}, OneWay: []string{"", "", "in", "out"}[r.IntN(4)]})
}

func drawDirSync(n int, at int64, r *rand.Rand) Fault {
	rule := faultfs.New([]faultfs.Action{faultfs.FailBefore, faultfs.FailAfter}[r.IntN(2)])
	rule.Op = "syncdir"
	return onDisk(n, at, rule, r)
}

func drawSyncError(n int, at int64, r *rand.Rand) Fault {
	rule := faultfs.New([]faultfs.Action{faultfs.SyncForget, faultfs.SyncEvict}[r.IntN(2)])
	return onDisk(n, at, rule, r)
}

// onDisk generates a fault that fails one or two disk calls of one machine, half of the time during
// a purge.
func onDisk(n int, at int64, rule faultfs.Rule, r *rand.Rand) Fault {
	if r.IntN(2) == 0 {
		rule.Label = "purge"
	}
	rule.Nth, rule.Times = 1+r.IntN(3), 1+r.IntN(2)
	return Fault{At: at, For: 250 + r.Int64N(250), Kind: DiskFault, Replicas: pickReplicas(n, 1, r), Rule: rule.String()}
}

// drawDamage generates a fault that corrupts one of a replica's small metadata files, preferring
// those that a purge writes.
func drawDamage(n int, at int64, r *rand.Rand) Fault {
	return Fault{At: at, For: 20 + r.Int64N(150), Kind: Rot, Replicas: pickReplicas(n, 1, r), Record: []string{"*", "*", "*", "purge.*", "marker"}[r.IntN(5)], Draw: r.Uint64N(1 << 30)}
}
