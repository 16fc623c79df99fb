package faults

import (
	"math/rand/v2"

	"purgelab/impl/vfs/faultfs"
)

// Rare repeats one fault that the other profiles seldom reach, and sometimes one of `aimed`: a paused process, late purge
// intents, a lost fsync or segment file, a torn write, a slow store, corruption while a new incarnation starts, or a recovery
// or install that fails or meets the leftovers of an earlier attempt. Its plans may change between releases.
const Rare Class = "rare"

// DrawRare is like DrawAimed for the class Rare.
func DrawRare(t Target, span int64, r *rand.Rand) *Plan {
	t.defaults()
	list := []weighted{{2, drawLostSync}, {2, drawFailedRecovery}, {1, drawTornWrite}}
	for _, k := range table {
		if t.Replicas > 1 && (k.affects == nil || k.affects(t)) {
			list = append(list, k.draw)
		}
	}
	if t.Replicas > 1 && t.Compacts {
		list = append(list, []weighted{{5, drawAbandonedInstall}, {2, drawFailedInstall}}...)
	}
	if t.Replicas > 1 && t.startsIncarnations() {
		list = append(list, weighted{2, drawOvertakenJoin})
	}
	if t.Replicas > 1 && t.Compacts && t.Unsynced {
		list = append(list, weighted{2, drawOutageAfterBadReads})
	}
	if t.Replicas > 1 && t.Compacts && t.Unordered {
		list = append(list, weighted{6, drawLateLeader})
	}
	p, own := drawAimedNetwork(r), oneOf(r, byWeight(list)...)
	enabled := []generator{own, own}
	if r.IntN(2) == 0 {
		enabled = append(enabled, oneOf(r, t.generators()...))
	}
	t.repeat(p, enabled, span, r)
	return p
}

// drawLostSync lets one fsync lose its data, and cuts the power when a replica that carried on would have
// come to rely on that data.
func drawLostSync(n int, at int64, r *rand.Rand) []Fault {
	rule := faultfs.New(oneOf(r, faultfs.SyncForget, faultfs.SyncForget, faultfs.SyncEvict))
	rule.Label, rule.Nth = oneOf(r, "segment", "segment", "bookmark", "checkpoint", "journal", "purge", "transfer"), 1+r.IntN(2)
	failure := Fault{At: at, For: 100 + r.Int64N(150), Kind: DiskFault, Replicas: []int{1 + r.IntN(n)}, Rule: rule.String()}
	return []Fault{failure, {At: at + failure.For, For: 1 + r.Int64N(30), Kind: PowerLoss, Replicas: failure.Replicas}}
}

// drawFailedRecovery interrupts a replica's writes, and fails one disk call of the recovery that follows.
func drawFailedRecovery(n int, at int64, r *rand.Rand) []Fault {
	down := Fault{At: at, For: 5, Kind: oneOf(r, ProcessCrash, PowerLoss), Replicas: []int{1 + r.IntN(n)}}
	rule := faultfs.New(oneOf(r, faultfs.FailBefore, faultfs.FailBefore, faultfs.FailAfter))
	rule.Nth = 1 + r.IntN(oneOf(r, 15, 60))
	return []Fault{down, {At: at + 1, For: 20, Kind: DiskFault, Replicas: down.Replicas, Rule: rule.String()}}
}

// drawTornWrite cuts short every write to one kind of file, and crashes the replica before a retry can complete it.
func drawTornWrite(n int, at int64, r *rand.Rand) []Fault {
	rule := faultfs.New(faultfs.ShortWrite)
	rule.Label, rule.Arg, rule.Times = oneOf(r, "bookmark", "bookmark", "segment", "checkpoint", "purge"), 1+r.IntN(80), 0
	torn := Fault{At: at, For: 50 + r.Int64N(100), Kind: DiskFault, Replicas: []int{1 + r.IntN(n)}, Rule: rule.String()}
	return []Fault{torn, {At: at + torn.For - 1, For: 5, Kind: oneOf(r, ProcessCrash, ProcessCrash, PowerLoss), Replicas: torn.Replicas}}
}

// lastInstallSteps are the labels of the disk calls that a receiver makes when it has staged all messages.
var lastInstallSteps = []string{"transfer.names", "transfer.checkpoint", "journal.begin", "replica.member"}

// drawAbandonedInstall crashes a replica that has staged a whole snapshot, and keeps it down until the leader has
// another. The next install finds files of the first in its directory, and sometimes a corrupt manifest.
func drawAbandonedInstall(n int, at int64, r *rand.Rand) []Fault {
	behind := drawShortLag(n, at, r)[0]
	crash := Fault{At: at + behind.For, For: 50 + r.Int64N(250), Kind: CrashAt, Replicas: behind.Replicas, Label: oneOf(r, lastInstallSteps...), Call: 1}
	if r.IntN(8) > 0 {
		return []Fault{behind, crash}
	}
	return []Fault{behind, crash, {At: crash.At + crash.For, Kind: Rot, Replicas: behind.Replicas, Record: "offer", Draw: r.Uint64N(1 << 30), Live: true}}
}

// drawFailedInstall fails one disk call of a replica that installs a snapshot.
func drawFailedInstall(n int, at int64, r *rand.Rand) []Fault {
	behind := drawShortLag(n, at, r)[0]
	rule := faultfs.New(oneOf(r, faultfs.FailBefore, faultfs.FailAfter, faultfs.NoSpace))
	rule.Label, rule.Nth = "transfer", 1+r.IntN(30)
	if r.IntN(2) == 0 {
		rule.Label, rule.Nth = oneOf(r, lastInstallSteps...), 1+r.IntN(4)
	}
	return []Fault{behind, {At: at + behind.For, For: 150, Kind: DiskFault, Replicas: behind.Replicas, Rule: rule.String()}}
}
