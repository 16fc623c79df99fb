package faults

import "math/rand/v2"

// LoseProposals adds DropProposals faults to half of the plans of the classes Retry and Swarm.
// These faults drop Raft proposals, so that the same leader must propose a purge again. Pass a
// separate random generator, so that the rest of the plan does not change.
func (p *Plan) LoseProposals(class Class, n int, span int64, r *rand.Rand) {
	if class != Retry && class != Swarm || r.IntN(2) == 0 {
		return
	}
	for range 1 + r.IntN(4) {
		p.Faults = append(p.Faults, Fault{At: warmUp + r.Int64N(max(1, span-warmUp)), For: 20 + r.Int64N(200), Kind: DropProposals, Replicas: pickReplicas(n, 1, r)})
	}
}
