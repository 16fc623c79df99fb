package run

import (
	"bytes"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/internal/seeds"
	"purgelab/internal/suite"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/verdict"
)

func requirePass(t *testing.T, s Settings) *Result {
	t.Helper()
	r, err := Run(t.Context(), s)
	require.NoError(t, err)
	_, reason := r.FirstFailure()
	require.Equal(t, verdict.Pass, r.Verdict, "%s\n%s", reason, r.Settings.Replay())
	return r
}

func TestVariedRunsPass(t *testing.T) {
	suite.Integration(t)
	for seed := uint64(1); seed <= seeds.OrFewer(seeds.Count(), 30); seed++ {
		requirePass(t, Settings{Seed: seed, Vary: true, NoTrace: true})
	}
}

// Vary moves some seeds of the design "ordered" to the variant in-place, also among those of
// TestVariedRunsPass. If the user fixes the empty variant, no seed purges in place, and the other seeds stay the same.
func TestVaryChoosesTheVariant(t *testing.T) {
	inPlace := 0
	for seed := uint64(1); seed <= 30; seed++ {
		plain, mixed := Settings{Seed: seed, Vary: true, Fixed: "variant"}, Settings{Seed: seed, Vary: true}
		require.Equal(t, []string{"--vary", "--variant="}, plain.Flags())
		require.NoError(t, plain.Draw())
		require.NoError(t, mixed.Draw())
		require.Empty(t, plain.Variant)
		if mixed.inPlace() {
			inPlace++
		} else {
			require.Equal(t, plain, mixed)
		}
	}
	require.GreaterOrEqual(t, inPlace, 5)
	require.ErrorContains(t, (&Settings{Vary: true, Variant: "any"}).Complete(), `"any"`)
	for seed := range uint64(30) {
		require.NoError(t, (&Settings{Seed: seed, Vary: true, Tune: "stores=1"}).Draw())
	}
}

// Whichever settings the user fixes under --vary, every seed keeps them and chooses valid values
// for the others.
func TestDrawKeepsFixedSettings(t *testing.T) {
	for _, fixed := range []Settings{
		{},
		{Replicas: 3, Design: "ordered", Messages: "persisted", Ops: 300, Faults: "none"},
		{PurgeAck: "mixed"},
		{Design: "reset-record", Variant: "retry-sync"},
		{Design: "reset-record", Recreate: 1},
		{Design: "reset-record", Messages: "replicated"},
		{Fixed: "compact-ops,hold,recreate", Faults: "transfer"},
		{Tune: "sessions=0,compact-bytes=500"},
	} {
		fixed.Vary = true
		flags := fixed.Flags()
		require.NoError(t, fixed.Complete())
		require.Equal(t, flags, fixed.Flags(), "Complete must leave the open settings open")
		for seed := range uint64(200) {
			s := fixed
			s.Seed = seed
			require.NoError(t, s.Draw())
			require.False(t, s.Vary)
			if fixed.Tune != "" {
				require.Zero(t, s.tuning()["sessions"])
				require.Equal(t, 500, s.tuning()["compact-bytes"])
				continue
			}
			s.Vary, s.Fixed = true, fixed.Fixed // so that Flags lists defaults too
			for i := 1; i < len(flags); i++ {
				if want := flags[i]; !strings.HasPrefix(want, "--") {
					require.Contains(t, strings.Join(s.Flags(), " "), flags[i-1]+" "+want)
				}
			}
			require.False(t, s.Hold && fixed.fixed("hold"))
		}
	}
}

func TestEveryParameterIsDrawn(t *testing.T) {
	set := map[string]int{}
	const runs = 300
	for seed := range uint64(runs) {
		s := Settings{Seed: seed, Vary: true, Explore: seed%2 == 0}
		require.NoError(t, s.Draw())
		for name := range s.tuning() {
			set[name]++
		}
	}
	for _, name := range TuningNames() {
		require.Positive(t, set[name], name)
		require.Less(t, set[name], runs, "%s never has its default", name)
	}
}

