package run

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/linearizability/run/faults"
)

// These bugs exhaust a disk, a core or the file handles, or cost a rejoin. No reply shows them.
func TestWastedResourcesFailTheRun(t *testing.T) {
	failingWrites := plan(faults.Fault{At: 100, For: 800, Kind: faults.DiskFault, Replicas: []int{1}, Rule: "fail-before label=bookmark.write times=0"})
	ignoresFullDisks := changeInputs(func(*replica.Replica) func(*replica.Input) {
		return func(in *replica.Input) {
			if in.Message != nil && in.Message.Raft.GetVote() != 0 {
				x := in.Message.Raft
				in.Message = new(*in.Message)
				in.Message.Raft = &raftpb.Message{Type: x.Type, To: x.To, From: x.From, Term: x.Term, Index: x.Index, Reject: x.Reject, Context: x.Context}
			}
		}
	})
	spins := wrapReplicas(func(r *replica.Replica) sim.Member {
		return &tampered{Replica: r, before: func(in *replica.Input) {
			if r.Retrying() != nil {
				in.Job = replica.ApplyOne
			}
		}, after: func(out *replica.Output) { out.Work = out.Work || r.Retrying() != nil }}
	})
	for _, c := range []struct {
		check, text string
		settings    Settings
		bug         opener
	}{
		{"cleanup-unfinished", "no checkpoint", Settings{Design: "advance", Tune: "audit=1,checkpoint-ops=4"}, changeConfig(func(c *replica.Config) { c.CheckpointOps = 1000 })},
		{"cleanup-unfinished", "not compacted", Settings{CompactOps: 4, Tune: "audit=1"}, changeConfig(func(c *replica.Config) { c.Compact.Ops = 1000 })},
		{"append-to-full-disk", "full disk", Settings{Tune: "full-disks=30"}, ignoresFullDisks},
		{"retries-without-pause", "bookmark.write", Settings{Replicas: 1, Variant: "in-place", Tune: "rare-probes=1,bookmark-weight=5", Plan: failingWrites}, spins},
		{"file-not-closed", "never closed p0/", Settings{Tune: "rare-probes=1"}, wrapReplicas(func(r *replica.Replica) sim.Member { return &closesWith{r, r.Stop} })},
		{
			"shutdown-not-durable", "without a clean shutdown", Settings{Messages: "replicated", Tune: "rare-probes=1"},
			wrapReplicas(func(r *replica.Replica) sim.Member { return &closesWith{r, r.Release} }),
		},
	} {
		t.Run(c.check, func(t *testing.T) {
			c.settings.Seed, c.settings.Ops = 1, 100
			requirePass(t, c.settings)
			require.Contains(t, requireCaught(t, c.settings, c.bug, c.check), c.text)
		})
	}
}
