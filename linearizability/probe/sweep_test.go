package probe

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

// mockTarget returns options for a target whose topics are mock streams. With the setting blocks=small they
// ignore the keep of a purge. They cut a payload after 200 bytes.
func mockTarget(t *testing.T) Options {
	o := config.WithTarget(testOptions(t, "mock"), adapter.Target{
		Name: "mock", Settings: []Setting{{Name: "blocks", Values: []string{"default", "small"}}},
		Open: func(c adapter.Config) (adapter.Broker, error) {
			m := mock{Profile: subjectProfile()}
			if m.Version = "mock `1`\x1b[2J"; c.Settings["blocks"] == "small" {
				m.quirks = []string{"ignores-keep"}
			}
			stream := &mockStream{mock: m}
			return &mockBroker{profile: m.Profile, do: func(connection int, o *operation.Op) (operation.Answer, error) {
				for i, p := range o.Ask.Payloads {
					o.Ask.Payloads[i] = p[:min(len(p), 200)]
				}
				return stream.do(connection, o)
			}}, nil
		},
	})
	o.Addrs, o.Duration, o.Rate, o.Clients = []string{"localhost:1"}, 60*time.Millisecond, 1000, 1 // nothing connects
	o.Fixed, o.ShrinkTimeout = []string{"duration", "rate", "clients"}, time.Minute
	return o
}

func TestSweepSeparatesTwoBugs(t *testing.T) {
	suite.Integration(t)
	o := mockTarget(t)
	o.Vary = true
	w := Sweep{Options: o, From: 1, To: 24, Jobs: 4}
	r, err := w.Run(t.Context())
	require.NoError(t, err)
	require.Equal(t, verdict.Fail, r.Verdict)
	require.Equal(t, 24, r.Probes)
	require.Positive(t, r.Passed)

	causes, failed := map[string]*Reproduction{}, 0
	for _, g := range r.Groups {
		require.True(t, g.Reproduced, g.Title())
		causes[strings.Join(g.Settings, " ")], failed = g.Scripts[0], failed+len(g.Seeds)
	}
	require.Equal(t, r.Probes, r.Passed+failed+len(r.Undecided))
	require.Len(t, causes, 2)
	require.Equal(t, []string{"purge keep"}, causes["blocks"].Purges)
	require.Empty(t, causes["payload-bytes"].Purges)
	kept, err := filepath.Glob(filepath.Join(o.Out, "seed-*"))
	require.NoError(t, err)
	require.Len(t, kept, r.Probes-r.Passed)
	returned, err := json.Marshal(r)
	require.NoError(t, err)
	require.JSONEq(t, string(returned), string(readFile(t, o.Out, SweepFile)))

	found := causes["blocks"]
	require.LessOrEqual(t, found.Steps, 3)
	require.Equal(t, found.Replays, found.Reproduced)
	report := string(readFile(t, found.Report))
	require.Contains(t, report, "| `purge keep 1` | ")
	require.Contains(t, report, " on `mock '1'\\x1b[2J`: ")

	replay := o
	replay.Vary, replay.ShrinkTimeout, replay.Replay, replay.Out = false, 0, found.Script, t.TempDir()
	require.Equal(t, verdict.Fail, mustRun(t, replay).Verdict)
	require.FileExists(t, filepath.Join(replay.Out, BugFile))
	replay.Settings, replay.Force = map[string]string{"blocks": "default"}, true
	fixed := mustRun(t, replay)
	require.NotEqual(t, verdict.Fail, fixed.Verdict, fixed.Reason)
	require.NoFileExists(t, filepath.Join(replay.Out, BugFile))

	// Only --force replaces a sweep, and it keeps the user's files.
	_, err = w.Run(t.Context())
	require.ErrorContains(t, err, "holds earlier probes")
	notes := filepath.Join(kept[0], "notes.txt")
	require.NoError(t, os.WriteFile(notes, nil, 0o644))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	w.Force = true
	r, err = w.Run(ctx)
	require.NoError(t, err)
	require.Equal(t, []any{verdict.Undecided, true, 0}, []any{r.Verdict, r.Interrupted, r.Probes})
	require.FileExists(t, notes)
	require.NoDirExists(t, kept[1])
}

