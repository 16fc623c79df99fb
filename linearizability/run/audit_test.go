package run

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/vfs"
	"purgelab/linearizability/history"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/workload"
	"purgelab/model/op"
)

func traced(r *Result, action observe.Action, kind string) bool {
	return slices.ContainsFunc(r.Trace, func(e observe.Event) bool { return e.Action == action && e.Kind == kind })
}

func TestProducersMeetEveryRule(t *testing.T) {
	seen := map[string]bool{}
	s := Settings{Seed: 1, Ops: 400, Clients: 2, Design: "advance", Tune: "sessions=3,producers=100,stray-requests=100"}
	r, err := run(t.Context(), s, func(c replica.Config) (sim.Member, error) {
		audit := c.Executed
		c.Executed = func(n op.Number, req *op.Request, reply op.Reply) {
			audit(n, req, reply)
			if req.Batch != nil && req.Batch.Producer >= 0 {
				seen[reply.Code.String()] = true
				seen["retry"] = seen["retry"] || reply.Start == -1
				seen["resumed"] = seen["resumed"] || req.Batch.Resume && reply.Code == op.OK
			}
		}
		return replica.Open(c)
	})
	require.NoError(t, err)
	require.Empty(t, r.Violated())
	require.Equal(t, map[string]bool{"ok": true, "retry": true, "resumed": true, "mismatch": true, "stale-sequence": true, "session-expired": true}, seen)
}

// When a topic is deleted and created again, each of its partitions gets a new partition number in
// the client history.
func TestTopicCommandsRecreateAllPartitions(t *testing.T) {
	r := requirePass(t, Settings{Seed: 1, Ops: 150, Partitions: 2, Recreate: 2, PurgeAck: "mixed", Tune: "topic-commands=1"})
	require.Equal(t, 6, r.Partitions)
	require.Equal(t, 4, r.Effects.Recreated)
	require.True(t, slices.ContainsFunc(r.History, func(e history.Event) bool { return e.Partition == 5 && e.Type == history.OK }))
}

// someSeed fails the test unless one of the seeds 1 to 20 gives a run for which has returns true.
func someSeed(t *testing.T, s Settings, has func(*Result) bool) {
	t.Helper()
	for s.Seed = 1; s.Seed <= 20; s.Seed++ {
		r, err := Run(t.Context(), s)
		require.NoError(t, err)
		if has(r) {
			return
		}
		require.Empty(t, r.Violated())
	}
	t.Errorf("no seed shows it: %s", s.Replay())
}

// Client sessions of the metadata group expire when its session table is small. The test detects
// that by failed purges: without faults or timeouts, nothing else makes a purge fail.
func TestPlaneSessionsExpire(t *testing.T) {
	failedPurges := func(tune string) (n int) {
		script := &workload.Script{}
		for i := range 6 {
			script.Steps = append(script.Steps, workload.Step{Client: i % 2, At: int64(i+1) * sim.Second, Choice: workload.Choice{Request: &op.Request{Kind: op.Purge}}})
		}
		for _, e := range requirePass(t, Settings{Seed: 1, Script: script, Tune: tune}).History {
			if e.Kind == op.Purge && e.Type == history.Fail {
				n++
			}
		}
		return n
	}
	require.Zero(t, failedPurges("plane-sessions=2"))
	require.Positive(t, failedPurges("plane-sessions=1"))
}

func TestFailingStepsAddDiskErrors(t *testing.T) {
	plain := requirePass(t, Settings{Seed: 1, Ops: 100, Faults: "cleanup"})
	failing := requirePass(t, Settings{Seed: 1, Ops: 100, Faults: "cleanup", Tune: "failing-steps=10"})
	require.Greater(t, failing.Effects.DiskFaults, plain.Effects.DiskFaults)
}

func TestStallsDeposeLeaders(t *testing.T) {
	someSeed(t, Settings{Ops: 60, Tune: "stalls=3"}, func(r *Result) bool { return r.Effects.LeaderChanges > 0 && r.Violated() == nil })
}

func TestOperatorUsesEveryRepair(t *testing.T) {
	var sealed, forced, rebuilt bool
	for seed := uint64(1); seed <= 20 && !(sealed && forced && rebuilt); seed++ {
		r := requirePass(t, Settings{Seed: seed, Ops: 150, Clients: 1, Tune: "repairs=5,fsync-ms=20"})
		sealed, forced, rebuilt = sealed || traced(r, observe.NewIncarnation, ""), forced || traced(r, observe.NewIncarnation, "forced"), rebuilt || traced(r, observe.Rejoin, "")
	}
	require.Equal(t, []bool{true, true, true}, []bool{sealed, forced, rebuilt})
}

func TestTransferCrashesResumeTransfers(t *testing.T) {
	lag := &faults.Plan{Faults: []faults.Fault{{At: 100, For: 1500, Kind: faults.ProcessCrash, Replicas: []int{2}}}}
	someSeed(t, Settings{Ops: 200, Clients: 2, Design: "advance", Plan: lag, CompactOps: 4, Tune: "transfer-crashes=10"}, func(r *Result) bool {
		return r.Effects.AtCall > 0 && traced(r, observe.StageManifest, "resumed") && r.Violated() == nil
	})
}

// tampered is a replica whose inputs and outputs a test changes.
type tampered struct {
	*replica.Replica
	before func(*replica.Input)
	after  func(*replica.Output)
}

func (m *tampered) Step(in replica.Input) (replica.Output, error) {
	if m.before != nil {
		m.before(&in)
	}
	out, err := m.Replica.Step(in)
	if m.after != nil {
		m.after(&out)
	}
	return out, err
}

