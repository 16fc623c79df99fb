package rundir

import (
	"html"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/report"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/invariant"
)

func TestHeadlineIsThatOfThePage(t *testing.T) {
	sweep := &run.Sweep{Settings: run.Settings{Faults: "all", Ops: 100, Defect: "local-boundary"}, From: 6, To: 6, Out: t.TempDir()}
	sum, err := sweep.Run(t.Context())
	require.NoError(t, err)
	require.Len(t, sum.Reds, 1)
	failure := sum.Reds[0]
	require.NoError(t, WriteReport(failure.Dir))
	page, err := os.ReadFile(filepath.Join(failure.Dir, ReportFile))
	require.NoError(t, err)

	headline := Headline(&failure)
	require.Contains(t, headline, ", yet ")
	require.Contains(t, html.UnescapeString(string(page)), `<p class="headline">`+headline+"</p>")
	failure.Dir = ""
	require.Equal(t, headline, Headline(&failure))
}

func TestFindingIsOneClause(t *testing.T) {
	const failure = "suspect: rebooted\nopen: corrupt"
	trial := invariant.Violation{Replica: 1, Trial: "a power loss", Error: failure, Text: "after a power loss at this point: would not recover: " + failure}
	const wrapped = "it would not recover from its shutdown: journal: entries 4 to 5"
	shutdown := invariant.Violation{Replica: 2, Trial: "a power loss", Error: wrapped, Text: "after a power loss at this point: " + wrapped}
	const own = "replica 1: engine: open: corrupt"
	stopped := invariant.Violation{Replica: 1, Trial: "a seal", Error: own, Text: "after a seal at this point: " + own}
	lost := &report.LostWrites{Writes: []report.LostWrite{{Text: "the removal of x"}}}
	for _, c := range []struct {
		seen invariant.Violation
		lost *report.LostWrites
		want string
	}{
		{trial, nil, "after a power loss, replica 1 would not recover"},
		{stopped, nil, "after a seal, replica 1 stopped: engine: open: corrupt"},
		{stopped, lost, "replica 1 stopped, because its disk had lost the removal of x"},
		{trial, lost, "replica 1 would not recover, because its disk had lost the removal of x"},
		{invariant.Violation{Replica: 2, Text: "its log does not count (readable; ends at op 4)"}, nil, "on replica 2, its log does not count"},
		{shutdown, lost, "replica 2 would not recover from its shutdown, because its disk had lost the removal of x"},
		{invariant.Violation{Replica: 2, Text: "recovered op 3 after acknowledging op 4"}, lost, "replica 2 recovered op 3 after acknowledging op 4"},
		{invariant.Violation{Replica: 2, Error: "its log is cut", Text: "its log is cut; its last fault was a crash"}, nil, "on replica 2, its log is cut"},
	} {
		require.Equal(t, c.want, finding(&report.Violation{Lost: c.lost}, &c.seen))
	}
}
