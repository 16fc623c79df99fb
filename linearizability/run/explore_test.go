package run

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/sim"
	"purgelab/impl/transfer"
	"purgelab/internal/suite"
	"purgelab/linearizability/run/faults"
)

func TestExploreDrawsEveryDesignWhateverTheDefect(t *testing.T) {
	drawn := map[string]bool{}
	for seed := range uint64(200) {
		s, broken := Settings{Seed: seed, Explore: true}, Settings{Seed: seed, Explore: true, Defect: "held-dropped"}
		require.NoError(t, s.Draw())
		require.NoError(t, broken.Draw())
		broken.Defect = ""
		require.Equal(t, s, broken)
		drawn[s.Design+" "+s.Variant] = true
	}
	require.Equal(t, []string{
		"advance ", "ordered ", "ordered in-place", "reset-record ", "reset-record keep-floor", "reset-record tagged-bookmarks",
	}, slices.Sorted(maps.Keys(drawn)))
}

// Every seed chooses valid settings that keep those of the user and avoid the causes of expected violations.
func TestExploreKeepsFixedSettings(t *testing.T) {
	for _, fixed := range []Settings{
		{}, {Replicas: 3}, {Replicas: 1}, {Design: "reset-record"}, {Design: "advance"}, {PurgeAck: "mixed"},
		{Variant: "keep-floor"}, {Variant: "in-place"}, {Messages: "replicated"}, {Messages: "replicated", Bookmarks: "persisted"},
		{Recreate: 1}, {Recreate: 1, Bookmarks: "replicated"}, {Faults: "none"}, {Fixed: "compact-ops"}, {Ops: 7, Clients: 5},
		{Plan: &faults.Plan{}},
	} {
		fixed.Explore = true
		require.NoError(t, fixed.Complete())
		for seed := range uint64(100) {
			s := fixed
			s.Seed = seed
			require.NoError(t, s.Draw())
			if s.Design == "reset-record" {
				require.True(t, (s.Messages == s.Bookmarks || fixed.Bookmarks != "") && !(s.volatile() && s.Variant == "keep-floor"), s.Replay())
			}
			s.Vary, s.Fixed = true, fixed.Fixed // so that Flags lists defaults too
			flags := s.Flags()
			for pair := range slices.Chunk(fixed.Flags()[1:], 2) {
				require.Equal(t, pair[1], flags[slices.Index(flags, pair[0])+1], pair[0])
			}
		}
	}
}

// The first seeds of the default sweep pass, and reach the rare situations that Policies requires.
func TestExploredRunsPass(t *testing.T) {
	suite.Integration(t)
	last, required := uint64(200), wholeLogEffects
	if suite.Exhaustive() {
		last, required = 20_000, slices.Concat(required, compactedLogEffects())
	}
	sum, err := (&Sweep{Settings: Settings{Explore: true}, From: 1, To: last}).Run(t.Context())
	require.NoError(t, err)
	require.Empty(t, slices.Concat(sum.Reds, sum.Undecided))
	require.Less(t, sum.ExpectedRuns()+sum.Unanswered.Runs, sum.Runs/10)
	c := sum.Coverage
	require.Greater(t, min(c.Purges, c.Retries, c.Recoveries, c.Installs), sum.Runs/5, "%+v", c)
	require.Positive(t, c.FullDiskRemovals)
	sum.Effects.Each(func(name string, n int) {
		require.False(t, n == 0 && slices.Contains(required, name), "never reached: %s", name)
	})
}

func TestLateEntriesOvertakeSnapshots(t *testing.T) {
	obsolete := func(tune string) int {
		plan := &faults.Plan{Faults: []faults.Fault{{At: 900, For: 150, Kind: faults.Partition, Replicas: []int{1}}}}
		sum, err := (&Sweep{Settings: Settings{Plan: plan, CompactOps: 4, Tune: tune}, From: 1, To: 10}).Run(t.Context())
		require.NoError(t, err)
		require.Empty(t, sum.Reds)
		if refused := sum.Effects.Moves.Refused; refused != nil {
			return refused[slices.Index(transfer.Reasons, transfer.NotAbove)]
		}
		return 0
	}
	require.Greater(t, obsolete("late-entries=1"), obsolete(""))
}

