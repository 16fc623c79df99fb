package faults

import "math/rand/v2"

func (in *Injection) delayIntents(f *Fault, ids []int) {
	in.scheduleRepair(f, in.c.Faults.DelayIntents(ids[0], in.once(DelayIntents)))
}

// drawLateLeader lets a replica catch up from a leader that has not learned of the latest purge.
func drawLateLeader(n int, at int64, r *rand.Rand) []Fault {
	behind := Fault{At: at, For: 100 + r.Int64N(150), Kind: Partition, Replicas: []int{1 + r.IntN(n)}}
	return []Fault{behind, {At: at, For: behind.For + 150, Kind: DelayIntents, Replicas: []int{0}}}
}