// The auditor (invariant.Audit) catches lost and wrong replies. Without the auditor the same run
// passes, because the clients' retries hide those replies from the other checks.
func TestAuditorFindsWhatRetriesHide(t *testing.T) {
	everyTenthMutation := func(change func(out *replica.Output, i int)) func(*replica.Output) {
		n := 0
		return func(out *replica.Output) {
			if i := slices.IndexFunc(out.Answers, func(a replica.Answer) bool { return a.Op != 0 }); i >= 0 {
				n++
				if n%10 == 0 {
					change(out, i)
				}
			}
		}
	}
	for want, m := range map[string]tampered{
		"after it took effect": {after: everyTenthMutation(func(out *replica.Output, i int) { out.Answers[i].Reply = op.Reply{Code: op.Transient} })},
		"has not answered":     {after: everyTenthMutation(func(out *replica.Output, i int) { out.Answers = slices.Delete(out.Answers, i, i+1) })},
		"has forgotten": {before: func(in *replica.Input) {
			in.Intents = slices.DeleteFunc(in.Intents, func(x replica.Intent) bool { return x.Expected == nil })
		}},
	} {
		t.Run(want, func(t *testing.T) {
			reason := func(tune string) string {
				r, err := run(t.Context(), Settings{Seed: 1, Ops: 150, Tune: tune}, func(c replica.Config) (_ sim.Member, err error) {
					x := m
					x.Replica, err = replica.Open(c)
					return &x, err
				})
				require.NoError(t, err)
				_, reason := r.FirstFailure()
				return reason
			}
			require.Empty(t, reason(""))
			require.Contains(t, reason("audit=1"), want)
		})
	}
}

// The auditor's independent model of the session table catches a wrong table size. Comparing
// replicas with each other cannot, because all share the mistake.
func TestAuditorModelsTheSessionTable(t *testing.T) {
	r, err := run(t.Context(), Settings{Seed: 1, Ops: 60, Tune: "sessions=4,audit=1"}, func(c replica.Config) (sim.Member, error) {
		c.Sessions--
		return replica.Open(c)
	})
	require.NoError(t, err)
	reason, _ := r.Violates("SessionOnce")
	require.NotEmpty(t, reason)
}

func TestAuditorModelsThePlane(t *testing.T) {
	for _, defect := range []string{"incarnation-without-majority", "suspect-logs-ignored", "two-incarnations"} {
		someSeed(t, Settings{Ops: 100, Clients: 1, Defect: defect, Tune: "plane-commands=400"}, func(r *Result) bool {
			reason, _ := r.Violates("HistoryAgreement")
			return strings.Contains(reason, "the metadata plane")
		})
	}
}

// Under a replicated policy a replica may rejoin after a power loss, but not after a process crash.
func TestAuditorFindsDataLostOnAnUndamagedDisk(t *testing.T) {
	reason := func(tune string) string {
		plan := &faults.Plan{Faults: []faults.Fault{{At: 400, For: 50, Kind: faults.ProcessCrash, Replicas: []int{2}}}}
		boots := 0
		r, err := run(t.Context(), Settings{Seed: 1, Ops: 300, Messages: "replicated", Plan: plan, Tune: tune}, func(c replica.Config) (sim.Member, error) {
			if c.ID == 2 {
				boots++
				if boots == 2 {
					c.Damaged = corrupt.ErrCorrupt
				}
			}
			return replica.Open(c)
		})
		require.NoError(t, err)
		require.Equal(t, 2, boots)
		_, reason := r.FirstFailure()
		return reason
	}
	require.Empty(t, reason(""))
	require.Contains(t, reason("audit=1"), "lost data on a disk that no fault has damaged")
}

func TestAuditorFindsLeftovers(t *testing.T) {
	s := Settings{Seed: 1, Ops: 100, Defect: "old-generation-bookmarks-transferred"}
	requirePass(t, s)
	s.Tune = "audit=1"
	r, err := Run(t.Context(), s)
	require.NoError(t, err)
	reason, _ := r.Violates("NoStuckReplica")
	require.Contains(t, reason, "has not removed p0/gen-")
}

// ignoredRemovals is a file system on which the removals with one label succeed without effect.
type ignoredRemovals struct {
	vfs.FS
	label vfs.Label
}

func (fs ignoredRemovals) Remove(label vfs.Label, path string) error {
	if label == fs.label {
		return nil
	}
	return fs.FS.Remove(label, path)
}

// A replica that only believes that it has removed a file wastes the disk, which no client can see.
func TestAuditorFindsFilesThatWereNotRemoved(t *testing.T) {
	for label, want := range map[vfs.Label]string{
		"journal.reclaim": `has not removed p0/journal/\d+\.log`,
		"segment.reclaim": `has not removed p0/gen-0/seg-\d+\.log`,
	} {
		t.Run(string(label), func(t *testing.T) {
			s := Settings{Seed: 1, Ops: 100, Design: "advance", CompactOps: 8, Tune: "audit=1,journal-bytes=256,segment-bytes=128,prompt-removal=1"}
			requirePass(t, s)
			r, err := run(t.Context(), s, func(c replica.Config) (sim.Member, error) {
				c.FS = ignoredRemovals{c.FS, label}
				return replica.Open(c)
			})
			require.NoError(t, err)
			reason, _ := r.Violates("NoStuckReplica")
			require.Regexp(t, want, reason)
		})
	}
}
