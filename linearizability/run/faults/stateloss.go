package faults

import (
	"math/rand/v2"
	"slices"

	"purgelab/impl/sim"
)

// Memory makes a machine forget its state: the disk of its partitions or of the metadata plane is replaced, corrupted
// or swapped with a foreign one. Crashes and network partitions come between those faults.
const Memory Class = "memory"

// stateLoss is a pseudo-kind that stands for any fault that destroys or replaces a machine's stored
// state. Random fault generation can pick it like any kind, and then substitutes one such fault. It
// never appears in a fault schedule.
const stateLoss Kind = "loss"

// stateLosses are the kinds of fault that destroy or replace a machine's stored state. A kind that
// is listed twice is drawn twice as often.
var stateLosses = []Kind{ReplaceDisk, ReplaceDisk, ForeignDisk, ReplacePlane, RotPlane}

// drawLoss generates a fault that destroys or replaces a machine's stored state.
func drawLoss(n int, at int64, r *rand.Rand) Fault {
	f := Fault{At: at, For: 20 + r.Int64N(400), Kind: stateLosses[r.IntN(len(stateLosses))], Replicas: pickReplicas(n, 1, r)}
	switch f.Kind {
	case ForeignDisk:
		f.Whose = sim.Whoses[r.IntN(len(sim.Whoses))]
	case RotPlane:
		f.Draw, f.Live = r.Uint64N(1<<30), r.IntN(2) == 0
	}
	return f
}

// LoseMemory adds one to three faults to a fault schedule that make a machine forget its data, by
// destroying or replacing what is on its disk. It does so with probability 1/2, and only if the
// class argument is All, Storage or Swarm. Pass a separate random generator, so that the other
// faults do not change.
func (p *Plan) LoseMemory(class Class, n int, span int64, r *rand.Rand) {
	if class != All && class != Storage && class != Swarm || r.IntN(2) == 0 {
		return
	}
	for range 1 + r.IntN(3) {
		p.Faults = append(p.Faults, drawLoss(n, warmUp+r.Int64N(max(1, span-warmUp)), r))
	}
}

// LoseBases adds a fault that strikes while a partition recovers from data loss: it wipes the
// machine whose log the other replicas are about to copy. The fault stays pending until the time
// given by span. It is added with probability 1/3, and only if the class argument is All, Storage,
// Memory, Mixed or Aimed. Pass a separate random generator, so that the other faults do not change.
func (p *Plan) LoseBases(class Class, span int64, r *rand.Rand) {
	if class != All && class != Storage && class != Memory && class != Mixed && class != Aimed || r.IntN(3) > 0 {
		return
	}
	p.Faults = append(p.Faults, Fault{At: warmUp, For: max(1, span-warmUp), Kind: LoseBase})
}

// loseBase injects a second data loss while a partition recovers from a first. In that recovery, all
// replicas copy the log of one machine. The fault wipes that machine's disk before any copy is complete.
func (in *Injection) loseBase(f *Fault, _ []int) {
	stop := in.c.Faults.LoseBase(lostBaseDown, in.once(LoseBase))
	in.scheduleRepair(f, stop)
}

// lostBaseDown is how long a machine stays down after a fault has wiped its disk while the other
// replicas were copying its log (see LoseBase).
const lostBaseDown = 60 * sim.Millisecond

// Losing returns the plan's kinds of fault that leave a replica with an empty disk. They require a
// design in which such a replica can rejoin.
func (p *Plan) Losing() []Kind {
	return slices.DeleteFunc(p.Kinds(), func(k Kind) bool { return k != ReplaceDisk })
}

// Keeping returns a copy of the plan without the faults that replace a replica's disk with an empty
// one.
func (p *Plan) Keeping() *Plan {
	kept := *p
	kept.Faults = slices.DeleteFunc(slices.Clone(p.Faults), func(f Fault) bool { return f.Kind == ReplaceDisk })
	return &kept
}

// loseState executes a fault that destroys or replaces the stored state of one machine.
func (in *Injection) loseState(f *Fault, ids []int) {
	id, down := ids[0], f.For*sim.Millisecond
	switch f.Kind {
	case ReplaceDisk:
		if in.c.Faults.ReplaceDisk(id, down) {
			in.countEffect(f.Kind)
		}
	case ReplacePlane:
		if in.c.Faults.ReplacePlaneDisk(id, down) {
			in.countEffect(f.Kind)
		}
	case ForeignDisk:
		if undo := in.c.Faults.ForeignDisk(id, f.Whose, down/4); undo != nil {
			in.countEffect(f.Kind)
			in.scheduleRepair(f, undo)
			return
		}
	case RotPlane:
		if in.c.Faults.RotPlane(id, rand.New(rand.NewPCG(f.Draw, 0))) != "" {
			in.countEffect(f.Kind)
			if !f.Live {
				in.c.Crash([]int{id}, false, down)
			}
		}
	}
	in.scheduleRepair(f, func() {})
}