// Every tuning parameter changes the run. One that the simulator ignored would test nothing.
func TestEveryParameterChangesTheRun(t *testing.T) {
	outcome := func(messages, tune string) string {
		var b bytes.Buffer
		s := Settings{Seed: 3, Ops: 100, Faults: "power-all", Messages: messages, CompactOps: 16, Tune: tune}
		r, err := run(t.Context(), s, func(c replica.Config) (sim.Member, error) {
			fmt.Fprintf(&b, "%T %v %d %d %d\n", c.FS, c.JournalRoom, c.SegmentBytes, c.JournalBytes, c.BookmarkSlack) // clients may not notice these
			return replica.Open(c)
		})
		require.NoError(t, err)
		require.NoError(t, r.WriteHistory(&b))
		return b.String()
	}
	plain := map[string]string{"persisted": outcome("persisted", ""), "replicated": outcome("replicated", "")}
	for _, p := range parameters {
		tune := tuning{p.name: p.varied[len(p.varied)-1]}
		if tune[p.name] == 0 {
			tune[p.name] = slices.Max(p.values(&Settings{Explore: true}, tuning{"failovers": 1}))
		}
		if p.name == "sessions" || p.name == "plane-compact-ops" {
			tune[p.name] = 2
		}
		messages := "persisted"
		if p.name == "clean-shutdown" {
			messages = "replicated"
		}
		before := plain[messages]
		if slices.Contains([]string{"audit", "failing-steps", "stalls", "topic-commands", "plane-sessions", "transfer-crashes"}, p.name) {
			continue // this run has nothing for them to change; see audit_test.go
		}
		if slices.Contains([]string{"plane-audit", "rare-probes", "lossy-fsync", "agreed-floors"}, p.name) {
			continue // see rare_test.go
		}
		if p.name == "recovery-seals" {
			continue // see TestSealsFollowRecoveries
		}
		if p.name == "late-entries" {
			continue // see TestLateEntriesOvertakeSnapshots
		}
		if p.name == "rushes" {
			tune["disk-kib"], before = 256, outcome(messages, "disk-kib=256")
		}
		if p.name == "store-failures" {
			tune["stores"], before = 1, outcome(messages, "stores=1")
		}
		require.True(t, before != outcome(messages, tune.String()), "%v changes nothing", tune)
	}
}

func TestBadTuning(t *testing.T) {
	for tune, want := range map[string]string{
		"speed=1":               "expected NAME=NUMBER with one of the names failovers,",
		"keys=1,":               "expected NAME=NUMBER",
		"keys":                  "expected a number from 1 to 1000",
		"keys=-1":               "expected a number from 1 to 1000",
		"keys=1,keys=2":         "keys is set twice",
		"election-ticks=12":     "expected a multiple of the heartbeat interval",
		"compact-bytes=1000000": "requires compact-ops",
	} {
		require.ErrorContains(t, (&Settings{Tune: tune}).Complete(), want)
		require.ErrorContains(t, (&Settings{Tune: tune, Vary: true, Fixed: "compact-ops"}).Complete(), want)
	}
}

func TestReplayQuotesPaths(t *testing.T) {
	var s Settings
	require.NoError(t, s.Complete())
	s.Faults, s.Workload = "my runs/it's $HOME;*.json", "~/a\nb"
	out, err := exec.Command("sh", "-c", `purgelab() { printf '%s|' "$@"; }; `+s.Replay()).Output()
	require.NoError(t, err)
	require.Equal(t, "run|--seed|0|--workload|"+s.Workload+"|--faults|"+s.Faults+"|", string(out))
}

