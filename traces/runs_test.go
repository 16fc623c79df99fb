package traces_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/internal/suite"
	"purgelab/linearizability/run"
	"purgelab/traces"
	"purgelab/traces/tlc"
)

// judged lists runs whose traces the specification must accept. They cover each design, durability
// policy, design variant and group size, under faults.
var judged = []run.Settings{
	{Design: "ordered", Replicas: 1, Faults: "all", Seed: 1},
	{Design: "ordered", Replicas: 1, Faults: "power-all", Messages: "replicated", Seed: 31},
	{Design: "ordered", Replicas: 3, Faults: "all", Partitions: 2, Hold: true, Seed: 2},
	{Design: "ordered", Replicas: 3, Faults: "storage", Seed: 1050},
	{Design: "ordered", Replicas: 3, Faults: "power-all", Messages: "replicated", Bookmarks: "replicated", Seed: 6},
	{Design: "ordered", Replicas: 3, Faults: "power-all", Bookmarks: "replicated", Seed: 33},
	{Design: "ordered", Replicas: 3, Faults: "storage", Messages: "replicated", Bookmarks: "replicated", Seed: 1980},
	{Design: "ordered", Replicas: 5, Faults: "all", Messages: "replicated", Bookmarks: "replicated", Partitions: 2, Seed: 90},
	{Design: "ordered", Variant: "in-place", Replicas: 3, Faults: "all", CompactOps: 4, Seed: 10},
	{Design: "ordered", Variant: "in-place", Replicas: 3, Faults: "second-crash", Seed: 1, Ops: 100},
	joinerResumesCleanup,
	{Variant: "in-place", Faults: "dense", Messages: "replicated", Bookmarks: "replicated", Clients: 3, CompactOps: 16, Seed: 458, Ops: 500, // a new member refuses a request before its Rejoin
		Tune: "async-fsync=1,fsync-ms=20,clean-shutdown=1,power-probes=1,election-ticks=10,segment-bytes=65536,compact-bytes=1000,bookmark-slack=1,keys=1,full-disks=30,stalls=3,producers=100,repairs=1"},
	{Design: "advance", Replicas: 1, Faults: "storage", Messages: "replicated", Seed: 1790},
	{Design: "advance", Replicas: 1, Faults: "power", Bookmarks: "replicated", Seed: 14, Ops: 60}, // an incarnation inherits ops that were never reported
	{Design: "advance", Replicas: 3, Faults: "all", Messages: "replicated", Seed: 104},
	{Design: "advance", Replicas: 3, Faults: "all", Partitions: 2, Seed: 3},
	{Design: "advance", Replicas: 5, Faults: "power-all", Messages: "replicated", Bookmarks: "replicated", Seed: 211},
	{Design: "ordered", Replicas: 3, Faults: "all", CompactOps: 4, Seed: 10},
	{Design: "ordered", Replicas: 3, Faults: "power-all", Messages: "replicated", Bookmarks: "replicated", CompactOps: 4, Seed: 12},
	{Design: "ordered", Replicas: 3, Faults: "power", Messages: "replicated", CompactOps: 6, Seed: 7, Ops: 60}, // a replica reboots from a copied snapshot
	{Design: "advance", Replicas: 3, Faults: "memory", CompactOps: 4, Seed: 3},
	{Design: "reset-record", Replicas: 3, Faults: "all", Seed: 25},
	{Design: "reset-record", Replicas: 3, Faults: "cleanup", Partitions: 2, Seed: 19},
	{Design: "reset-record", Replicas: 1, Faults: "storage", Seed: 1},
	{Design: "reset-record", Replicas: 3, Faults: "power-all", Messages: "replicated", Bookmarks: "replicated", Seed: 1},
	{Design: "reset-record", Replicas: 5, Faults: "process", Messages: "replicated", CompactOps: 6, Seed: 6, Ops: 60}, // an op is reported after its leader has crashed
	{Design: "reset-record", Replicas: 5, Faults: "power-all", Variant: "keep-floor", Messages: "replicated", Bookmarks: "replicated", Seed: 2},
	{Design: "reset-record", Replicas: 3, Faults: "cleanup", Variant: "tagged-bookmarks,retry-sync", Seed: 2},
	{Design: "advance", Replicas: 3, Faults: "all", Seed: 2666, Ops: 60},                     // the first replica to apply an op gets a disk error
	{Design: "reset-record", Replicas: 3, Faults: "all", CompactOps: 6, Seed: 5106, Ops: 60}, // the same
	{Design: "ordered", Replicas: 3, Faults: "all", Seed: 83, Ops: 60},                       // a replica stops on corruption and rejoins
	{Design: "ordered", Replicas: 3, Faults: "process", Tune: "stores=1", Seed: 1, Ops: 150},
	{Design: "ordered", Replicas: 3, Faults: "process", Tune: "write-buffer=1000", Seed: 12, Ops: 150},
	{Design: "ordered", Replicas: 3, Faults: "power", Messages: "replicated", Tune: "clean-shutdown=1", Seed: 2, Ops: 100},
	{Design: "ordered", Replicas: 3, Faults: "dense", Bookmarks: "replicated", Clients: 2, CompactOps: 16, Seed: 110, Ops: 200, // a joining member restarts after replaying its base
		Tune: "async-fsync=1,power-probes=1,clock-skew-ms=30,clock-drift=30,sessions=8,segment-bytes=128,journal-bytes=256,stores=2,store-failures=1"},
	{Design: "advance", Replicas: 3, Faults: "dense", Messages: "replicated", Clients: 3, CompactOps: 8, Seed: 202, Ops: 200, // a new member crashes while it copies a snapshot
		Tune: "write-buffer=65536,preallocate=1,fsync-ms=8,clock-drift=30,election-ticks=15,sessions=8,payload-bytes=600,bookmark-slack=1,stores=1,store-failures=1"},
	{Design: "advance", Replicas: 3, Faults: "dense", Messages: "replicated", Bookmarks: "replicated", Positions: "bare", Clients: 3, CompactOps: 16, Seed: 458, Ops: 500, // and just after the copy
		Tune: "async-fsync=1,fsync-ms=20,clean-shutdown=1,power-probes=1,election-ticks=10,segment-bytes=65536,compact-bytes=1000,bookmark-slack=1,stores=1,keys=1,full-disks=30"},
	{Design: "advance", Replicas: 3, Faults: "process", Tune: "stores=2,write-buffer=1000", Seed: 2, Ops: 100},
	{Design: "reset-record", Replicas: 3, Faults: "process", Tune: "write-buffer=1000,clean-shutdown=1", Seed: 1, Ops: 100},
}

