package faults

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"purgelab/impl/sim"
)

// This file has the entries of a plan that check a state before it can heal: Seal, Trials, StayDown and StopRequests.
// PurgeNext and Reseed let a run leave that state in another way.

func (f *Fault) checkCue(replicas int) error {
	switch {
	case f.When != "" && !slices.Contains(sim.Cues(), f.When):
		return fmt.Errorf("when %q: expected one of %v", f.When, sim.Cues())
	case f.By < 0 || f.By > replicas:
		return fmt.Errorf("by %d: expected a replica from 1 to %d", f.By, replicas)
	case f.By != 0 && f.When == "":
		return fmt.Errorf("by %d: it names the replica that gives a cue, so add when", f.By)
	}
	return nil
}

func (f *Fault) checkUntimed() error {
	if f.For != 0 {
		return fmt.Errorf("kind %s: it has no duration, so omit for", f.Kind)
	}
	return nil
}

// Prepare sets the options of the simulator that the plan needs.
func (p *Plan) Prepare(o *sim.Options) {
	o.DiskFaults = p.Storage()
	for i := range p.Faults {
		f := &p.Faults[i]
		o.Features = o.Features || f.When != "" || f.Kind == Trials
		o.LateDuplicates = o.LateDuplicates || f.Kind == RepeatMessages
		if f.Kind == Trials && (o.ProbesFrom == 0 || f.At*sim.Millisecond < o.ProbesFrom) {
			o.ProbesFrom = max(1, f.At*sim.Millisecond)
		}
	}
}

func (in *Injection) seal(f *Fault, ids []int) {
	switch {
	case in.stopped:
	case in.c.Plane() == nil: // only the leader of the metadata plane takes the command
		in.c.After(sim.Tick, func() { in.seal(f, ids) })
	case in.c.SealPartitions():
		in.countEffect(Seal)
	}
}

func (in *Injection) makeTrials(f *Fault, ids []int) {
	in.c.MakeTrials(ids[0], f.For*sim.Millisecond, rand.New(rand.NewPCG(f.Draw, 0)))
	in.countEffect(Trials)
}

func (in *Injection) stopRequests(*Fault, []int) {
	if in.Requests != nil {
		in.Requests.Stop()
		in.countEffect(StopRequests)
	}
}

func (in *Injection) purgeNext(*Fault, []int) {
	if in.Requests != nil {
		in.Requests.PurgeNext()
		in.countEffect(PurgeNext)
	}
}

func (in *Injection) stayDown(_ *Fault, ids []int) {
	if in.c.Faults.StayDown(ids[0]) {
		in.countEffect(StayDown)
	}
}

func (in *Injection) reseed(f *Fault, _ []int) {
	in.c.Reseed(f.Draw)
	in.countEffect(Reseed)
}
