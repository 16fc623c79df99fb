package probe

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

func withFeatures(p adapter.Profile, features ...operation.Feature) adapter.Profile {
	p.Features = slices.Concat(p.Features, features)
	return p
}

// exhaustiveMock returns an exhaustive probe of a mock, without faults. See clusteredTarget.
func exhaustiveMock(t *testing.T, profile adapter.Profile, quirks string, steps int) *Exhaustive {
	o := config.WithTarget(Defaults(""), clusteredTarget(profile, quirks))
	o.Out, o.Fixed, o.ShrinkTimeout, o.SettleTimeout = t.TempDir(), []string{"faults"}, time.Minute, 500*time.Millisecond
	return &Exhaustive{Options: o, Steps: steps}
}

func explore(t *testing.T, x *Exhaustive) *SweepResult {
	t.Helper()
	r, err := x.Run(t.Context())
	require.NoError(t, err)
	return r
}

// exploreUntilFailure interrupts the probe once its first group has been shrunk.
func exploreUntilFailure(t *testing.T, x *Exhaustive) *SweepResult {
	t.Helper()
	r := searchUntil(t, x, func(r *SweepResult) bool { return len(r.Groups) > 0 && len(r.Groups[0].Scripts) > 0 })
	require.Equal(t, verdict.Fail, r.Verdict, "%v %s", r.Undecided, r.Reason)
	return r
}

func titles(groups []*Group) (all []string) {
	for _, g := range groups {
		all = append(all, g.Title())
	}
	return all
}

func TestExhaustivePassesCorrectMocks(t *testing.T) {
	suite.Integration(t)
	lifecycle := withFeatures(likeNATS, operation.FeatureDeleteConsumer, operation.FeatureSeekConsumer, operation.FeatureRecreateTopic)
	var probes []*Exhaustive
	for _, p := range []adapter.Profile{lifecycle, likeKafka, likePulsar, logProfile("restart"), logProfile("continue", "holes"), queueProfile()} {
		probes = append(probes, exhaustiveMock(t, p, "", 3))
	}
	probes[0].Nodes, probes[0].Steps = 3, 2
	var group sync.WaitGroup
	defer group.Wait()
	for _, x := range probes {
		x.Fixed = nil // selects the default faults
		group.Go(func() {
			t.Run(x.Target, func(t *testing.T) {
				r := explore(t, x)
				require.Equal(t, verdict.Pass, r.Verdict, "%v %v %s", titles(r.Groups), r.Undecided, r.Reason)
				require.Positive(t, r.Evidence.PurgesSeen)
				total := 0
				for _, s := range r.Scopes {
					require.Equal(t, x.Steps, s.Steps)
					total += s.Scripts
				}
				require.Equal(t, r.Passed, total)
				left, err := os.ReadDir(x.Out)
				require.NoError(t, err)
				require.Len(t, left, 2, "a pass leaves only its summary and its page")
			})
		})
	}
}

// plantedBug is a quirk of a mock, with a search that finds it.
type plantedBug struct {
	profile adapter.Profile
	quirks  string
	steps   int
	nodes   int
	faults  []string
	want    string // the settings and steps of the first group's script
}

