package traces

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

// traceOnly lists the events that only the trace modules handle, and that correspond to no enabled
// action of the specification.
var traceOnly = map[observe.Action]bool{ChangeMembers: true, Joined: true, CopyState: true, MaterializeFails: true, ReclaimOld: true}

// In every state of an accepted trace, the actions that TLC lists as enabled include the one that the
// trace takes next. To rule out a list that always names every action, the test also requires each
// action to be absent from the list in some state.
func TestEnabledActions(t *testing.T) {
	suite.Nightly(t)
	paths, err := filepath.Glob("testdata/accepted/*.ndjson")
	require.NoError(t, err)
	tool := FindTLC(t)
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(filepath.Join("../spec", ModuleDir))))
	const everyState = "---- MODULE TraceShortcut ----\nShortcut(next) == FALSE\nSteps(next) == next\n====\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "TraceShortcut.tla"), []byte(everyState), 0o666))
	own := os.DirFS(dir)
	v := &validator{tool: tool, o: Options{Spec: "../spec", Modules: own, Timeout: 5 * time.Minute}}
	var jobs []*job
	of, from := map[*traceModule]*design{}, map[*job]string{}
	for _, path := range paths {
		tr := readSample(t, path)
		d := findDesign(tr.Header.Design)
		for _, j := range d.jobs(tr) {
			jobs, of[j.module], from[j] = append(jobs, j), d, path
		}
	}
	taken, missed := map[string]int{}, map[string]int{} // by action: the states in which it is taken, and those in which it is not listed
	q := newQueue(jobs, defaultBatch, func(j *job) int { return len(j.steps) })
	for batch := q.take(); batch != nil; batch = q.take() {
		q.finish(batch)
		res, err := v.tlc(context.Background(), batch, "Told")
		require.NoError(t, err)
		require.Equal(t, tlc.Pass, res.Verdict, res.Reason)
		printed, err := printedValues(res.Output)
		require.NoError(t, err)
		listed := map[*job]map[int][]string{}
		for _, p := range printed {
			word, j, cursor := readPrinted(batch, p)
			if word != "AT" {
				continue
			}
			if listed[j] == nil {
				listed[j] = map[int][]string{}
			}
			if _, again := listed[j][cursor]; !again { // one event may be several steps
				listed[j][cursor] = enabledIn(p)
			}
		}
		for _, j := range batch {
			require.Len(t, listed[j], len(j.steps)+1, "%s", j.piece)
			for i := range j.steps {
				s, listed := &j.steps[i], listed[j][i+1]
				for _, r := range of[j.module].rules {
					if !slices.Contains(listed, string(r.Action)) {
						missed[j.module.root+"!"+string(r.Action)]++
					}
				}
				if _, ok := s.action(j.module); !ok || s.inferred || s.moved || traceOnly[s.Action] {
					continue
				}
				taken[j.module.root+"!"+string(s.Action)]++
				assert.Contains(t, listed, string(s.Action), "%s, %s, line %d: %s", from[j], j.piece, s.Number, s.actionText(j.module))
			}
		}
	}
	for _, a := range slices.Sorted(maps.Keys(taken)) {
		if !strings.HasSuffix(a, "!PowerLoss") { // a machine that is down may lose power, too
			require.Positive(t, missed[a], "%s is listed in every state", a)
		}
	}
	require.Greater(t, len(taken), 50, "%v", taken)
}