// streamTarget is like mockTarget, but quirks returns those of the nth topic, counted from 0.
func streamTarget(t *testing.T, quirks func(n int64) string) Options {
	o := mockTarget(t)
	var topics atomic.Int64
	changeTarget(&o, func(target *adapter.Target) {
		target.Open = func(adapter.Config) (adapter.Broker, error) {
			stream := &mockStream{mock: mock{Profile: subjectProfile(), quirks: strings.Fields(quirks(topics.Add(1) - 1))}}
			return &mockBroker{profile: stream.Profile, do: stream.do}, nil
		}
	})
	return o
}

// A sweep shrinks only a few of the failures that resemble each other, and a workload that meets two bugs shrinks to
// either. The broker therefore has one bug until the first failure has been shrunk, and the other one afterwards.
func TestSweepListsTheVariantsOfAGroup(t *testing.T) {
	suite.Integration(t)
	bugs := []string{"ignores-naks-after-purges", "purges-forget-naks"}
	var failures atomic.Int64
	o := streamTarget(t, func(int64) string { return bugs[min(failures.Load(), 1)] })
	o.Vary = true
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	w := Sweep{Options: o, From: 1, To: 40, Jobs: 1, Finished: func(r *Result) {
		if r.Verdict == verdict.Fail && failures.Add(1) == 2 {
			cancel()
		}
	}}
	r, err := w.Run(ctx)
	require.NoError(t, err)
	require.Len(t, r.Groups, 1, titles(r.Groups))
	require.Regexp(t, "^nak ignored in a consumer's poll after pull(,| and) .*, on one node$", r.Groups[0].Title())
	var outlines []string
	for _, s := range r.Groups[0].Scripts {
		outlines = append(outlines, strings.Join(s.Outline, ", "))
	}
	require.Subset(t, outlines, []string{"pull, nak, purge", "pull, purge, nak"}, "each bug has a script")
}

func TestShrinkingKeepsTheClass(t *testing.T) {
	// Only the first topic has the rare bug. The later ones have a bug that any script shows.
	o := streamTarget(t, func(n int64) string { return []string{"ignores-naks", "keeps-nothing"}[min(n, 1)] })
	o.ShrinkTimeout = 2 * time.Second
	r := mustRun(t, o)
	require.Equal(t, verdict.Fail, r.Verdict)
	require.Equal(t, []any{"nak ignored", 0}, []any{r.Reproduction.Class, r.Reproduction.Reproduced})
}

func TestReplay(t *testing.T) {
	replay := func(steps string) (*Result, error) {
		o := mockTarget(t)
		o.ShrinkTimeout, o.Replay = 0, filepath.Join(t.TempDir(), "script.txt")
		require.NoError(t, os.WriteFile(o.Replay, []byte("\ufeffpurgelab script 1\n"+steps), 0o644))
		return Run(t.Context(), o)
	}
	r, err := replay("attempts 3\nappend m1 m2\npoll strategy=next key=consumer-1\nnak m2 key=consumer-1\npurge at=m2\n+0s append m3\ncatch-up")
	require.NoError(t, err)
	require.Equal(t, []any{verdict.Pass, 3, 2}, []any{r.Verdict, r.Attempts, r.Clients}, r.Reason)

	r, err = replay("append m1\npurge\nack m1 key=consumer-1")
	require.NoError(t, err)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Reason, "line 4 could not run: m1 was not delivered")

	for steps, message := range map[string]string{
		"delete-records at=1":                "line 2: the broker, or this probe of it, lacks delete-records",
		"poll strategy=next key=mine":        "the consumers are",
		"purge max=3":                        "takes no max",
		"kill all":                           "need a broker that the probe starts",
		"target kafka\npurge":                `is a script for the target "kafka"`,
		"without purge-keep\npurge keep=1\n": "lacks purge-keep",
	} {
		_, err := replay(steps)
		require.ErrorIs(t, err, ErrUsage)
		require.ErrorContains(t, err, message)
	}
}
