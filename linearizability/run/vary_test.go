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
