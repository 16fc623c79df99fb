package probe

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/script/source"
	"purgelab/linearizability/probe/internal/search"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// forgottenByKafka maps the harms of a replica's absence to their scripts in the track record.
var forgottenByKafka = map[broker.Class]string{
	broker.DeletedKey: "kafka-missed-tombstone", broker.UncommittedRead: "kafka-missed-abort",
	broker.HiddenCommit: "kafka-missed-commit", broker.ReaderStuck: "kafka-missed-marker",
}

// searchOfCompaction returns a search with only the required scripts of a compacted topic.
func searchOfCompaction(o Options) *Exhaustive {
	x := &Exhaustive{Options: o}
	x.Settings = map[string]string{"cleanup": "compact"}
	search.OnlyRequired(x)
	return x
}

func classesOf(groups []*Group) (classes []broker.Class) {
	for _, g := range groups {
		classes = append(classes, broker.Class(g.Class))
	}
	return triage.Ranked(classes)
}

func TestKafkaMockIsSearchedForDefectsOfCompaction(t *testing.T) {
	mock := buildKafkaMock(t)
	for mode, want := range map[string]broker.Class{
		"correct": "", "redpanda,slow": "",
		"cleans-only-new": broker.DeletedKey, "value-returns": broker.DeletedKey, "abort-forgotten": broker.UncommittedRead,
		"aborted-replaces": broker.LostAppend, "cleans-open": broker.LostAppend, "marker-ignored": broker.ReaderStuck,
	} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			x := searchOfCompaction(mock.options(t, mode, ""))
			x.Without, x.Faults = []string{adapter.ProtocolCases, "produce-log-start"}, []string{"kill"}
			if want == broker.ReaderStuck {
				x.SettleTimeout = 500 * time.Millisecond // each script waits that long for its markers, and for its passes
			}
			if want != "" {
				r := searchUntil(t, x, func(r *SweepResult) bool { return slices.Contains(classesOf(r.Groups), want) })
				require.Contains(t, classesOf(r.Groups), want, "%v %v", titles(r.Groups), r.Undecided)
				return
			}
			r := explore(t, x)
			require.Equal(t, verdict.Pass, r.Verdict, "%v %v %s", titles(r.Groups), r.Undecided, r.Reason)
			require.Greater(t, r.Passed, 100)
		})
	}
}

func TestKafkaMockWithoutACleanerIsToldSo(t *testing.T) {
	mock := buildKafkaMock(t)
	t.Parallel()
	x := searchOfCompaction(mock.options(t, "correct-no-cleaner", ""))
	x.SettleTimeout = time.Second
	r := explore(t, x)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Lacks, adapter.Cleaner)

	whole := &Exhaustive{Options: mock.options(t, "correct-no-cleaner", ""), Steps: 1, Shard: 1, Shards: 32}
	whole.SettleTimeout, whole.Fixed = time.Second, []string{"faults"}
	r = explore(t, whole)
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
	require.Contains(t, r.Lacks, adapter.Cleaner)

	o := mock.options(t, "correct-no-cleaner", "set cleanup=compact\nappend m1\nclean 1")
	o.SettleTimeout = 200 * time.Millisecond
	replayed := mustRun(t, o)
	require.Equal(t, verdict.Undecided, replayed.Verdict)
	require.Contains(t, replayed.Reason, "the cleaner did not run")
}

// Each script has a control with the same steps, whose topic keeps its tombstones and markers through the outage.
func TestKafkaReplicaMissesWhatTheCleanerRemoves(t *testing.T) {
	suite.E2E(t, "kafka:3")
	var topics, controls []*script.Script
	var want []broker.Class
	for class, name := range forgottenByKafka {
		found, _, err := source.Find(name)
		require.NoError(t, err)
		control := found[0].Topics()[0]
		delete(control.Settings, "delete-retention-ms")
		topics, controls, want = append(topics, found[0].Script), append(controls, control), append(want, class)
	}
	o := Defaults("kafka")
	_, steps, _ := strings.Cut(script.Together(script.During, append(topics, controls...)...).String(), "\n")
	o.Out, o.Replay = t.TempDir(), workload(t, steps)
	r := mustRun(t, o)
	require.Len(t, r.Violations, len(topics), r.Reason)
	require.ElementsMatch(t, want, triage.Classes(r.Violations))
	require.Empty(t, r.Warnings)
}

// This is the search of docs/brokers.md. It ends once each harm has a script, however long that takes on this machine.
func TestKafkaIsSearchedForWhatCompactionForgets(t *testing.T) {
	suite.Nightly(t)
	suite.E2E(t, "kafka:3")
	x := searchOfCompaction(Defaults("kafka"))
	x.Out, x.Nodes, x.ShrinkTimeout, x.TimeLimit = t.TempDir(), 3, DefaultShrinkTimeout, time.Hour
	reports := map[broker.Class]string{}
	searchUntil(t, x, func(r *SweepResult) bool {
		for _, g := range r.Groups {
			if class := broker.Class(g.Class); g.Reproduced && forgottenByKafka[class] != "" {
				reports[class] = g.Scripts[0].Report
			}
		}
		return len(reports) == len(forgottenByKafka)
	})
	for class := range forgottenByKafka {
		require.Contains(t, reports, class)
		requireKafkaReportReproduces(t, string(readFile(t, reports[class])))
	}
}

func TestKafkaCompactsRightlyWithoutALongAbsence(t *testing.T) {
	suite.Nightly(t)
	suite.E2E(t, "kafka:3")
	for name, change := range map[string]func(*Exhaustive){
		"no fault":       func(x *Exhaustive) { x.Fixed = []string{"faults"} },
		"long retention": func(x *Exhaustive) { x.Settings["delete-retention-ms"] = "600000" },
	} {
		x := searchOfCompaction(Defaults("kafka"))
		x.Out, x.Nodes = t.TempDir(), 3
		change(x)
		r := explore(t, x)
		require.Equal(t, verdict.Pass, r.Verdict, "%s: %v %v %s", name, titles(r.Groups), r.Undecided, r.Reason)
	}
}
