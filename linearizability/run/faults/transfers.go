package faults

import (
	"math/rand/v2"

	"purgelab/impl/sim"
)

// SpoilTransfers adds a fault that corrupts or delays snapshot transfer messages. It does so for
// three in four plans, and only if class is All, Swarm, Mixed or Aimed. Pass a separate random generator,
// so that the rest of the plan does not change.
func (p *Plan) SpoilTransfers(class Class, span int64, r *rand.Rand) {
	if class != All && class != Swarm && class != Mixed && class != Aimed || r.IntN(4) == 0 {
		return
	}
	p.Faults = append(p.Faults, Fault{
		At: r.Int64N(1 + span/4), For: span/4 + r.Int64N(1+span), Kind: SpoilTransfer,
		Transfers: &sim.Spoil{Chunk: pick(r, 0, 0.1, 0.4), Manifest: pick(r, 0, 0.2, 0.6), Late: pick(r, 0.5, 1)},
	})
}

// corruptTransfers corrupts and delays snapshot transfer messages for the duration of fault f. The
// run's fault statistics include the fault only if some message was affected.
func (in *Injection) corruptTransfers(f *Fault, _ []int) {
	before := in.c.Effects.Moves
	in.c.Links.SpoilTransfers(*f.Transfers)
	in.scheduleRepair(f, func() {
		in.c.Links.SpoilTransfers(sim.Spoil{})
		if m := &in.c.Effects.Moves; m.FlippedChunks > before.FlippedChunks || m.FlippedManifests > before.FlippedManifests || m.Late > before.Late {
			in.countEffect(SpoilTransfer)
		}
	})
}
