package faults

import (
	"math/rand/v2"

	"purgelab/impl/sim"
)

func (in *Injection) loseMessages(f *Fault, ids []int) {
	if in.c.Faults.LoseMessages(ids[0], in.c.Latest(0), rand.New(rand.NewPCG(f.Draw, 0)), f.For*sim.Millisecond) {
		in.countEffect(LoseMessages)
	}
}

func drawLostMessages(n int, at int64, r *rand.Rand) []Fault {
	return []Fault{{At: at, For: 1 + r.Int64N(30), Kind: LoseMessages, Replicas: []int{1 + r.IntN(n)}, Draw: r.Uint64N(1 << 30)}}
}

func (in *Injection) slowStore(f *Fault, ids []int) {
	in.scheduleRepair(f, in.c.Faults.SlowStore(ids[0], in.once(SlowStore)))
}

func (t Target) installsIntoStores() bool { return t.Compacts && t.Stores }

// drawSlowStoreInInstall restarts a replica that needs a snapshot, with a slow store. A short network partition
// delays the install, so that it may overlap any of the background calls that follow a restart.
func drawSlowStoreInInstall(n int, at int64, r *rand.Rand) []Fault {
	down := Fault{At: at, For: 40 + r.Int64N(160), Kind: ProcessCrash, Replicas: []int{1 + r.IntN(n)}}
	apart := Fault{At: at + down.For, For: 1 + r.Int64N(150), Kind: Partition, Replicas: down.Replicas}
	return []Fault{down, apart, {At: apart.At, For: 300, Kind: SlowStore, Replicas: down.Replicas}}
}
