package demo

import (
	"context"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/linearizability/report"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
	"purgelab/traces"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
	"purgelab/traces/tlc/proof"
)

var allTopics = counts{1, 1, 1, 1}

func testOptions(t *testing.T) Options {
	return Options{Out: t.TempDir(), Stage: func(string, int) (step, done func()) { return func() {}, func() {} }}
}

// finished returns the result and the HTML report of a fake demo. The demo starts with every topic
// (purge, retry, recovery, transfer) covered, and the callback fill then modifies it.
func finished(t *testing.T, fill func(*demo)) (*Result, string) {
	d := newDemo(testOptions(t))
	d.inModels, d.inRuns, d.inTraces = allTopics, allTopics, allTopics
	fill(d)
	r, err := d.finish()
	require.NoError(t, err)
	page, err := os.ReadFile(r.Report)
	require.NoError(t, err)
	return r, string(page)
}

func withSweeps(s run.Settings, list ...*run.Summary) func(*demo) {
	return func(d *demo) {
		for _, sum := range list {
			d.addSweep(&s, sum, counts{}, 1)
		}
	}
}

func TestWorstVerdictWins(t *testing.T) {
	s := run.Settings{Design: "ordered", Replicas: 3}
	passing := &run.Summary{From: 1, To: 1, Runs: 1, Done: []bool{true}}
	incomplete := &run.Summary{From: 1, To: 2, Runs: 1, Done: []bool{true, false}}
	failing := &run.Summary{From: 1, To: 3, Runs: 3, Done: []bool{true, true, true}}
	for seed := uint64(1); seed <= 3; seed++ {
		failing.Reds = append(failing.Reds, run.Failure{
			Seed: seed, Steps: 10 - seed, Verdict: verdict.Fail, Property: "NoFreshLoss", Reason: "NoFreshLoss: gone", Replay: "purgelab run",
		})
	}

	r, page := finished(t, withSweeps(s, passing))
	require.Equal(t, verdict.Pass, r.Verdict)
	require.Contains(t, page, `badge big pass`)

	r, page = finished(t, withSweeps(s, passing, incomplete))
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, page, `badge big undecided`)

	r, page = finished(t, withSweeps(s, incomplete, failing))
	require.Equal(t, verdict.Fail, r.Verdict)
	require.Contains(t, page, `badge big fail`)
	require.Len(t, r.Checks, 3+numTopics, "similar runs share one check")
	require.Equal(t, report.Check{
		Layer: layerRuns, Name: "ordered, 3 replicas, seed 3", Verdict: report.Fail,
		Property: "NoFreshLoss", Detail: "gone; also seeds 1, 2", Replay: "purgelab run",
	}, r.Checks[2])
}

func TestOnlyViolationsWithACauseAreExpected(t *testing.T) {
	s := run.Settings{Design: "reset-record"}
	require.NoError(t, s.Complete())
	causes := map[string]string{"OffsetUnique": "floors-differ"}
	violating := func(properties ...string) *Result {
		failing := []run.Failure{{Seed: 1, Verdict: verdict.Fail, Property: properties[0], Violated: properties, Causes: causes}}
		r, _ := finished(t, withSweeps(s, &run.Summary{From: 1, To: 1, Done: []bool{true}, Runs: 1, Reds: failing}))
		return r
	}
	r := violating("OffsetUnique")
	require.Equal(t, verdict.Pass, r.Verdict)
	require.Equal(t, report.Listed, r.Checks[0].Verdict)
	r = violating("OffsetUnique", "HeldCommits")
	require.Equal(t, verdict.Fail, r.Verdict)
	require.Equal(t, report.Fail, r.Checks[0].Verdict)
	clear(causes)
	require.Equal(t, verdict.Fail, violating("OffsetUnique").Verdict)
}

func TestTopicThatDidNotOccurIsUndecided(t *testing.T) {
	for topic := range numTopics {
		for layer := range 3 {
			r, _ := finished(t, func(d *demo) { []*counts{&d.inModels, &d.inRuns, &d.inTraces}[layer][topic] = 0 })
			require.Equal(t, verdict.Undecided, r.Verdict)
			for i, c := range r.Coverage {
				require.Equal(t, i != topic, c.Verdict == verdict.Pass, "%+v", c)
			}
		}
	}
}

func TestProofPassesOnlyIfEveryStepIsProved(t *testing.T) {
	proved := proof.Result{Verdict: tlc.Pass, Proved: 2}
	slow, refuted := proof.Result{Problem: "no answer"}, proof.Result{Verdict: tlc.Fail, Problem: "violates Inv"}
	for _, c := range []struct {
		results []proof.Result
		want    verdict.Verdict
		detail  string
	}{
		{[]proof.Result{proved, proved}, verdict.Pass, "4 obligations proved, for every size"},
		{[]proof.Result{proved, slow}, verdict.Undecided, "no answer"},
		{[]proof.Result{slow, refuted, proved}, verdict.Fail, "violates Inv"},
		{nil, verdict.Undecided, ""},
	} {
		r, _ := finished(t, func(d *demo) { d.addProof(report.Check{}, c.results) })
		require.Equal(t, c.want, r.Verdict)
		require.Equal(t, c.detail, r.Checks[0].Detail)
	}
}