func plantedBugs() []plantedBug {
	stream, confirmedAcks, kill := streamProfile(), queueProfile(), []string{"kill"}
	confirmedAcks.SilentAcks = false
	return []plantedBug{
		// Storage
		{subjectProfile(), "blocks:ignores-keep", 2, 1, nil, "blocks=small; append m1 subject=a; purge keep=1"},
		{stream, "limit:keeps-one-less", 3, 1, nil, "limit=two; append m1; append m2"},
		{stream, "purges-at-most-256", 3, 1, nil, "append m1..m259; purge"},
		{logProfile("restart"), "purges-at-the-next-append", 2, 1, nil, "append m1; purge"},
		// Consumers
		{stream, "starts-at-purged-messages", 2, 1, nil, "append m1; purge"},
		{logProfile("restart"), "keeps-bookmarks", 3, 1, nil, "append m1; store-bookmark at=m1 key=consumer-1; purge"},
		{confirmedAcks, "keeps-returned-messages", 4, 1, nil, "append m1; poll key=consumer-1 max=1 strategy=next; nak m1 key=consumer-1; purge"},
		{queueProfile(), "loses-closed-deliveries", 3, 1, nil, "append m1; poll key=consumer-1 max=1 strategy=next; close"},
		// Lifecycle
		{withFeatures(logProfile("restart"), operation.FeatureRecreateTopic), "recreation-keeps-messages", 2, 1, nil, "append m1; recreate-topic"},
		{
			withFeatures(stream, operation.FeatureDeleteConsumer), "remembers-deleted-consumers", 3, 1, nil,
			"append m1; poll key=consumer-1 max=100 strategy=next; delete-consumer key=consumer-1",
		},
		{
			withFeatures(stream, operation.FeatureRecreateTopic), "replica-misses-recreations", 2, 3, kill,
			"kill follower; read; append m1; recreate-topic; elect",
		},
		// Faults
		{stream, "forgets-purges", 2, 1, kill, "append m1; purge; kill all"},
		{stream, "repeats-purges", 2, 1, kill, "purge; append m1; kill all"},
		{subjectProfile(), "ignores-keep-after-a-restart", 2, 1, kill, "append m1 subject=a; kill all; heal; purge keep=1"},
		{stream, "forgets-purges-at-the-second-restart", 2, 1, kill, "append m1; purge; kill all; kill all"},
		{stream, "forgets-purges-when-idle", 2, 1, nil, "append m1; purge; wait 60ms"},
	}
}

func TestRequiredScriptsCatchEveryPlantedBug(t *testing.T) {
	suite.Integration(t)
	for _, c := range plantedBugs() {
		t.Run(c.quirks, func(t *testing.T) {
			t.Parallel()
			x := exhaustiveMock(t, c.profile, c.quirks, 0)
			x.Nodes, x.Faults = c.nodes, c.faults
			requireFailureOfRequiredScripts(t, x)
		})
	}
}

func TestExhaustiveFindsTheShortestScript(t *testing.T) {
	suite.Integration(t)
	cases := plantedBugs()
	probes := make([]*Exhaustive, len(cases))
	for i, c := range cases {
		probes[i] = exhaustiveMock(t, c.profile, c.quirks, c.steps)
		probes[i].Nodes, probes[i].Faults, probes[i].Jobs = c.nodes, c.faults, 1
		probes[i].ShrinkTimeout = time.Hour // so that the script does not depend on the machine's load
	}
	var group sync.WaitGroup
	defer group.Wait()
	for i, c := range cases {
		if strings.HasSuffix(c.quirks, "when-idle") { // the load of the other probes would pass for a pause
			group.Wait()
		}
		group.Go(func() {
			t.Run(c.quirks, func(t *testing.T) {
				r := explore(t, probes[i])
				require.Equal(t, verdict.Fail, r.Verdict, "%v %s", r.Undecided, r.Reason)
				groups := 2
				if c.quirks == "limit:keeps-one-less" { // the wrong count needs a purge, and the loss none
					groups = 3
				}
				require.LessOrEqual(t, len(r.Groups), groups, titles(r.Groups))
				require.Empty(t, r.Undecided)
				require.LessOrEqual(t, len(r.Groups[0].Seeds), 8, "longer scripts are only counted")
				best := r.Groups[0].Scripts[0]
				var parts []string
				for name, value := range result.ScriptOf(best).Settings {
					parts = append(parts, name+"="+value)
				}
				require.Equal(t, c.want, strings.Join(append(parts, result.ScriptOf(best).WithoutOwnSteps().Lines()...), "; "), titles(r.Groups))
				last := result.ScriptOf(best).Steps[best.Steps-1]
				if last.Verb == script.Close { // only the end of the probe's wait shows that a message has not come back
					return
				}
				require.Equal(t, best.Read, script.ReadName(&operation.Op{F: last.Verb, Ask: last.Ask}), "the script ends with the read that fails: %v", best.StepLines())
				require.FileExists(t, best.Report)
			})
		})
	}
}

func TestExhaustiveIsUndecidedWithoutAnAnswer(t *testing.T) {
	t.Parallel()
	x := exhaustiveMock(t, streamProfile(), "hangs-at-an-empty-purge", 2)
	r := explore(t, x)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Len(t, r.Undecided, 1)
	require.Contains(t, r.Undecided[0].Reason, "failed without a fault")
	require.Positive(t, r.Undecided[0].Similar)
	require.Zero(t, r.Scopes[0].Steps, "an undecided script is outside the scope")
	require.Contains(t, string(readFile(t, ScriptDir(x.Out, r.Undecided[0].Seed), ScriptFile)), "\npurge\n")
}

