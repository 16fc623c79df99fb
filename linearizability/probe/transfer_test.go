package probe

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

var transferPeer = flag.String("transfer-peer", "", "shell command that makes a NATS follower catch up on {n} streams, as the peer of BenchmarkTransfer")

// Each script passes on the built-in server, and its history shows what the server did.
func TestNATSRetriesAndCumulativeAcks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ script, recorded string }{
		"a purge keeps the identity": {"append m1 dedup_id=m1\npurge\nappend m2 dedup_id=m1", `"position":1,"again":true`},
		"a restart then forgets it":  {"append m1 dedup_id=m1\npurge\nrestart all\nheal\nappend m2 dedup_id=m1", `"position":2,"again":true`},
		"a stored message keeps it":  {"append m1 dedup_id=m1\nrestart all\nheal\nappend m2 dedup_id=m1", `"position":1,"again":true`},
		"cumulative ack": {
			"set ack-policy=all\nappend m1 m2 m3\ncatch-up\npoll key=consumer-1 strategy=next\nack m2 key=consumer-1",
			`"ack_floor":2,"unacked_count":1,"redelivered_count":0,"delivery_count":3,"delivery_floor":2`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := Defaults("nats")
			o.Out, o.Replay = t.TempDir(), workload(t, c.script)
			r := mustRun(t, o)
			require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
			require.Contains(t, string(readFile(t, filepath.Join(o.Out, "history.jsonl"))), c.recorded)
		})
	}
}

func TestNATSFollowerCatchesUpBySnapshot(t *testing.T) {
	suite.Nightly(t)
	t.Parallel()
	o := Defaults("nats")
	o.Out, o.Replay = t.TempDir(), workload(t, "nodes 3\nappend m1\nrestart follower\npurge\nappend m2 dedup_id=m2\n"+
		"snapshot\nkill-catch-up\nheal\nelect\nappend m3 dedup_id=m2")
	r := mustRun(t, o)
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
	require.Equal(t, fault.CatchUps{Snapshots: 1, Observed: new(1)}, r.CatchUps())
}

// BenchmarkTransfer measures the scripts per second of the first batch of the theme transfer on NATS, with the start
// of the cluster.
func BenchmarkTransfer(b *testing.B) {
	topic := exhaustive.Topic{Profile: adapter.Profile{Semantics: "nats", Allow: []string{"lagging-consumers"}, MaxAppend: 1, ReportsLag: true}}
	topic.Profile.Features = []operation.Feature{
		operation.FeaturePollOffset, operation.FeaturePollNext, operation.FeaturePurge, operation.FeatureSubjects, operation.FeatureAcks,
		operation.FeatureDeleteMessage, operation.FeatureDedupID, adapter.Snapshot,
	}
	topic.Profile.Select(nil)
	plan := exhaustive.New(exhaustive.Options{
		Target: "nats", Nodes: 3, Faults: []*fault.Fault{fault.Restart}, Elects: true, Topics: 150, Default: topic, Lifecycle: topic,
	})
	var scripts []*script.Script
	for scripts == nil {
		for _, c := range plan.Next() {
			if c.Transfers() {
				scripts = append(scripts, c.Script)
			}
		}
	}
	o := Defaults("nats")
	o.Out, o.Force, o.Replay = b.TempDir(), true, filepath.Join(b.TempDir(), ScriptFile)
	require.NoError(b, os.WriteFile(o.Replay, []byte(script.Together(script.During, scripts...).String()), 0o644))
	for b.Loop() {
		r, err := Run(b.Context(), o)
		require.NoError(b, err)
		require.NotEqual(b, verdict.Undecided, r.Verdict, r.Reason)
	}
	each := b.Elapsed().Seconds() / float64(b.N)
	b.ReportMetric(float64(len(scripts))/each, "scripts/s")
	if begin := time.Now(); *transferPeer != "" {
		output, err := exec.Command("sh", "-c", strings.ReplaceAll(*transferPeer, "{n}", strconv.Itoa(len(scripts)))).CombinedOutput()
		require.NoError(b, err, "%s", output)
		b.ReportMetric(time.Since(begin).Seconds()/each, "x-peer")
	}
}