// In this run a new member with an empty journal crashes during a cleanup that its inherited log causes.
var joinerResumesCleanup = run.Settings{
	Variant: "in-place", Seed: 880004, Partitions: 3, Messages: "replicated", Bookmarks: "replicated", Clients: 3, Ops: 500, Faults: "dense", CompactOps: 4,
	Tune: "fsync-ms=20,election-ticks=15,segment-bytes=128,bookmark-slack=1,keys=20,full-disks=10,producers=30,stray-requests=5," +
		"topic-commands=1,plane-commands=50,repairs=1",
}

// Rejoin says that a replica has discarded its disk, so a boot that resumes a cleanup must not report one.
func TestResumedCleanupIsNoRejoin(t *testing.T) {
	r, err := run.Run(t.Context(), joinerResumesCleanup)
	require.NoError(t, err)
	type key struct{ replica, partition int }
	previous, joining, resumed := map[key]traces.Line{}, map[key]bool{}, 0
	for _, l := range traceOf(t, r).Lines {
		k := key{l.Replica, int(l.Partition)}
		if l.Action == traces.Boot && l.Kind == "begun" && joining[k] {
			require.NotEqual(t, traces.Rejoin, previous[k].Action)
			resumed++
		}
		previous[k], joining[k] = l, l.Action == traces.Rejoin || joining[k] && l.Action != traces.Joined
	}
	require.Positive(t, resumed, "choose another seed")
}

// runTraces holds the traces of the simulated runs listed in the variable "judged". Outside the nightly suite,
// it keeps only the first run and the runs that use compaction and no tuning.
var runTraces = traces.NewTraceSet(func(t *testing.T) (list []*traces.Trace) {
	seen := map[observe.Action]int{}
	for _, s := range judged {
		if s.Ops == 0 {
			s.Ops = 50
		}
		r, err := run.Run(context.Background(), s)
		require.NoError(t, err)
		tr := traceOf(t, r)
		for _, l := range tr.Lines {
			seen[l.Action]++
		}
		if suite.Exhaustive() || s.CompactOps > 0 && s.Tune == "" || len(list) == 0 {
			list = append(list, tr)
		}
	}
	for _, a := range []observe.Action{
		observe.Rejoin, observe.Joined, observe.ChangeMembers, observe.NewIncarnation, observe.Compact, observe.CommitInstall,
		observe.CopyState, observe.BeginSequence, observe.PurgeDuplicate, observe.Filtered, observe.Hold, observe.MaterializeFails, observe.Shutdown,
	} {
		require.Positive(t, seen[a], "%s: choose other seeds", a)
	}
	return list
})

// The specification allows what the replicas do, including rejoins and new incarnations.
func TestRunsAreAccepted(t *testing.T) { runTraces.RequireAccepted(t) }

// A trace in which a process crash loses writes is accepted only if its header says that writes are
// buffered in the process.
func TestLostWritesNeedABuffer(t *testing.T) {
	for _, r := range unbuffered.Reports(t) {
		require.Equal(t, tlc.Fail, r.Verdict, r.Trace)
		require.Contains(t, r.Rejections[0].Reason, "the boot reports front")
	}
}

var unbuffered = traces.NewTraceSet(func(t *testing.T) []*traces.Trace {
	r, err := run.Run(context.Background(), run.Settings{Faults: "process", Tune: "write-buffer=1000", Seed: 12, Ops: 150})
	require.NoError(t, err)
	tr := traceOf(t, r)
	require.True(t, tr.Header.Buffered)
	tr.Header.Buffered = false
	return []*traces.Trace{tr}
})