func TestExploredRegressions(t *testing.T) {
	smallDisks := func(seed uint64) Settings {
		return Settings{Seed: seed, Explore: true, Design: "advance", Tune: "disk-kib=256,stores=0,checkpoint-ops=1000"}
	}
	diskFault := func(at, lasts int64, rule string, replicas ...int) faults.Fault {
		return faults.Fault{At: at, For: lasts, Kind: faults.DiskFault, Replicas: replicas, Rule: rule}
	}
	for name, s := range map[string]Settings{
		"a poll opens a segment that a reset has unlinked": {
			Seed: 58, Replicas: 1, Design: "reset-record", Faults: "process", Tune: "checkpoint-ops=1,segment-bytes=64",
		},
		"a clean shutdown precedes the power loss that restarts op numbers": {
			Seed: 1, Replicas: 1, Design: "reset-record", Messages: "replicated", Bookmarks: "replicated", Ops: 1000,
			Faults: "power", Tune: "clean-shutdown=1",
		},
		"a request names a deleted partition whose successor has stopped on corruption": {
			Seed: 10218, Replicas: 1, Design: "reset-record", Clients: 8, Ops: 150, Faults: "damaged-record", Recreate: 2, CompactOps: 8, Hold: true,
			Tune: "write-buffer=100,clock-drift=5,election-ticks=15,journal-bytes=256,keys=2,prompt-removal=1,fill-first=1,purge-retries=40",
		},
		"two resets overtake the same appends": {
			Seed: 1864, Replicas: 1, Design: "reset-record", Variant: "tagged-bookmarks", Clients: 8, PurgeAck: "mixed",
			Tune: "write-buffer=100,preallocate=1,fsync-ms=20,clock-skew-ms=2000,clock-drift=30,election-ticks=10,checkpoint-ops=1," +
				"segment-bytes=65536,bookmark-weight=3,keys=2,prompt-removal=1,plane-heartbeat=3,think-ms=60,fill-first=1," +
				"omit-requests=1,purge-retries=20,read-back=1",
			Plan: &faults.Plan{Network: sim.Network{Duplicate: 0.05}, Faults: []faults.Fault{
				{At: 195, For: 3, Kind: faults.CrashAt, Replicas: []int{1}, Label: "purge.bookmark.dirsync", Call: 6},
				diskFault(494, 151, "fail-after label=purge.reset nth=5", 1),
			}},
		},
		"a consumer resumes at a bookmark that its reset-record leader got in a snapshot": {
			Seed: 46, Partitions: 2, Design: "reset-record", Ops: 100, Faults: "aimed", CompactOps: 4,
			Tune: "async-fsync=1,preallocate=1,fsync-ms=20,election-ticks=10,bookmark-weight=3,keys=2,prompt-removal=1,full-disks=30," +
				"plane-heartbeat=3,purge-retries=20,read-back=1,lossy-fsync=1,agreed-floors=1",
		},
		"delayed commits create and fill a log that was dropped": {
			Seed: 978, Explore: true, Faults: "rare", Replicas: 3, Tune: "stores=1", CompactOps: 6,
		},
		"a commit of a dead process takes over a log that was lost and created again": {Seed: 3029602, Explore: true},
		"the power fails while a stranded replica copies its journal to a snapshot":   {Seed: 3118070, Explore: true},
		"a replica has skipped ops when another one rejoins":                          {Seed: 3109360, Explore: true},
		"a disk error interrupts the search for a lone replica's corruption":          {Seed: 3159104, Explore: true},
		"a replica is down after a discard when another one rejoins":                  {Seed: 3154684, Explore: true},
		"a replica is stopped when a pause in a rush ends":                            {Seed: 3103581, Explore: true},
		"a replaced disk draws an ID whose first bits are those of the live member":   {Seed: 3185609, Explore: true},
		"a replica discards, another loses its disk, and then the power fails":        {Seed: 4013894, Explore: true},
		"the longest log cannot be replayed without discarded timestamps":             {Seed: 4038008, Explore: true},
		"a joining member discards, and reports its predecessor's log":                {Seed: 4029656, Explore: true},
		"a machine is up, but has yet to open the replica that must rejoin":           {Seed: 4114620, Explore: true},
		"a power loss keeps a torn first write of a bookmark at its full length":      {Seed: 4181523, Explore: true},
		"a replica discards after it has dropped a journal file without ops":          {Seed: 4234208, Explore: true},
		"a replica copies the whole inherited log after a part of a snapshot":         {Seed: 4303009, Explore: true},
		"a new member asks a replica with a gap for the snapshot of its base":         {Seed: 4394995, Explore: true},
		"a re-created partition stalls beside a full replica":                         {Seed: 4495053, Explore: true},
		"the journal's copy of discarded messages takes the room of the others":       {Seed: 4575530, Explore: true},
		"a repeated purge follows one that a crash kept from being reported":          {Seed: 7149290, Explore: true},
		"a failed write leaves the batch of an append that a discard then skips":      {Seed: 8130334, Explore: true},
		"the last frame of a journal that was set aside for corruption rots":          {Seed: 9026362, Explore: true},
		"a leader begins a reset before it reports its election":                      {Seed: 9049554, Explore: true},
		"a replica is down before it has copied the log that it inherits":             {Seed: 10152566, Explore: true},
		"another program takes the free space while a foreign disk is attached":       {Seed: 10210203, Explore: true},
		"a replica skips ops, and then rejoins twice":                                 {Seed: 1000980, Explore: true, Branches: "0:2::311732,1195:1::10821,1740:2:skipped:102945,1887:1::784169"},
		"the leader has compacted the next op of a full follower":                     smallDisks(6801337),
		"a leader without room refuses requests":                                      smallDisks(6804392),
		"a disk shrinks below its reserve":                                            smallDisks(6805995),
		"a purge without a session has another copy in flight":                        smallDisks(6804954),
		"every machine is up, and none has opened its replica":                        smallDisks(6806040),
		"a transfer of leadership fails during joint consensus": {
			Seed: 340, Partitions: 3, Messages: "replicated", Bookmarks: "replicated", Variant: "in-place", Clients: 2, Ops: 100,
			PurgeAck: "accepted", CompactOps: 6,
			Tune: "async-fsync=1,write-buffer=65536,disk-work-ms=1,clock-skew-ms=3600000,clock-drift=5,sessions=3,segment-bytes=128," +
				"journal-bytes=256,bookmark-slack=1,keys=2,full-disks=10,transfer-crashes=3,purge-weight=3,purge-retries=40," +
				"read-back=1,producers=70,stray-requests=5,topic-commands=1",
			Plan: &faults.Plan{Faults: []faults.Fault{
				diskFault(265, 226, "fail-before label=purge.complete nth=4 times=0", 3),
				{At: 491, For: 2, Kind: faults.PowerLoss, Replicas: []int{3}},
				diskFault(717, 200, "fail-before label=purge.reclaim times=2", 3, 2, 1),
				diskFault(982, 200, "fail-after label=replica nth=3", 3, 2, 1),
				{At: 1194, For: 30, Kind: faults.Elect, Replicas: []int{3}},
				diskFault(1369, 200, "fail-before label=checkpoint.record nth=2 times=2", 1, 3, 2),
				{At: 1647, For: 30, Kind: faults.Elect, Replicas: []int{1}},
			}},
		},
	} {
		t.Run(name, func(t *testing.T) { requirePass(t, s) })
	}
}

// The leader's second reset waits for an op that only a follower with a snapshot could commit, and that follower has
// purged further. The floors differ, so the run has expected violations.
func TestResetDoesNotWaitForAFollowerThatHasPurgedFurther(t *testing.T) {
	r, err := Run(t.Context(), Settings{Seed: 4020806, Explore: true})
	require.NoError(t, err)
	_, reason := r.FirstFailure()
	require.True(t, r.Expected(), reason)
}
