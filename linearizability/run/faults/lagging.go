package faults

import "math/rand/v2"

// drawLaggingReplica partitions or stops a replica for so long that, with compaction, it
// needs a state transfer. Five times in six it also interrupts the transfer, by a crash or
// a power loss on either side or by a partition.
func drawLaggingReplica(n int, at int64, r *rand.Rand) []Fault {
	behind := Fault{At: at, For: 300 + r.Int64N(400), Kind: []Kind{Partition, ProcessCrash, PowerLoss}[r.IntN(3)], Replicas: []int{1 + r.IntN(n)}}
	amid := Fault{At: at + behind.For, For: 20 + r.Int64N(100), Replicas: behind.Replicas}
	switch r.IntN(6) {
	case 0:
		return []Fault{behind}
	case 1:
		amid.At += 5 + r.Int64N(40)
		amid.Kind, amid.For = Partition, 100+r.Int64N(200)
	case 2: // the leader, which is usually the sender
		amid.At += 5 + r.Int64N(40)
		amid.Kind, amid.Replicas = []Kind{ProcessCrash, PowerLoss}[r.IntN(2)], []int{0}
	default:
		amid.Kind, amid.Power, amid.After = CrashAt, r.IntN(2) == 0, r.IntN(2) == 0
		amid.Label, amid.Call, amid.Within = installSteps[r.IntN(len(installSteps))], 1+r.IntN(6), 150+r.Int64N(150)
	}
	return []Fault{behind, amid}
}

// installSteps lists the places at which a crash may be injected into the receiver of a snapshot.
// Each is a prefix of the labels with which the replica's code tags its disk calls.
var installSteps = []string{"transfer", "transfer", "transfer.offer", "transfer.home", "member", "journal.begin", "segment", "checkpoint"}
