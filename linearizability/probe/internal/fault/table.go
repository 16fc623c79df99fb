package fault

import (
	"math/rand/v2"
	"slices"
)

// Table lists every fault, in the order of the command's help. Options, scripts, shrinking and bug reports read
// the fields of each. Define a new fault in a file of its own, and list it here.
// TestReference -update then adds it to docs/reference/faults.md.
var Table = []*Fault{
	Kill, KillOne, KillLeader, KillAll, KillPurge, KillBookmark, Restart, Pause, Partition, Power, PowerOne, FsyncError,
	ErrorCall, KillCall, PowerCall, HoldCall, TraceCalls, Lag, Wipe, Command,
}

// These are the faults that --vary draws for any broker, and those that it adds for a cluster.
var (
	drawn          = []*Fault{KillAll, KillAll, KillAll, KillPurge, Restart, Kill, Power, FsyncError}
	drawnInCluster = []*Fault{KillLeader, Pause, Partition, Lag, Wipe, PowerOne}
)

var byName = map[string]*Fault{}

func init() {
	for _, f := range Table {
		byName[f.Name] = f
	}
}

// Names lists the faults that break something, and need no command of the user.
func Names() (names []string) {
	for _, f := range Table {
		if f.Needs&UserCommand == 0 && !f.Traces {
			names = append(names, f.Name)
		}
	}
	return names
}

// Draw returns the names of one or two random faults. If realDisk is set, they do not need the FUSE disk.
func Draw(r *rand.Rand, nodes int, realDisk bool) (names []string) {
	faults := slices.Clone(drawn)
	if nodes > 1 {
		faults = append(faults, drawnInCluster...)
	}
	pair := []*Fault{faults[r.IntN(len(faults))], append(faults, KillBookmark)[r.IntN(len(faults)+1)]}
	if r.IntN(2) == 0 || pair[0].ErasesNode || pair[1].ErasesNode {
		pair = pair[:1]
	}
	for _, f := range pair {
		if realDisk && f.Needs&FUSE != 0 {
			f = f.Simpler
		}
		names = append(names, f.Name)
	}
	return slices.Compact(names)
}