// Runs that once failed now pass. Each is listed with the settings that its seed chose at the time.
func TestRegressions(t *testing.T) {
	for name, s := range map[string]Settings{
		"a recreation is pending when the only replica stops": {
			Seed: 5332, Replicas: 1, Ops: 150, Recreate: 2, Faults: "all",
			Tune: "async-fsync=1,write-buffer=1000,preallocate=1,clock-skew-ms=3600000,clock-drift=30,election-ticks=10,journal-bytes=256,keys=20",
		},
		"a candidate wins before its own vote is durable, loses power and wins again": {
			Seed: 3506, Design: "advance", Clients: 2, Ops: 150, Faults: "power", Hold: true,
			Tune: "async-fsync=1,fsync-ms=20,clock-drift=5,election-ticks=10,sessions=3,bookmark-weight=20",
		},
		"a bit flips in a read while the only replica inspects its log after a power loss": {
			Seed: 22087, Replicas: 1, Partitions: 3, Design: "advance", Bookmarks: "replicated", Positions: "bare",
			Clients: 3, Ops: 500, Faults: "swarm", CompactOps: 4,
			Tune: "preallocate=1,disk-work-ms=1,clock-skew-ms=2000,election-ticks=10,checkpoint-ops=1000," +
				"segment-bytes=128,journal-bytes=256,stores=2,store-failures=5",
		},
		"a joining member leads a joint configuration, and its quorum needs a snapshot": {
			Seed: 23824, Replicas: 5, Design: "advance", Messages: "replicated", Bookmarks: "replicated",
			Clients: 3, Ops: 150, Faults: "all", CompactOps: 16,
			Tune: "async-fsync=1,preallocate=1,fsync-ms=20,disk-work-ms=1,power-probes=1,clock-skew-ms=30,clock-drift=5," +
				"election-ticks=15,journal-bytes=256,compact-bytes=1000,store-failures=5,keys=1",
		},
		"a leader is behind its store, and its quorum needs a snapshot": {
			Seed: 29116, Clients: 2, Faults: "all", CompactOps: 8, Hold: true,
			Tune: "write-buffer=1000,preallocate=1,fsync-ms=20,power-probes=1,clock-skew-ms=3600000,clock-drift=30," +
				"checkpoint-ops=1000,segment-bytes=65536,compact-bytes=1000,stores=1,store-failures=5",
		},
		"delayed commits create a dropped log again": {
			Seed: 24343, Messages: "replicated", Clients: 3, Ops: 200, Faults: "second-crash", Hold: true,
			Tune: "async-fsync=1,write-buffer=100,preallocate=1,fsync-ms=20,disk-work-ms=1,power-probes=1," +
				"clock-skew-ms=3600000,clock-drift=30,election-ticks=15,sessions=5,segment-bytes=65536," +
				"payload-bytes=600,stores=2,store-failures=5",
		},
		"a store's last piece is unmeasured at a checkpoint and then grows": {
			Seed: 10091, Partitions: 2, Messages: "replicated", Clients: 3, Ops: 60, Faults: "mixed", PurgeAck: "mixed", CompactOps: 4,
			Tune: "async-fsync=1,write-buffer=65536,power-probes=1,election-ticks=10,checkpoint-ops=1000,compact-bytes=1000,stores=2,store-failures=5",
		},
		"a directory listing fails on a foreign disk": {
			Seed: 1, Recreate: 1, Plan: &faults.Plan{Faults: []faults.Fault{
				{At: 100, For: 3000, Kind: faults.ForeignDisk, Replicas: []int{2}, Whose: sim.OfReplica},
				{At: 100, For: 3000, Kind: faults.DiskFault, Replicas: []int{2}, Rule: "fail-before op=list path=p0-i2"},
			}},
		},
		"the only replica loses power with a corrupt start record in its base log": {
			Seed: 97302, Replicas: 1, Design: "advance", Messages: "replicated", Positions: "bare", Clients: 1, Ops: 500, Faults: "mixed", CompactOps: 40,
			Tune: "async-fsync=1,write-buffer=1000,preallocate=1,disk-work-ms=3,clean-shutdown=1,election-ticks=15,sessions=8," +
				"segment-bytes=65536,bookmark-slack=1,store-failures=5,keys=1",
		},
		"a power loss restores the directory of a renounced member, and nothing is compacted": {
			Seed: 576, Clients: 1, Ops: 100, Faults: "mixed", PurgeAck: "accepted",
			Tune: "preallocate=1,disk-work-ms=3,clock-skew-ms=30,clock-drift=5,election-ticks=10,sessions=5,journal-bytes=256," +
				"bookmark-slack=1,stores=2,keys=1,full-disks=10,audit=1,plane-sessions=8,plane-commands=150",
		},
		"a disk error interrupts a rebuild, and then the other replicas lose power": {
			Seed: 2983, Design: "advance", Bookmarks: "replicated", Positions: "bare", Clients: 2, Ops: 500, Faults: "dense", CompactOps: 4, Hold: true,
			Tune: "preallocate=1,clock-skew-ms=2000,election-ticks=15,checkpoint-ops=1,bookmark-slack=1,stores=2,store-failures=1,keys=20," +
				"failing-steps=3,producers=70,stray-requests=15,topic-commands=1,plane-commands=50,repairs=3",
		},
		"an incarnation never begins, and an operator ends the next one by force": {
			Seed: 317900, Design: "advance", Bookmarks: "replicated", Clients: 1, Ops: 150, Faults: "mixed",
			Tune: "async-fsync=1,write-buffer=1000,preallocate=1,clean-shutdown=1,power-probes=1,clock-skew-ms=30,clock-drift=30,election-ticks=15," +
				"journal-bytes=256,bookmark-slack=1,stores=2,store-failures=5,full-disks=30,stalls=3,plane-commands=50,repairs=3",
		},
		"a crash interrupts the removal of a partial base log, and a power loss restores it": {
			Seed: 415963, Replicas: 5, Design: "advance", Messages: "replicated", Bookmarks: "replicated",
			Clients: 1, Ops: 150, Faults: "dense", CompactOps: 4,
			Tune: "disk-work-ms=3,clean-shutdown=1,clock-skew-ms=2000,clock-drift=5,segment-bytes=65536,compact-bytes=1000," +
				"bookmark-weight=20,stores=1,prompt-removal=1,failing-steps=3,stalls=3,audit=1,topic-commands=1,repairs=1",
		},
		"a crash strikes a write whose error the replica ignores": {
			Seed: 508760, Ops: 500, Faults: "dense", PurgeAck: "mixed", CompactOps: 8,
			Tune: "async-fsync=1,write-buffer=1000,disk-work-ms=1,power-probes=1,clock-skew-ms=30,clock-drift=30,prompt-removal=1," +
				"transfer-crashes=3,audit=1,producers=70,stray-requests=15,topic-commands=1,plane-sessions=2",
		},
		"a purge ends the snapshot offer that has held back the last compaction": {
			Seed: 518464, Replicas: 5, Messages: "replicated", Faults: "dense", CompactOps: 16,
			Tune: "async-fsync=1,write-buffer=65536,power-probes=1,clock-skew-ms=2000,clock-drift=30,segment-bytes=128,bookmark-slack=1," +
				"stores=2,prompt-removal=1,failing-steps=3,producers=30,stray-requests=5,plane-sessions=2,plane-commands=50,repairs=1",
		},
		"a replica without a base crashes before its seal is durable": {
			Seed: 708442, Partitions: 2, Design: "advance", Messages: "replicated", Positions: "bare", Clients: 1, Ops: 100, Faults: "mixed",
			Tune: "write-buffer=65536,fsync-ms=8,power-probes=1,clock-skew-ms=3600000,election-ticks=10,sessions=5,segment-bytes=65536," +
				"journal-bytes=256,store-failures=1,prompt-removal=1,full-disks=10,failing-steps=3,producers=100,stray-requests=30," +
				"plane-sessions=2,plane-commands=50,repairs=3",
		},
		"the unlink of the last segment takes effect but fails, and appends follow": {
			Seed: 803663, Replicas: 5, Clients: 1, Ops: 500, Faults: "dense", PurgeAck: "accepted", CompactOps: 8,
			Tune: "async-fsync=1,fsync-ms=20,clean-shutdown=1,clock-skew-ms=2000,checkpoint-ops=1,stores=2,store-failures=5,keys=20," +
				"prompt-removal=1,full-disks=30,producers=100,stray-requests=5,topic-commands=1,plane-sessions=2,plane-commands=50,repairs=3",
		},
		"a running fsync holds back the last compaction": {
			Seed: 9000335, Replicas: 5, Partitions: 2, Ops: 200, Faults: "transfer", CompactOps: 4,
			Tune: "async-fsync=1,write-buffer=100,preallocate=1,fsync-ms=20,clean-shutdown=1,clock-skew-ms=2000,clock-drift=30," +
				"checkpoint-ops=1000,bookmark-weight=20,prompt-removal=1,transfer-crashes=3,producers=30,stray-requests=30,plane-sessions=2",
		},
		"a purge is accepted for an incarnation that never begins": {
			Seed: 1205189, Replicas: 1, Partitions: 2, Messages: "replicated", Clients: 1, Ops: 200, Faults: "swarm", PurgeAck: "accepted", CompactOps: 16,
			Tune: "write-buffer=65536,preallocate=1,disk-work-ms=1,power-probes=1,clock-skew-ms=3600000,sessions=8,segment-bytes=65536," +
				"journal-bytes=256,store-failures=5,prompt-removal=1,failing-steps=3,stray-requests=30",
		},
		"corruption strikes the only replica while it is down between two incarnations": {
			Seed: 25, Replicas: 1, Bookmarks: "replicated", Clients: 2, Ops: 200, Faults: "mixed", CompactOps: 8,
			Tune: "async-fsync=1,clean-shutdown=1,clock-skew-ms=2000,clock-drift=5,election-ticks=10,journal-bytes=256",
		},
		"an operator forces an incarnation from an older log than that of its predecessor": {
			Seed: 46001971, Design: "advance", Ops: 150, Faults: "swarm", Recreate: 1,
			Tune: "async-fsync=1,write-buffer=65536,preallocate=1,power-probes=1,clock-drift=5,election-ticks=10,sessions=5,segment-bytes=128," +
				"bookmark-slack=1,store-failures=5,keys=20,prompt-removal=1,full-disks=10,failing-steps=3,stalls=3,audit=1,producers=100," +
				"stray-requests=30,repairs=3",
		},
		"an operator forces a second incarnation, which has no log": {
			Seed: 46040792, Replicas: 5, Design: "advance", Positions: "bare", Clients: 1, Ops: 300, Faults: "mixed", CompactOps: 40,
			Tune: "write-buffer=1000,preallocate=1,disk-work-ms=3,election-ticks=10,sessions=8,store-failures=5,keys=1,failing-steps=3," +
				"stalls=3,audit=1,producers=30,stray-requests=15,topic-commands=1,plane-sessions=2,repairs=3",
		},
		"a purge completes just before a crash, and a power loss interrupts the next one": {
			Seed: 86, Clients: 2, Faults: "all", PurgeAck: "accepted",
			Tune: "async-fsync=1,fsync-ms=20,clock-skew-ms=30,election-ticks=10,sessions=8,store-failures=5,stalls=3,topic-commands=1,repairs=60",
		},
		"a machine restarts with metadata that names an incarnation which it has skipped": {
			Seed: 5965, Design: "advance", Clients: 2, Faults: "dense", Recreate: 1, CompactOps: 16,
			Tune: "async-fsync=1,write-buffer=100,preallocate=1,clock-skew-ms=3600000,clock-drift=5,election-ticks=10,checkpoint-ops=1," +
				"segment-bytes=128,compact-bytes=1000,stores=2,prompt-removal=1,failing-steps=3,stalls=3,transfer-crashes=3,audit=1," +
				"producers=100,stray-requests=15,topic-commands=1,plane-sessions=2,plane-commands=50,repairs=60",
		},
		"a crash interrupts the creation of a replica, and its member record becomes corrupt": {
			Seed: 47018484, Bookmarks: "replicated", Clients: 3, Ops: 200, Faults: "mixed", PurgeAck: "mixed", Recreate: 2, Hold: true,
			Tune: "async-fsync=1,fsync-ms=20,clean-shutdown=1,power-probes=1,clock-skew-ms=3600000,election-ticks=15,bookmark-weight=20," +
				"store-failures=5,prompt-removal=1,failing-steps=3,audit=1,stray-requests=15,topic-commands=1,plane-sessions=4,repairs=1",
		},
		"the only replica renounces its member, and loses power before it has started": {
			Seed: 48016830, Replicas: 1, Design: "advance", Bookmarks: "replicated", Positions: "bare", Clients: 2, Ops: 200, Faults: "mixed", CompactOps: 40,
			Tune: "write-buffer=100,preallocate=1,clean-shutdown=1,clock-skew-ms=30,election-ticks=10,sessions=8,checkpoint-ops=1000," +
				"bookmark-slack=1,stores=1,store-failures=1,keys=20,prompt-removal=1,failing-steps=3,stalls=3,transfer-crashes=3,audit=1," +
				"producers=70,stray-requests=30,topic-commands=1,plane-sessions=4,repairs=3",
		},
		"a follower compacts ops of a batch that awaits its fsync, and then campaigns": {
			Seed: 49018910, Clients: 6, Ops: 150, Faults: "transfer", PurgeAck: "mixed", CompactOps: 16,
			Tune: "async-fsync=1,write-buffer=100,preallocate=1,fsync-ms=8,power-probes=1,clock-skew-ms=3600000,election-ticks=15,sessions=5," +
				"checkpoint-ops=1,journal-bytes=256,keys=20,prompt-removal=1,full-disks=30,failing-steps=3,stalls=3,transfer-crashes=3," +
				"producers=100,stray-requests=30,plane-sessions=4",
		},
		"a read is sent before its incarnation begins and loses committed ops": {
			Seed: 49020451, Messages: "replicated", Bookmarks: "replicated", Clients: 3, Ops: 500, Faults: "elections", Recreate: 2,
			Tune: "async-fsync=1,write-buffer=100,fsync-ms=20,power-probes=1,clock-skew-ms=3600000,sessions=8,store-failures=1,failing-steps=3," +
				"audit=1,producers=70,repairs=1",
		},
	} {
		t.Run(name, func(t *testing.T) { requirePass(t, s) })
	}
}

