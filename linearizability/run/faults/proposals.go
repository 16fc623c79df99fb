package faults

import "math/rand/v2"

// LoseProposals adds faults that drop Raft proposals to a fault schedule, so that the same leader
// must propose a purge again. It does so with probability 1/2, and only if the class argument is
// Retry or Swarm. Pass a separate random generator, so that the other faults do not change.
func (p *Plan) LoseProposals(class Class, n int, span int64, r *rand.Rand) {
	if class != Retry && class != Swarm || r.IntN(2) == 0 {
		return
	}
	for range 1 + r.IntN(4) {
		p.Faults = append(p.Faults, Fault{At: warmUp + r.Int64N(max(1, span-warmUp)), For: 20 + r.Int64N(200), Kind: DropProposals, Replicas: pickReplicas(n, 1, r)})
	}
}
