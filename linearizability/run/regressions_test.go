package run

import (
	"bytes"
	"encoding/json/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/sim"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/verdict"
)

// regression is a run that is pinned for a bug which has been fixed.
type regression struct {
	name     string
	settings Settings
	// plan, if not empty, is a file in testdata that replaces the plan that the seed draws. A branch of a search is pinned in
	// this way, because what its number draws may change.
	plan string
	// edit, if not nil, changes the plan.
	edit func(*faults.Plan)
	// shows lists what the run must reach, in the words of shownBy.
	shows []string
	// expected is set if the run also shows known flaws of its design, so that it has only expected violations.
	expected bool
}

// Each run passes, and still reaches the states for which it was pinned. If a change of the simulator moves a run away from
// them, find a seed that reaches them again, or let a fault wait for the state.
func TestRegressions(t *testing.T) {
	for _, c := range slices.Concat(exploredRegressions, fixedRegressions) {
		t.Run(c.name, func(t *testing.T) {
			r := c.run(t)
			_, reason := r.FirstFailure()
			if c.expected {
				require.True(t, r.Expected(), "%s\n%s", reason, r.Settings.Replay())
			} else {
				require.Equal(t, verdict.Pass, r.Verdict, "%s\n%s", reason, r.Settings.Replay())
			}
			require.NotEmpty(t, c.shows)
			require.Empty(t, c.missedBy(t, r), "the run no longer shows these\n%s", r.Settings.Replay())
		})
	}
}

func (c regression) run(t *testing.T) *Result {
	s := c.settings
	if c.plan != "" || c.edit != nil {
		require.NoError(t, s.Draw())
		s.Plan = c.planFor(t, &s)
	}
	if c.edit != nil {
		c.edit(s.Plan)
	}
	return withFeatures(t, s)
}

func (c regression) planFor(t *testing.T, s *Settings) *faults.Plan {
	if c.plan == "" {
		p, err := s.drawBranched()
		require.NoError(t, err)
		return p
	}
	text, err := os.ReadFile(filepath.Join("testdata", c.plan))
	require.NoError(t, err)
	p, err := faults.Parse(c.plan, bytes.NewReader(text), s.Replicas)
	require.NoError(t, err)
	return p
}

func (c regression) missedBy(t *testing.T, r *Result) []string {
	shown := shownBy(t, r)
	return slices.DeleteFunc(slices.Clone(c.shows), func(name string) bool { return shown[name] })
}

// shownBy returns the names of what a run has reached:
//
//   - each feature (see sim.Family), also without the words "heir" and "leader" before it, and each state and action alone;
//   - each kind of fault that took effect;
//   - the JSON name of each counter of its Effects and Coverage that is not 0.
func shownBy(t *testing.T, r *Result) map[string]bool {
	shown := map[string]bool{}
	for _, v := range r.visits {
		own := strings.TrimPrefix(v.Feature, "heir ")
		_, action, _ := strings.Cut(own, ": ")
		for _, name := range []string{v.Feature, own, strings.TrimPrefix(own, "leader "), strings.Replace(v.Feature, "leader ", "", 1), action} {
			shown[name] = true
		}
		if v.Family == sim.OwnStates {
			for state := range strings.SplitSeq(strings.TrimPrefix(own, "leader "), "+") {
				shown[state] = true
			}
		}
	}
	for kind := range r.Faults {
		shown[string(kind)] = true
	}
	for _, counters := range []any{r.Effects, r.Coverage} {
		text, err := json.Marshal(counters)
		require.NoError(t, err)
		var values map[string]any
		require.NoError(t, json.Unmarshal(text, &values))
		for name, value := range values {
			n, _ := value.(float64)
			shown[name] = shown[name] || n > 0
		}
	}
	return shown
}

// withoutEffect returns an edit that makes the faults of a kind miss, or only those at the given times. They stay in the plan,
// because clients react to the beginning of every fault, and to the end of one that lasts.
func withoutEffect(kind faults.Kind, at ...int64) func(*faults.Plan) {
	return func(p *faults.Plan) {
		for i := range p.Faults {
			switch f := &p.Faults[i]; {
			case f.Kind != kind || len(at) > 0 && !slices.Contains(at, f.At):
			case kind == faults.LoseBase || kind == faults.RotBase:
				f.Kind, f.Replicas, f.Rule = faults.DiskFault, []int{1}, "fail-before label=no.such.call"
			default:
				f.Kind, f.Record = faults.Rot, "no-such-file"
			}
		}
	}
}
