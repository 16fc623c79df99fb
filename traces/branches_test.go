package traces

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

// While TLC validates an accepted trace, no state has two successors. Normally TLC identifies a state
// only by its position in the trace (the VIEW), so two different successors would look like one. This
// test removes the VIEW, so that TLC compares whole states.
func TestAcceptedTracesAreDeterministic(t *testing.T) {
	suite.Nightly(t)
	own, err := fs.Sub(os.DirFS("../spec"), ModuleDir)
	require.NoError(t, err)
	whole := fstest.MapFS{}
	names, err := fs.Glob(own, "*")
	require.NoError(t, err)
	for _, name := range names {
		text, err := fs.ReadFile(own, name)
		require.NoError(t, err)
		if strings.HasSuffix(name, ".cfg") {
			require.Contains(t, string(text), "VIEW TraceView\n")
		}
		whole[name] = &fstest.MapFile{Data: []byte(strings.Replace(string(text), "VIEW TraceView\n", "", 1))}
	}
	tool := FindTLC(t)
	v := &validator{tool: tool, o: Options{Spec: "../spec", Modules: whole, Timeout: 5 * time.Minute, Keep: t.TempDir()}}
	var jobs []*job
	paths, err := filepath.Glob("testdata/accepted/*.ndjson")
	require.NoError(t, err)
	for _, path := range paths {
		tr := readSample(t, path)
		jobs = append(jobs, findDesign(tr.Header.Design).jobs(tr)...)
	}
	q := newQueue(jobs, defaultBatch, func(j *job) int { return len(j.steps) })
	for batch := q.take(); batch != nil; batch = q.take() {
		q.finish(batch)
		res, err := v.tlc(context.Background(), batch, "Consumed")
		require.NoError(t, err)
		require.Equal(t, tlc.Pass, res.Verdict, res.Reason)
		said, err := os.ReadFile(filepath.Join(v.o.Keep, fmt.Sprintf("%s-%d.txt", batch[0].module.root, v.runs)))
		require.NoError(t, err)
		degree := outdegree.FindStringSubmatch(string(said))
		require.NotNil(t, degree, "%s", batch[0].module.root)
		assert.Equal(t, "1", degree[1], "%s: the largest number of successors", batch[0].module.root)
	}
}

// outdegree matches TLC's statistics on the successors of states.
var outdegree = regexp.MustCompile(`outdegree of the complete state graph is .*the maximum (\d+)`)
