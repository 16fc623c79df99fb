package faults

import (
	"math/rand/v2"
	"slices"

	"purgelab/impl/sim"
	"purgelab/impl/vfs/faultfs"
)

// startsIncarnations reports whether a power loss of all replicas can start a new incarnation from a base.
func (t Target) startsIncarnations() bool { return t.Unsynced && !t.Unordered }

func (in *Injection) rotBase(f *Fault, _ []int) {
	in.scheduleRepair(f, in.c.Faults.RotBase(rand.New(rand.NewPCG(f.Draw, 0)), func(id int) {
		in.countEffect(RotBase)
		if !f.Live {
			in.c.Crash([]int{id}, false, lostBaseDown)
		}
		in.changed()
	}))
}

// drawCorruptSuccession cuts all power, and corrupts a file while the next incarnation copies its base. Or it
// corrupts the record of the finished copy afterwards.
func drawCorruptSuccession(n int, at int64, r *rand.Rand) []Fault {
	const succession = 500 // milliseconds until the next incarnation has usually started
	outage := Fault{At: at, For: 20, Kind: PowerLoss, Replicas: pickReplicas(n, n, r)}
	rot := Fault{At: at, For: succession, Kind: RotBase, Draw: r.Uint64N(1 << 30), Live: r.IntN(3) == 0}
	if r.IntN(6) == 0 {
		rot = Fault{At: at + succession, For: 20, Kind: Rot, Replicas: outage.Replicas[:1], Record: "base", Draw: rot.Draw}
	}
	return []Fault{outage, rot}
}

// drawOutageAfterBadReads makes a replica give up an intact log because of corrupt reads, and cuts the power
// of all others, and sometimes its own, before it has rejoined. The next incarnation may then need that log. The
// replica meets the corruption either at a restart, or when it serves a client.
func drawOutageAfterBadReads(n int, at int64, r *rand.Rand) []Fault {
	const serving, rejoining = 180, 350
	powerless := pickReplicas(n, n, r)
	ids := []int{1 + r.IntN(n)}
	rule := faultfs.New(faultfs.BitFlip)
	rule.Op, rule.Path, rule.Times, rule.Arg = "read", oneOf(r, partitionDir+"gen-*/seg-*.log", partitionDir+"segments/seg-*.log"), 0, r.IntN(400)
	trigger, cutAt := Fault{At: at + r.Int64N(50), For: 5, Kind: ProcessCrash, Replicas: ids}, at
	if r.IntN(2) == 0 {
		trigger, cutAt = Fault{At: at, For: 30, Kind: Elect, Replicas: ids}, at+serving
	}
	if r.IntN(2) == 0 {
		powerless = slices.DeleteFunc(powerless, func(id int) bool { return id == ids[0] })
	}
	outageAt := cutAt + rejoining + 10
	return []Fault{
		{At: at, For: outageAt - at - 10, Kind: Lie, Replicas: ids, Rule: rule.String()},
		{At: cutAt, For: rejoining + 20, Kind: Partition, Replicas: ids},
		trigger,
		{At: outageAt, For: 20, Kind: PowerLoss, Replicas: powerless},
	}
}

// drawOvertakenJoin cuts a replica's power twice while messages are delayed. Its request to join under its
// first new member ID may then arrive after that of the second.
func drawOvertakenJoin(n int, at int64, r *rand.Rand) []Fault {
	first := Fault{At: at, For: 5, Kind: PowerLoss, Replicas: []int{1 + r.IntN(n)}}
	second := first
	second.At += 20 + r.Int64N(20)
	return []Fault{first, {At: at, For: second.At - at, Kind: Storm, Network: &sim.Network{Slow: 0.5, SlowDelay: 80 * sim.Millisecond}}, second}
}