// The power-probes parameter, which boots replicas from copies of their disks as after a power
// loss, finds missing fsyncs in runs that have no fault.
func TestPowerProbes(t *testing.T) {
	for _, x := range []struct{ defect, messages, want string }{
		{"checkpoint-before-sync", "persisted", "at this point: would not recover: "},
		{"recovered-not-synced", "persisted", "but the restart had recovered op"},
		{"journal-roll-no-dirsync", "replicated", "at this point: would not recover: "},
		{"suspect-votes", "replicated", "after acknowledging op"},
	} {
		t.Run(x.defect, func(t *testing.T) {
			s := Settings{Seed: 1, Ops: 100, Messages: x.messages, Defect: x.defect, Tune: "journal-bytes=512"}
			requirePass(t, s)
			s.Tune += ",power-probes=1"
			r, err := Run(t.Context(), s)
			require.NoError(t, err)
			reason, _ := r.Violates("AckDurable")
			require.Contains(t, reason, x.want)
		})
	}
}

func TestProbesLeaveTheRunUnchanged(t *testing.T) {
	for seed := range uint64(3) {
		s := Settings{Seed: seed, Ops: 100, Faults: "dense", Messages: "replicated", CompactOps: 8}
		plain := requirePass(t, s)
		s.Tune = "power-probes=1"
		probed := requirePass(t, s)
		require.Equal(t, plain.History, probed.History)
		require.Equal(t, plain.Trace, probed.Trace)
	}
}

// A run ends even if a defect makes two replicas reject each other's logs for ever.
func TestLivelockEndsTheRun(t *testing.T) {
	suite.Integration(t)
	r, err := Run(t.Context(), Settings{Seed: 181, Ops: 120, Faults: "all", Defect: "stale-candidate-elected", NoTrace: true})
	require.NoError(t, err)
	reason, _ := r.Violates("NoStuckReplica")
	require.Contains(t, reason, "livelock")
}
