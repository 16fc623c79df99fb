package examine

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/check"
	"purgelab/linearizability/judge"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/decide/triage"
	"purgelab/linearizability/probe/internal/decision"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/reproduce"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// build is a Replayer whose scripts lose a message if they have all steps of one of its bugs.
type build struct {
	Replayer
	bugs [][]string
	// stalls leaves every script undecided that does not fail.
	stalls, baseline bool
	trims            int
}

func (b *build) bugOf(s *script.Script) []string {
	for _, bug := range b.bugs {
		if !slices.ContainsFunc(bug, func(step string) bool { return !slices.Contains(s.Lines(), step) }) {
			return bug
		}
	}
	return nil
}

func (b *build) HasBaseline() bool { return b.baseline }

func (b *build) PlayAll(_ context.Context, scripts []*script.Script) (probes []*live.Probe) {
	for _, s := range scripts {
		p := live.New(config.Config{Script: s})
		if p.Owner, probes = live.New(config.Config{}).Output, append(probes, p); b.bugOf(s) != nil {
			p.Blame(check.Violation{Class: judge.Class(broker.LostAppend), Reason: "m1 is missing"})
		} else if !b.stalls {
			p.Result.Verdict = verdict.Pass
		}
	}
	return probes
}

func (b *build) Trim(_ context.Context, p *live.Probe, s reproduce.Suspect) (*triage.Finding, error) {
	b.trims++
	trimmed := s.Script.Keep(func(i int) bool { return i == 0 || slices.Contains(b.bugOf(s.Script), s.Script.Steps[i].String()) })
	r := result.Reproducing(trimmed)
	r.Replays, r.Reproduced = 2, 2
	return &triage.Finding{Failure: *reproduce.FailureOf(p, trimmed, s.Violation), Reproduction: r}, nil
}

func (b *build) failure(t *testing.T, steps ...string) *Failure {
	s, err := script.Parse("script.txt", "purgelab script 1\nappend m1\n"+strings.Join(steps, "\n"))
	require.NoError(t, err)
	return &Failure{Probe: b.PlayAll(t.Context(), []*script.Script{s})[0], Dir: t.TempDir(), Replays: b}
}

const keep, subject, kill = "purge keep=1", "purge subject=b", "kill all"

// knowingKeep returns an examiner for which a loss after the step keep is known.
func knowingKeep(t *testing.T) *Examiner {
	file := filepath.Join(t.TempDir(), "known.txt")
	require.NoError(t, os.WriteFile(file, []byte("# violations: lost append\npurgelab script 1\nappend m1\n"+keep), 0o644))
	known, err := triage.LoadKnown([]string{file})
	require.NoError(t, err)
	return New(known)
}

func TestKnownScriptExcusesOnlyItsOwnBug(t *testing.T) {
	for name, c := range map[string]struct {
		build
		want decision.Status
	}{
		"the known bug":                    {build{bugs: [][]string{{keep}}}, decision.Known},
		"another bug":                      {build{bugs: [][]string{{subject}}}, decision.Failed},
		"another bug behind the known one": {build{bugs: [][]string{{keep}, {subject}}}, decision.Failed},
		"a bug that also needs a kill":     {build{bugs: [][]string{{keep, kill}}}, decision.Failed},
		"no decided control":               {build{bugs: [][]string{{keep}}, stalls: true}, decision.Undecided},
	} {
		x, f := knowingKeep(t), c.failure(t, keep, subject, kill)
		require.NoError(t, x.FollowUp(t.Context(), f, false))
		require.Equal(t, c.want, f.Status(), name)
	}
}

func TestFailureThatIsLeftIsNeverExcused(t *testing.T) {
	b := &build{bugs: [][]string{{keep}}}
	leave := func(x *Examiner, compared bool) decision.Status {
		f := b.failure(t, keep, kill)
		f.Compared = compared
		x.Leave(f)
		return f.Status()
	}
	require.Equal(t, decision.Failed, leave(New(nil), false))
	require.Equal(t, decision.Undecided, leave(knowingKeep(t), false))
	b.baseline = true
	require.Equal(t, decision.Undecided, leave(New(nil), false))
	require.Equal(t, decision.Failed, leave(New(nil), true))
}

func TestFindingExplainsLongerScripts(t *testing.T) {
	b, x := &build{bugs: [][]string{{keep}, {subject}}}, New(nil)
	require.NoError(t, x.FollowUp(t.Context(), b.failure(t, keep), false))
	longer, other := b.failure(t, keep, kill), b.failure(t, subject)
	x.Explain(t.Context(), longer, other)
	require.Equal(t, []any{decision.Failed, decision.Open, 1}, []any{longer.Status(), other.Status(), b.trims})

	picked, _ := x.Pick([]*Failure{other}, nil, false)
	passedOver, _ := x.Pick([]*Failure{other}, []broker.Class{broker.LostAppend}, false)
	require.Equal(t, []int{0, -1}, []int{picked, passedOver})
}
