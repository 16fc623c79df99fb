// Package effects presents what happened in simulated runs: the faults that were
// injected and the counters of sim.Effects.
package effects

import (
	"slices"

	"purgelab/impl/sim"
	"purgelab/linearizability/report"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
)

// Summary returns the few counts that show how hard some runs were. It omits those that are zero.
func Summary(e *sim.Effects) []report.Counter {
	return slices.DeleteFunc([]report.Counter{
		{Name: "network messages lost", N: e.Lost + e.Partitioned},
		{Name: "process crashes", N: e.ProcessCrashes},
		{Name: "power losses", N: e.PowerLosses},
		{Name: "failed disk calls", N: e.DiskFaults},
		{Name: "disks corrupted or replaced", N: e.Rotten + e.Replaced + e.Foreign},
		{Name: "leader changes", N: e.LeaderChanges},
		{Name: "snapshots installed", N: Count(e, "transfers completed")},
		{Name: "new incarnations", N: e.Incarnations},
		{Name: "acknowledged operations lost", N: e.LostAcked},
	}, func(c report.Counter) bool { return c.N == 0 })
}

// Ineffective names the kinds of fault that the settings allow, but that never took effect.
func Ineffective(s *run.Settings, injected map[faults.Kind]int) (names []string) {
	for _, k := range s.FaultKinds() {
		if injected[k] == 0 {
			names = append(names, string(k))
		}
	}
	return names
}

// Counters lists every kind of fault and every event counter of the simulator, with their counts, for
// the HTML report.
func Counters(injected map[faults.Kind]int, e *sim.Effects) []report.Counter {
	var out []report.Counter
	for _, k := range faults.Kinds {
		out = append(out, report.Counter{Group: "injected faults", Name: string(k), N: injected[k]})
	}
	e.Each(func(name string, n int) {
		out = append(out, report.Counter{Group: "observed events", Name: Label(name), N: n})
	})
	return out
}

// Count returns the value of the simulator's event counter with the given name.
func Count(e *sim.Effects, name string) (count int) {
	e.Each(func(counter string, n int) {
		if counter == name {
			count = n
		}
	})
	return count
}
