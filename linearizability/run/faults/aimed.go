package faults

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"

	"purgelab/impl/sim"
	"purgelab/impl/vfs/faultfs"
)

// Aimed repeats up to three kinds of fault, mostly at the steps of a purge, a recovery or a snapshot install. The affected
// replica often becomes the leader afterwards, because clients read only from the leader.
const Aimed Class = "aimed"

// Target describes the cluster for which DrawAimed plans, so that few faults wait for a step that
// never comes.
type Target struct {
	Replicas int
	// Steps are prefixes of the labels of a purge's disk calls. The default is those of all designs.
	Steps []string
	// Compacts means that a replica which falls behind needs a snapshot.
	Compacts bool
	// Unsynced means that some writes are acknowledged before their fsync.
	Unsynced bool
	// Unordered means that each replica purges on its own, when it learns of the intent.
	Unordered bool
	// Stores means that some replicas keep their messages in a store.
	Stores bool
	// Seals means that a fault of the kind Seal can take effect.
	Seals bool
}

// weighted is a generator with its relative chance of being part of a plan.
type weighted struct {
	weight int
	draw   generator
}

// generators returns the generators that can affect t, each as many times as its weight.
func (t Target) generators() []generator {
	list := []weighted{
		{5, t.crashInPurge}, {4, t.failInPurge}, {2, t.crashInRetry}, {1, drawTwoCrashes}, {1, drawWriteErrors},
		{1, single(drawSyncError)}, {1, single(drawCorruption)}, {2, single(drawBadReads)}, {1, single(drawDamage)}, {1, single(drawRetry)},
	}
	if t.Replicas > 1 {
		list = append(list, []weighted{
			{4, t.deposeInPurge}, {3, drawReturningLeader}, {1, drawDeposal}, {1, drawLeaderChange}, {3, drawCatchUp}, {3, single(drawLoss)},
		}...)
	}
	if t.Replicas > 1 && t.Compacts {
		list = append(list, []weighted{{3, drawLossyTransfer}, {5, drawInterruptedInstall}, {2, drawSlowReplicas}, {3, drawShortLag}}...)
	}
	if t.Unsynced {
		list = append(list, []weighted{{4, crash(everyone, true)}, {5, drawDivergedOutage}, {1, crash(minority, true)}}...)
	}
	return byWeight(list)
}

func byWeight(list []weighted) (out []generator) {
	for _, g := range list {
		out = append(out, slices.Repeat([]generator{g.draw}, g.weight)...)
	}
	return out
}

// DrawAimed generates a plan of the class Aimed for clients that would need span milliseconds
// without faults.
func DrawAimed(t Target, span int64, r *rand.Rand) *Plan {
	t.defaults()
	p := drawAimedNetwork(r)
	all := t.generators()
	enabled := make([]generator, 1+r.IntN(3))
	for i := range enabled {
		enabled[i] = oneOf(r, all...)
	}
	t.repeat(p, enabled, span, r)
	return p
}

func (t *Target) defaults() {
	if len(t.Steps) == 0 {
		t.Steps = purgeSteps
	}
}

func drawAimedNetwork(r *rand.Rand) *Plan {
	return &Plan{Network: sim.Network{Loss: pick(r, 0, 0, 0, 0.01), Duplicate: pick(r, 0, 0.05), Slow: pick(r, 0, 0, 0.02)}}
}