func TestMissingZ3IsUndecided(t *testing.T) {
	r, page := finished(t, func(d *demo) {
		d.MissingZ3 = "install Z3"
		d.prove(t.Context())
	})
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Equal(t, report.Check{Layer: layerProofs, Name: "Purge", Verdict: report.Undecided, Detail: "not proved: Z3 is missing"}, r.Checks[0])
	require.Contains(t, page, "Z3 is missing: install Z3")
}

func TestCountEvents(t *testing.T) {
	events := []observe.Event{
		{Replica: 1, Action: traces.Boot},
		{Replica: 1, Action: traces.Serve},
		{Replica: 1, Action: traces.Commit, Kind: "purge", Op: 5, Generation: 1},
		{Replica: 2, Action: traces.Commit, Kind: "purge", Op: 5, Generation: 1},
		{Replica: 1, Action: traces.PurgeComplete, Op: 5, Generation: 1},
		{Replica: 2, Action: traces.PurgeComplete, Op: 5, Generation: 1},
		{Replica: 2, Action: traces.PowerLoss},
		{Replica: 2, Action: traces.Boot},
		{Replica: 3, Action: traces.StageManifest},
	}
	require.Equal(t, counts{purge: 1}, countEvents("ordered", events), "unfinished recoveries and transfers do not count")
	events = append(events,
		observe.Event{Replica: 1, Action: traces.Commit, Kind: "purge", Op: 6, Generation: 1},
		observe.Event{Replica: 2, Action: traces.Serve},
		observe.Event{Replica: 3, Action: traces.CommitInstall},
	)
	require.Equal(t, allTopics, countEvents("ordered", events))
}

func TestOnlyVerifiedModelsAndTracesAddCoverage(t *testing.T) {
	d := newDemo(testOptions(t))
	d.samples = []sample{{topics: counts{transfer: 1}}}
	holds := models.Model{Expect: models.ExpectPass}
	result := &tlc.Result{Coverage: []tlc.ActionCount{{Action: "CommitInstall", Total: 7}, {Action: "Boot", Total: 1}}}
	for _, v := range []tlc.Verdict{tlc.Fail, tlc.Undecided} {
		d.addModel(models.Outcome{Model: holds, Result: result, Verdict: v})
		d.addTrace(0, traces.Report{Verdict: v}, 0)
	}
	d.addModel(models.Outcome{Model: models.Model{Expect: "InstallAtomic"}, Result: result, Verdict: tlc.Pass})
	require.Zero(t, d.inModels)
	require.Zero(t, d.inTraces)
	require.Equal(t, verdict.Fail, d.verdict)

	d.addModel(models.Outcome{Model: holds, Result: result, Verdict: tlc.Pass})
	d.addTrace(0, traces.Report{Verdict: tlc.Pass}, 0)
	require.Equal(t, counts{transfer: 7}, d.inModels)
	require.Equal(t, counts{transfer: 1}, d.inTraces)
}

// The demo's sample runs must cover purge, retry, recovery and transfer; otherwise the demo ends
// undecided.
func TestRunsAndSamplesShowEveryTopic(t *testing.T) {
	o := testOptions(t)
	o.Runs = 16
	d := newDemo(o)
	require.NoError(t, d.checkRuns(t.Context()))
	require.Equal(t, verdict.Pass, d.verdict)
	var inSamples counts
	for _, s := range d.samples {
		inSamples.add(s.topics)
	}
	require.Equal(t, allTopics.String(), d.inRuns.String())
	require.Equal(t, allTopics.String(), inSamples.String())
}

func TestPageLeadsWithTheRealBugAndTheComparison(t *testing.T) {
	_, page := finished(t, func(d *demo) {
		add := func(design string, replicas int, v verdict.Verdict) {
			results := []verdict.Result{{Property: "Linearizable", Verdict: v}}
			d.tally.add(&run.Result{Settings: run.Settings{Design: design, Replicas: replicas}, Verdict: v, Results: results})
		}
		add("ordered", 3, verdict.Pass)
		add("advance", 3, verdict.Pass)
		add("advance", 5, verdict.Undecided)
		add("reset-record", 3, verdict.Fail)
		add("reset-record", 3, verdict.Pass)
		add("reset-record", 1, verdict.Pass)
		result := &tlc.Result{Verdict: tlc.Fail, Property: "NoFreshLoss"}
		d.addModel(models.Outcome{Model: models.Model{Name: "planted"}, Result: result, Verdict: tlc.Pass})
		require.NoError(t, d.checkRecordings(t.Context()))
	})
	require.Regexp(t, `(?s)<h2>A real bug: [^<]*NATS 2\.9\.17.*lost append.*`+
		`does not apply.*held in 1 run<.*undecided in 1 of 2 runs.*broken in 1 of 2 runs.*<h2>Verdicts.*<h2>More results.*planted`, page)
}

func TestInterruptedDemoIsUndecided(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	o := testOptions(t)
	o.Runs, o.Models = 10, []models.Model{{Name: "unchecked"}}
	r, err := Run(ctx, o)
	require.NoError(t, err)
	require.Equal(t, verdict.Undecided, r.Verdict)
	for _, c := range r.Checks {
		require.Equal(t, report.Undecided, c.Verdict, "%+v", c)
	}
}