func TestExhaustiveNeedsEvidence(t *testing.T) {
	t.Parallel()
	silent := adapter.Profile{Semantics: "continue", Features: []operation.Feature{operation.FeaturePurge}}
	r := explore(t, exhaustiveMock(t, silent, "stores-nothing", 2))
	require.Equal(t, []any{verdict.Undecided, "no message was read back"}, []any{r.Verdict, r.Reason})

	x := exhaustiveMock(t, streamProfile(), "", 0)
	x.TimeLimit, x.Faults = time.Nanosecond, []string{"kill"} // only the first batch runs
	r = explore(t, x)
	require.Equal(t, []any{verdict.Undecided, r.Probes}, []any{r.Verdict, r.Passed})
	require.Contains(t, r.Missing, "faults: purge with kill")
	require.Contains(t, r.Reason, "a pass needs these scripts")

	ctx, cancel := context.WithCancel(t.Context())
	x.TimeLimit, x.Force, x.Updated = time.Hour, true, func(*SweepResult) { cancel() }
	r, err := x.Run(ctx)
	require.NoError(t, err)
	require.Equal(t, []any{verdict.Undecided, true}, []any{r.Verdict, r.Interrupted})
}

func TestExhaustiveRefusesBadOptions(t *testing.T) {
	t.Parallel()
	for message, change := range map[string]func(*Exhaustive){
		"neither --vary nor --replay": func(x *Exhaustive) { x.Vary = true },
		"--steps must be between":     func(x *Exhaustive) { x.Steps = MaxSteps + 1 },
		"rules out kill-purge":        func(x *Exhaustive) { x.Faults = []string{"kill-purge"} },
		"takes no purge":              func(x *Exhaustive) { x.Without = []string{"purge"} },
		"--known: stat":               func(x *Exhaustive) { x.Known = []string{filepath.Join(x.Out, "missing")} },
	} {
		x := exhaustiveMock(t, streamProfile(), "", 1)
		change(x)
		_, err := x.Run(t.Context())
		require.ErrorIs(t, err, ErrUsage)
		require.ErrorContains(t, err, message)
	}
}

func TestProcessThatCreatesATopicServesItIfItCan(t *testing.T) {
	suite.Integration(t)
	const parse = "    request = json.loads(line)\n"
	for reaction, kept := range map[string]bool{"pass": true, "sys.exit()": false, `request["value"]["payloads"] = ["wrong"]`: false} {
		t.Run(reaction, func(t *testing.T) {
			o := exampleAdapter(t, `"many_topics": True,`, "", "databases = {}", "created, databases = False, {}", parse, parse+`
    if created and request["f"] == "append":
        print(os.getpid(), file=open(__file__ + ".kept", "a"))
        `+reaction+`
    created = created or request["f"] == "create"
`)
			r := explore(t, &Exhaustive{Options: o, Steps: 1})
			require.Equal(t, verdict.Pass, r.Verdict, "%v %v %s", titles(r.Groups), r.Undecided, r.Reason)
			want := 1 // the trial
			if kept {
				want += r.Passed
			} else if strings.Contains(reaction, "wrong") {
				want += 3 // a violation repeats the trial
			}
			require.Len(t, slices.Compact(strings.Fields(string(readFile(t, o.Command[1]+".kept")))), want)
		})
	}
}

// The first append shows whether replies have positions, and the second is that of the trial.
func TestLossDuringTheTrialOfAProcessFails(t *testing.T) {
	suite.Integration(t)
	const reply = `        return {"position": end}`
	o := exampleAdapter(t, `"many_topics": True,`, "", reply, `        with open(__file__ + ".appends", "a") as appends:
            appends.write(".")
            if appends.tell() == 2:
                db.execute("DELETE FROM log")
`+reply)
	o.ShrinkTimeout = 0
	r := explore(t, &Exhaustive{Options: o, Steps: 1})
	require.Equal(t, verdict.Fail, r.Verdict)
	require.Equal(t, "lost append", r.Groups[0].Class)
}