// repeat fills a plan with faults from the enabled generators, one after another.
func (t Target) repeat(p *Plan, enabled []generator, span int64, r *rand.Rand) {
	for at := warmUp/2 + r.Int64N(minPause); at < denseSpans*span; at += minPause/2 + r.Int64N(2*minPause) {
		drawn := oneOf(r, enabled...)(t.Replicas, at, r)
		for _, f := range drawn {
			if at = max(at, f.At+f.For); f.Kind == CrashAt {
				at += minPause // for the call to come
			}
		}
		if ids := drawn[0].Replicas; t.Replicas > 1 && len(ids) > 0 && ids[0] != 0 && r.IntN(2) == 0 {
			at += r.Int64N(minPause)
			drawn = append(drawn, Fault{At: at, For: 30, Kind: Elect, Replicas: []int{ids[0]}})
		}
		p.Faults = append(p.Faults, drawn...)
	}
	slices.SortStableFunc(p.Faults, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
}

// crashAt returns a short crash at one of the first disk calls that have the label. One in three is
// repeated during the recovery.
func crashAt(label string, replicas []int, at int64, r *rand.Rand) Fault {
	f := Fault{
		At: at, For: 1 + r.Int64N(30), Kind: CrashAt, Replicas: replicas,
		Label: label, Call: 1 + r.IntN(6), After: r.IntN(2) == 0, Power: r.IntN(2) == 0,
	}
	if r.IntN(3) == 0 {
		f.Again = 1 + r.IntN(20)
	}
	return f
}

// crashInPurge crashes replicas at a step of a purge.
func (t Target) crashInPurge(n int, at int64, r *rand.Rand) []Fault {
	return []Fault{crashAt(oneOf(r, t.Steps...), pickReplicas(n, crashCount(n, r), r), at, r)}
}

// failInPurge fails a step of a purge, and then cuts the power, which undoes what the step left unsynced.
func (t Target) failInPurge(n int, at int64, r *rand.Rand) []Fault {
	rule := faultfs.New(oneOf(r, faultfs.FailBefore, faultfs.FailBefore, faultfs.FailAfter))
	rule.Label, rule.Nth, rule.Times = oneOf(r, t.Steps...), 1+r.IntN(2)*r.IntN(6), r.IntN(2)*r.IntN(3)
	failure := Fault{At: at, For: 50 + r.Int64N(200), Kind: DiskFault, Replicas: []int{1 + r.IntN(n)}, Rule: rule.String()}
	return []Fault{failure, {At: at + failure.For, For: 1 + r.Int64N(30), Kind: PowerLoss, Replicas: failure.Replicas}}
}

// crashInRetry keeps failing a different step of a purge on each replica, and then crashes it during
// a retry. The failed calls take effect, and most are the renames that commit a step.
func (t Target) crashInRetry(n int, at int64, r *rand.Rand) (out []Fault) {
	const retrying = 200
	first := r.IntN(len(t.Steps))
	for id := 1; id <= n; id++ {
		rule := faultfs.New(faultfs.FailAfter)
		rule.Label, rule.Op, rule.Times = t.Steps[(first+id)%len(t.Steps)], oneOf(r, "", "rename", "rename", "rename"), 0
		anyStep, _, _ := strings.Cut(rule.Label, ".")
		inRetry := crashAt(anyStep, []int{id}, at+retrying, r)
		inRetry.Call = 1 + r.IntN(10)
		out = append(out, Fault{At: at, For: retrying + minPause, Kind: DiskFault, Replicas: []int{id}, Rule: rule.String()}, inRetry)
	}
	return out
}

// deposeInPurge makes a follower the leader while disk errors keep it from finishing a purge. It then
// repeats the purge, after the messages that the old leader has appended meanwhile.
func (t Target) deposeInPurge(n int, at int64, r *rand.Rand) []Fault {
	rule := faultfs.New(faultfs.FailBefore)
	rule.Label, rule.Times = oneOf(r, t.Steps...), 0
	failure := Fault{At: at, For: 100 + r.Int64N(150), Kind: DiskFault, Replicas: []int{1 + r.IntN(n)}, Rule: rule.String()}
	return []Fault{failure, {At: at + failure.For - 10 - r.Int64N(30), For: 30, Kind: Elect, Replicas: failure.Replicas}}
}

// drawReturningLeader cuts a leader off until its proposals are lost, and then elects it again.
func drawReturningLeader(n int, at int64, r *rand.Rand) []Fault {
	elect := Fault{At: at, For: 30, Kind: Elect, Replicas: []int{1 + r.IntN(n)}}
	cut := Fault{At: at + elect.For + r.Int64N(50), For: 200 + r.Int64N(200), Kind: Partition, Replicas: elect.Replicas, OneWay: oneOf(r, "", "out")}
	again := elect
	again.At = cut.At + cut.For + minPause
	return []Fault{elect, cut, again}
}

// drawShortLag cuts a replica off for just long enough to need a snapshot.
func drawShortLag(n int, at int64, r *rand.Rand) []Fault {
	return []Fault{{At: at, For: 40 + r.Int64N(160), Kind: Partition, Replicas: []int{1 + r.IntN(n)}}}
}

// drawSlowReplicas slows down fsyncs, and half of the time reorders messages too. A follower then lags so
// little that log entries can overtake the snapshot that it is fetching.
func drawSlowReplicas(_ int, at int64, r *rand.Rand) []Fault {
	slow := Fault{At: at, For: 400 + r.Int64N(600), Kind: SlowDisk}
	if r.IntN(2) == 0 {
		return []Fault{slow}
	}
	return []Fault{slow, {At: at, For: slow.For, Kind: Storm, Network: &sim.Network{Slow: 0.1, SlowDelay: 20 * sim.Millisecond}}}
}

// drawBadReads flips a bit in what the leader reads from its data files.
func drawBadReads(_ int, at int64, r *rand.Rand) Fault {
	rule := faultfs.New(faultfs.BitFlip)
	rule.Op, rule.Path, rule.Times = "read", oneOf(r, dataFiles...), 3
	rule.Arg, rule.Bit = r.IntN(400), r.IntN(8)
	return Fault{At: at, For: 200, Kind: Lie, Replicas: []int{0}, Rule: rule.String()}
}

// drawCatchUp lets a replica miss the end of a term, and cuts its power while it catches up.
func drawCatchUp(n int, at int64, r *rand.Rand) []Fault {
	ids := pickReplicas(n, n, r)
	behind := Fault{At: at, For: 60 + r.Int64N(100), Kind: Partition, Replicas: []int{ids[0]}}
	elect := Fault{At: at + behind.For - 20, For: 20, Kind: Elect, Replicas: []int{ids[1]}}
	loss := crashAt("journal.sync", behind.Replicas, at+behind.For, r)
	loss.Call, loss.After, loss.Power = 1+r.IntN(3), false, true
	return []Fault{behind, elect, loss}
}

// drawInterruptedInstall makes a replica need a snapshot, and crashes it at any call of the install. It
// may stay down for so long that the next snapshot differs from the one that it has staged.
func drawInterruptedInstall(n int, at int64, r *rand.Rand) []Fault {
	behind := Fault{At: at, For: 150 + r.Int64N(200), Kind: Partition, Replicas: []int{1 + r.IntN(n)}}
	amid := crashAt(oneOf(r, "transfer", "transfer", "transfer.checkpoint", "journal.begin", "replica.member"), behind.Replicas, at+behind.For, r)
	if amid.Label == "transfer" {
		amid.Call = 1 + r.IntN(40)
	}
	amid.For += r.Int64N(2) * r.Int64N(300)
	return []Fault{behind, amid}
}

func oneOf[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }
