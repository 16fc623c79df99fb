// Package effects presents what happened in simulated runs: the faults that were
// injected and the counters of sim.Effects.
package effects

import (
	"slices"
	"strings"

	"purgelab/impl/sim"
	"purgelab/linearizability/faults"
	"purgelab/linearizability/report"
	"purgelab/linearizability/run"
)

// crashes lists the fault kinds that crash a node.
var crashes = []faults.Kind{faults.ProcessCrash, faults.PowerLoss, faults.CrashAt, faults.CrashAmid}

// disks are the kinds of fault that cause disk errors or corruption.
var disks = []faults.Kind{faults.DiskFault, faults.Rot, faults.Misdirect, faults.FlipRead, faults.Lie, faults.ReplaceDisk, faults.ForeignDisk, faults.ReplacePlane, faults.RotPlane}

// causes maps a counter of sim.Effects to the kinds of fault that can raise it. A counter without an
// entry can rise under any run settings.
var causes = map[string][]faults.Kind{
	"messages lost":                                {faults.Storm},
	"messages duplicated":                          {faults.Storm},
	"messages slowed":                              {faults.Storm},
	"messages cut off":                             {faults.Partition, faults.Isolate},
	"messages to the dead":                         slices.Concat(crashes, disks),
	"slow syncs":                                   {faults.SlowDisk},
	"process crashes":                              {faults.ProcessCrash, faults.CrashAt, faults.CrashAmid},
	"power losses":                                 {faults.PowerLoss, faults.CrashAt, faults.CrashAmid},
	"power losses with unsynced data":              {faults.PowerLoss, faults.CrashAt, faults.CrashAmid},
	"crashes at a disk call":                       {faults.CrashAt},
	"crashes in recovery":                          {faults.CrashAt},
	"crashes amid a topic's purge":                 {faults.CrashAmid},
	"restarts":                                     slices.Concat(crashes, disks),
	"failed disk calls":                            disks,
	"restarts over a disk":                         disks,
	"rotten bytes of the journal":                  {faults.Rot, faults.Misdirect},
	"rotten bytes of messages":                     {faults.Rot, faults.Misdirect},
	"rotten bytes of bookmarks":                    {faults.Rot, faults.Misdirect},
	"rotten bytes of records":                      {faults.Rot, faults.Misdirect},
	"misdirected writes":                           {faults.Misdirect, faults.Lie},
	"lost writes":                                  {faults.Lie},
	"bits flipped in writes":                       {faults.Lie},
	"bits flipped in reads":                        {faults.FlipRead, faults.Lie},
	"stale reads":                                  {faults.Lie},
	"disks replaced":                               {faults.ReplaceDisk},
	"foreign disks put in":                         {faults.ForeignDisk},
	"foreign disks refused":                        {faults.ForeignDisk},
	"disks of the plane replaced":                  {faults.ReplacePlane},
	"rotten bytes of the plane":                    {faults.RotPlane},
	"replicas of the plane that lost their memory": {faults.ReplacePlane, faults.RotPlane},
	"replicas of the plane rejoined":               {faults.ReplacePlane, faults.RotPlane},
	"replicas stopped by them":                     disks,
	"replicas that lost their memory":              slices.Concat(crashes, disks),
	"suspects rejoined":                            slices.Concat(crashes, disks),
	"memberships changed":                          slices.Concat(crashes, disks),
	"incarnations begun":                           slices.Concat(crashes, disks),
	"acknowledged operations lost":                 slices.Concat(crashes, disks),
	"proposals dropped":                            {faults.DropProposals},
	"chunks flipped in a transfer":                 {faults.SpoilTransfer},
	"manifests flipped in a transfer":              {faults.SpoilTransfer},
	"late messages of a transfer":                  {faults.SpoilTransfer},
	"replicas of deleted partitions":               nil, // caused by --recreate, not by a fault
	"partitions created again":                     nil,
	"requests for deleted partitions":              nil,
}

// recreation names the simulator's event counters that deleting and re-creating a partition
// (--recreate) can raise, even in a run without faults.
var recreation = []string{"replicas of deleted partitions", "partitions created again", "requests for deleted partitions"}

// needsCompaction reports whether a counter of sim.Effects can rise only if the run compacts its
// journals (--compact-ops).
func needsCompaction(effect string) bool {
	return effect == "journals compacted" || strings.Contains(effect, "transfer")
}

// Relevant returns the counts that are worth showing for a simulated run: the injected faults by
// kind, and then the simulator's event counters in e. It omits a zero count if the run's settings
// make that fault or event impossible.
func Relevant(s *run.Settings, injected map[faults.Kind]int, e *sim.Effects) []report.Counter {
	kinds := s.FaultKinds()
	var out []report.Counter
	for _, k := range faults.Kinds {
		if injected[k] > 0 || slices.Contains(kinds, k) {
			out = append(out, report.Counter{Name: "fault " + string(k), N: injected[k]})
		}
	}
	e.Each(func(name string, n int) {
		by, caused := causes[name]
		possible := !caused || slices.ContainsFunc(by, func(k faults.Kind) bool { return slices.Contains(kinds, k) }) ||
			s.Recreate > 0 && slices.Contains(recreation, name)
		if needsCompaction(name) {
			possible = possible && s.CompactOps > 0
		}
		if n > 0 || possible {
			out = append(out, report.Counter{Name: Label(name), N: n})
		}
	})
	return out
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
