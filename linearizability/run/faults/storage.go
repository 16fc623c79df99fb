package faults

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"purgelab/impl/sim"
	"purgelab/impl/vfs/faultfs"
)

// Storage fails disk calls, loses unsynced data and corrupts synced data. Process crashes and power losses then
// expose the damage.
const Storage Class = "storage"

// silent lists the disk faults that do damage without returning an error.
var silent = []faultfs.Action{faultfs.DropWrite, faultfs.Misdirect, faultfs.BitFlip, faultfs.StaleRead}

// partitionDir is the directory of partition 0. Silent disk faults, which damage data without returning
// an error, are confined to it, because the simulator corrupts at most one partition on each machine.
const partitionDir = "p0/"

func (f *Fault) checkRule() error {
	r, err := faultfs.Parse(f.Rule)
	switch {
	case err != nil:
		return fmt.Errorf("rule: %w", err)
	case f.Kind == Lie && (!slices.Contains(silent, r.Action) || !strings.HasPrefix(r.Path, partitionDir)):
		return fmt.Errorf("rule %q: expected one of %v with a path that begins with %s", f.Rule, silent, partitionDir)
	}
	return nil
}

// breakDisks executes a DiskFault on the given machines. It counts as effective if a disk call failed.
func (in *Injection) breakDisks(f *Fault, ids []int) {
	rule := mustParse(f.Rule)
	once := in.once(DiskFault)
	var undo []func()
	for _, id := range ids {
		undo = append(undo, in.c.Faults.BreakDisk(id, rule, once))
	}
	in.scheduleRepair(f, func() {
		for _, m := range undo {
			m()
		}
	})
}

func mustParse(rule string) faultfs.Rule {
	r, err := faultfs.Parse(rule)
	if err != nil {
		panic(err) // the rule came from Parse or Draw
	}
	return r
}

// once returns a callback to run whenever a fault of kind k takes effect. The callback adds the
// fault to the run's statistics only once, however often it runs.
func (in *Injection) once(k Kind) func() {
	hit := false
	return func() {
		if !hit {
			hit = true
			in.countEffect(k)
		}
	}
}

// lie injects a silent disk fault.
func (in *Injection) lie(f *Fault, ids []int) {
	if undo := in.c.Faults.Deceive(ids[0], 0, mustParse(f.Rule), in.once(Lie)); undo != nil {
		in.scheduleRepair(f, undo)
	}
}

// corrupt damages a replica's synced data, or the metadata file that f.Record names. It then
// restarts the replica's process, unless f.Live is set.
func (in *Injection) corrupt(f *Fault, ids []int) {
	id, r := ids[0], rand.New(rand.NewPCG(f.Draw, 0))
	what := ""
	switch {
	case f.Kind == FlipRead:
		var undo func()
		if undo, what = in.c.Faults.FlipRead(id, 0, r, in.once(FlipRead)); what != "" {
			in.scheduleRepair(f, undo)
		}
	case f.Kind == Misdirect:
		what = in.c.Faults.Misplace(id, 0, r)
	case f.Record != "":
		what = in.c.Faults.Damage(id, in.c.Latest(0), f.Record, r)
	default:
		what = in.c.Faults.Rot(id, 0, r)
	}
	if what == "" {
		return
	}
	if f.Kind != FlipRead {
		in.countEffect(f.Kind)
	}
	if !f.Live {
		in.c.Crash([]int{id}, false, f.For*sim.Millisecond/2)
	}
}

// diskLabels are the labels of the disk calls that may fail. The steps of a purge are listed more
// than once, so that they are drawn more often.
var diskLabels = []string{"purge", "purge", "purge.begin", "purge.switch", "purge.complete", "purge.reclaim", "checkpoint", "checkpoint.record", "segment", "bookmark", "journal", "journal.roll", ""}

// drawStorage generates a period of disk errors, or corruption.
func drawStorage(n int, at int64, r *rand.Rand) Fault {
	f := Fault{At: at, For: 100 + r.Int64N(900), Kind: DiskFault, Replicas: pickReplicas(n, 1, r)}
	label := diskLabels[r.IntN(len(diskLabels))]
	rule := faultfs.New(faultfs.FailBefore)
	rule.Nth, rule.Times = 1+r.IntN(12), 1+r.IntN(4)
	switch r.IntN(14) {
	case 0, 1:
		rule.Label = label
	case 2, 3:
		rule.Action, rule.Label = faultfs.FailAfter, label
	case 4:
		rule.Action, rule.Label = faultfs.NoSpace, label
	case 5:
		rule = faultfs.New(faultfs.ShortWrite)
		rule.Label, rule.Arg, rule.Nth = label, r.IntN(80), 1+r.IntN(6)
	case 6, 7:
		rule.Action = []faultfs.Action{faultfs.SyncForget, faultfs.SyncEvict}[r.IntN(2)]
		rule.Label, rule.Times = label, 1
	case 8:
		rule.Action, rule.Op = []faultfs.Action{faultfs.FailBefore, faultfs.FailAfter}[r.IntN(2)], "syncdir"
	case 9:
		rule.Op, rule.Path = "read", []string{"seg-*.log", "bookmarks-*.log", "p0/journal/*.log", "marker", "checkpoint"}[r.IntN(5)]
	case 10:
		// The fault lasts long enough that the leader must step down.
		rule.Label, rule.Nth, rule.Times = "purge", 1, 0
		f.Replicas, f.For = []int{0}, 2000+r.Int64N(2000)
	default:
		return drawCorruption(n, at, r)
	}
	f.Rule = rule.String()
	return f
}

// dataFiles matches the files in which silent corruption may be injected: the segment and bookmark
// files. A replica can always detect damage there. Recent data can be compared with the journal.
// Older data is covered by a checkpoint, so damage to it cannot pass for a torn write.
var dataFiles = []string{partitionDir + "gen-*/seg-*.log", partitionDir + "gen-*/seg-*.log", partitionDir + "gen-*/bookmarks-*.log", partitionDir + "segments/seg-*.log"}

// drawCorruption generates damage to durable data.
func drawCorruption(n int, at int64, r *rand.Rand) Fault {
	f := Fault{At: at, For: 10 + r.Int64N(200), Replicas: pickReplicas(n, 1, r), Live: r.IntN(2) == 0}
	f.Kind = []Kind{Rot, Rot, Misdirect, FlipRead, Lie, Lie}[r.IntN(6)]
	if f.Kind != Lie {
		f.Draw = r.Uint64N(1 << 30)
		if f.Live {
			f.For = 1000 // time for the replica to read the damaged data
		}
		return f
	}
	f.For, f.Live = 200+r.Int64N(800), false
	rule := faultfs.New(silent[r.IntN(len(silent))])
	rule.Path, rule.Nth, rule.Times = dataFiles[r.IntN(len(dataFiles))], 1+r.IntN(4), 1+r.IntN(2)
	switch rule.Action {
	case faultfs.Misdirect:
		rule.Arg = []int{512, 4096, -512, 44, -44}[r.IntN(5)]
	case faultfs.BitFlip:
		rule.Op = []string{"read", "write"}[r.IntN(2)]
		rule.Arg, rule.Bit = r.IntN(400), r.IntN(8)
	}
	f.Rule = rule.String()
	return f
}
