package coverage

import (
	"context"
	"flag"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/internal/suite"
	"purgelab/traces"
	"purgelab/traces/tlc/models"
)

var update = flag.Bool("update", false, "rewrite testdata/rows.txt; review the diff")

var fixedSet = sync.OnceValues(func() ([]*traces.Trace, error) { return Traces(context.Background()) })

// The fixed simulated runs cover every action and situation (a notable combination of events) that
// a trace can contain. The golden file lists the rows of the coverage page and their exemptions, so
// that neither changes unnoticed; counts and seeds vary with the code and are left out.
func TestCoverageGate(t *testing.T) {
	suite.Integration(t)
	actions, err := models.Actions("../../../spec")
	require.NoError(t, err)
	list, err := fixedSet()
	require.NoError(t, err)
	rows := traces.Cover(list, actions)
	for i := range rows {
		if rows[i].Missed() {
			t.Errorf("no trace of the fixed runs contains %s of %s", rows[i].What, rows[i].Design)
		}
	}
	got := outline(Page(rows, nil, actions, len(list)))
	if *update {
		require.NoError(t, os.WriteFile("testdata/rows.txt", []byte(got), 0o644))
	}
	want, err := os.ReadFile("testdata/rows.txt")
	require.NoError(t, err)
	require.Equal(t, string(want), got, "go test ./linearizability/selfcheck/coverage -update rewrites it")
}

// A situation is a combination of trace events, such as a change of leader during a purge. For each
// situation, the test takes the first trace that contains it and removes one of the required kinds
// of event at a time. The situation must then no longer be counted.
func TestSituationsNeedTheirEvents(t *testing.T) {
	suite.Integration(t)
	is := func(kind string, actions ...observe.Action) func(observe.Event) bool {
		return func(e observe.Event) bool {
			return slices.Contains(actions, e.Action) && (kind == "" || e.Kind == kind)
		}
	}
	type without = []func(observe.Event) bool
	removes := func(e observe.Event) bool {
		return is("", traces.PurgeComplete, traces.ResetRecord)(e) || is("advance", traces.Materialize)(e)
	}
	purged := func(e observe.Event) bool {
		return is("purge", traces.Commit)(e) || is("", traces.ResetRecord)(e)
	}
	crash := is("", traces.ProcessCrash, traces.PowerLoss)
	needs := map[string]without{
		"a crash while a purge that a boot found begun is finished":     {crash, is("begun", traces.Boot)},
		"a change of leader while a replica purges":                     {is("", traces.BecomeLeader), is("", traces.PurgeBegin, traces.PurgeSwitch, traces.ResetFrontier, traces.ResetRecord, traces.UnlinkSegments, traces.SyncSegments, traces.UnlinkBookmarks, traces.SyncBookmarks)},
		"a duplicate purge after a change of leader":                    {is("", traces.PurgeComplete), is("purge", traces.Commit)},
		"a purge that expects another position settles its intent only": {is("", traces.PurgeDuplicate)},
		"a repeated append across a purge":                              {removes, is("append", traces.Commit)},
		"a repeated append across a deletion of some records":           {is("advance", traces.Materialize), is("other", traces.Materialize)},
		"a change of a bookmark is held and then released":              {is("", traces.Hold), is("", traces.Release)},
		"every replica down at once":                                    {crash},
		"a suspect member joins anew and votes again":                   {is("", traces.Rejoin), is("", traces.Joined)},
		"a purge record of an older incarnation":                        {is("", traces.Boot)},
		"a floor of an older incarnation is kept":                       {is("", traces.Boot)},
		"a purge committed while a transfer is under way":               {is("", traces.StageManifest), purged},
		"a deletion of records committed while a transfer is under way": {is("", traces.StageManifest), is("advance", traces.Commit)},
		"an install in the place of a purge that was begun":             {is("", traces.CommitInstall), is("", traces.PurgeBegin)},
		"a crash while a transfer is under way":                         {is("", traces.StageManifest), crash},
		"an offer is refused":                                           {is("", traces.RefuseTransfer)},
	}
	list, err := fixedSet()
	require.NoError(t, err)
	shown := func(tr *traces.Trace, what string) int {
		for _, s := range traces.Cover([]*traces.Trace{tr}, nil) {
			if s.What == what {
				return s.Count
			}
		}
		return 0
	}
	left, asked := maps.Clone(needs), map[string]bool{}
	for _, tr := range list {
		for _, s := range traces.Cover([]*traces.Trace{tr}, nil) {
			if key := s.Design + s.What; s.Count == 0 || asked[key] {
				continue
			} else {
				asked[key] = true
			}
			for i, gone := range needs[s.What] {
				cut := *tr
				cut.Lines = slices.DeleteFunc(slices.Clone(tr.Lines), func(l traces.Line) bool { return gone(l.Event) })
				require.Less(t, len(cut.Lines), len(tr.Lines), "%s of %s: %d", s.What, s.First, i)
				require.Zero(t, shown(&cut, s.What), "%s of %s: %d", s.What, s.First, i)
				delete(left, s.What)
			}
		}
	}
	require.Empty(t, left, "situations that no trace of the fixed set shows")
}

// outline reduces the coverage page to its headings and, for each table row, what the row counts and
// the reason, if any, why no trace has to contain it.
func outline(page string) string {
	var b strings.Builder
	for line := range strings.SplitSeq(page, "\n") {
		cells := strings.Split(strings.Trim(line, "| "), " | ")
		switch {
		case strings.HasPrefix(line, "#"):
			b.WriteString(line + "\n")
		case !strings.HasPrefix(line, "| "):
		case len(cells) > 2 && strings.HasPrefix(cells[2], "not traced"):
			b.WriteString(cells[0] + ": " + cells[2] + "\n")
		case len(cells) > 2 && strings.Contains(cells[2], "; "):
			_, exemption, _ := strings.Cut(cells[2], "; ")
			b.WriteString(cells[0] + ": " + exemption + "\n")
		default:
			b.WriteString(cells[0] + "\n")
		}
	}
	return b.String()
}

func TestActionThatIsNeverSeenIsReported(t *testing.T) {
	tr, err := traces.ReadFile("../../../traces/testdata/accepted/new-incarnation.ndjson")
	require.NoError(t, err)
	rows := traces.Cover([]*traces.Trace{tr}, map[string][]string{"Ordered": {"PurgeDuplicate"}})
	require.True(t, rows[0].Missed())
	require.Contains(t, Page(rows, nil, nil, 1), "| `Ordered!PurgeDuplicate` | 0 | **never seen** |  |\n")
}
