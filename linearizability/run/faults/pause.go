package faults

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"purgelab/impl/sim"
)

func (f *Fault) checkTrigger() error {
	if f.Trigger != "" && !slices.Contains(sim.Triggers, f.Trigger) {
		return fmt.Errorf("kind pause: trigger %q: expected one of %v; omit it to pause at once", f.Trigger, sim.Triggers)
	}
	return nil
}

func (in *Injection) pause(f *Fault, ids []int) {
	in.c.Faults.Pause(ids[0], f.Trigger, f.For*sim.Millisecond, in.once(Pause))
}

// drawPause pauses a process, mostly a leader that awaits answers, and mostly until another has been elected.
func drawPause(n int, at int64, r *rand.Rand) []Fault {
	f := Fault{At: at, For: 250 + r.Int64N(350), Kind: Pause, Replicas: []int{0}}
	f.Trigger = oneOf(r, sim.SendsReadIndex, sim.SendsReadIndex, sim.SendsReadIndex, sim.SendsEntries, sim.SendsTransfer, "")
	if f.Trigger == "" {
		f.Replicas = pickReplicas(n, 1, r)
	}
	return []Fault{f}
}
