package probe

import (
	"html"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReportsOfASearchDescribeOneRun(t *testing.T) {
	t.Parallel()
	x := exhaustiveMock(t, subjectProfile(), "blocks:ignores-keep", 2)
	r := explore(t, x)
	g := r.Groups[0]
	best := g.Scripts[0]
	dir := filepath.Dir(best.Script)
	overview := html.UnescapeString(string(readFile(t, x.Out, ReportFile)))
	for _, text := range []string{overview, html.UnescapeString(string(readFile(t, dir, ReportFile))), string(readFile(t, best.Report))} {
		for _, part := range append(best.StepLines(), g.Title(), g.Reason) {
			require.Contains(t, text, part)
		}
	}
	require.Equal(t, g.Reason, best.Violations[0].Reason)
	require.Contains(t, best.Check, filepath.Join(dir, "script-replay", HistoryFile))
	require.FileExists(t, filepath.Join(dir, "script-replay", HistoryFile))

	links := regexp.MustCompile(`<a href="(.*?)"`).FindAllStringSubmatch(overview, -1)
	require.GreaterOrEqual(t, len(links), 3)
	for _, link := range links {
		require.FileExists(t, filepath.Join(x.Out, link[1]))
	}
	require.Positive(t, r.Grid.Removals["purge keep"]["no fault"].Failed)
	require.Positive(t, r.Grid.Removals["purge"]["no fault"].Passed)
}
