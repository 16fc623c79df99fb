package guarantee

import (
	"context"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/internal/suite"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/invariant"
)

var update = flag.Bool("update", false, "rewrite the summary in the manual, and the violation messages in the embedded matrix")

// inCheckout returns the path of a file, given relative to the root of the checkout.
func inCheckout(name string) string { return filepath.Join("../../..", filepath.FromSlash(name)) }

func readPage(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(inCheckout(name))
	require.NoError(t, err)
	return string(text)
}

func TestManualListsTheExpectedViolations(t *testing.T) {
	text := readPage(t, Document)
	require.True(t, IsManual(text))
	current, err := Known().UpdateManual(text)
	require.NoError(t, err)
	if *update {
		require.NoError(t, os.WriteFile(inCheckout(Document), []byte(current), 0o644))
		return
	}
	require.Equal(t, current, text, "run this test with -update")
}

func TestUpdateManual(t *testing.T) {
	block := func(s Subject, properties ...string) *Block {
		b := &Block{Subject: s, Class: faults.None, Simulated: &Simulated{Runs: 5, Met: 5, Red: map[string]Sighting{}}}
		for _, p := range properties {
			b.Simulated.Red[p] = Sighting{Seed: 1}
		}
		return b
	}
	m := &Matrix{Blocks: []*Block{
		block(theOrdered), block(theOrderedBare, "NextContract"),
		block(theReset, "OffsetUnique"), block(theResetBare, "OffsetUnique", "NextContract"), block(theTagged, "OffsetUnique"), block(theRetrySync),
	}}
	got, err := m.UpdateManual("before\n" + summaryBegin + "old\n" + summaryEnd + "after\n")
	require.NoError(t, err)
	require.Equal(t, "before\n"+summaryBegin+strings.ReplaceAll(`| Configuration | Expected violations |
|---|---|
| ordered | none |
| reset-record | 'OffsetUnique' |

The matrix covers 6 configurations and 1 fault classes with 30 simulated runs.
TLC and the simulator both checked 0 cells and disagree on 0; 0 are undecided.
`, "'", "`")+summaryEnd+"after\n", got)

	_, err = m.UpdateManual("before\n" + summaryBegin)
	require.ErrorContains(t, err, "markers")
}

// Each cell of the table in docs/findings/rules.md must agree with the embedded matrix.
func TestFindingsTable(t *testing.T) {
	_, table, ok := strings.Cut(readPage(t, "docs/findings/rules.md"), "| Messages | Bookmarks | `ordered` | `advance` | `reset-record` | `reset-record`, one replica |\n")
	require.True(t, ok)
	table, _, _ = strings.Cut(table, "\n\n")
	rows := strings.Split(table, "\n")[1:]
	require.Len(t, rows, len(policies))
	m := Known()
	for i, row := range rows {
		cells := strings.Split(strings.Trim(row, "| "), " | ")
		require.Equal(t, []string{policies[i].Messages, policies[i].Bookmarks}, cells[:2])
		for k, design := range []Subject{theOrdered, theAdvance, theReset, theResetAlone} {
			s, cell := design.under(policies[i]), cells[2+k]
			violated, lost := m.violatedBy(s), m.lostIn(s, nil)
			switch cell {
			case "nothing lost":
				require.Empty(t, violated, s.Name())
				require.Zero(t, lost, s.Name())
			case "recent messages lost, **deletions undone**", "recent bookmarks lost", "recent ops lost, **purges undone**":
				if strings.Contains(cell, "undone") {
					require.Equal(t, stays, violated, s.Name())
				} else {
					require.Empty(t, violated, s.Name())
				}
				require.Equal(t, strings.Contains(cell, "purges undone"), m.waivedIn(s, nil, invariant.PurgeLost) > 0, s.Name())
				require.Positive(t, m.lostIn(s, most), s.Name())
				require.Equal(t, []string{"", "messages", "bookmarks", "ops"}[i], strings.Fields(cell)[1], s.Name())
			case "only the purge survives":
				// Such runs record a new partition, so the matrix counts no lost operations.
				require.Empty(t, violated, s.Name())
				require.Equal(t, theVolatileAlone, s)
			case "**replicas diverge**":
				require.Subset(t, violated, []string{"AckedRemovalStays", "BoundaryAgreement", "OffsetUnique", "Linearizable"}, s.Name())
			case "**persisted data lost**":
				require.Equal(t, []string{"AckDurable"}, violated, s.Name())
			default:
				require.Fail(t, "this test does not know what the cell claims", "%s: %q", s.Name(), cell)
			}
		}
	}
}

// The manual states every property that the matrix or a run can report.
func TestManualHasEveryProperty(t *testing.T) {
	page := readPage(t, Document)
	names := invariant.Transfers(replica.Ordered)
	for _, s := range Subjects {
		names = append(names, s.Properties()...)
	}
	for _, name := range names {
		require.True(t, strings.Contains(page, "\n| `"+name+"` |"), "%s lacks %s", Document, name)
	}
}

var planFile = regexp.MustCompile(`--faults (\S+)`)

// Every run that the embedded matrix cites must still violate its property. If one does
// not, the matrix is stale and `make matrix` must be run. With -update the test also
// stores the current wording of each violation.
func TestEvidenceStillHolds(t *testing.T) {
	m, err := Decode(data)
	require.NoError(t, err)
	plans, err := Weaknesses()
	require.NoError(t, err)
	byFile := map[string]*Weakness{}
	for i := range plans {
		byFile[plans[i].File] = &plans[i]
	}
	for i, b := range m.Blocks {
		if b.Simulated == nil || !suite.Exhaustive() && !*update && i%23 != 0 {
			continue
		}
		for property, seen := range b.Simulated.Red {
			r, err := run.Run(context.Background(), Settings(b.Subject, b.Class, seen.Seed))
			require.NoError(t, err)
			reason, violated := violations(r)[property]
			require.True(t, violated, "%s, %s, seed %d: %s", b.Name(), b.Class, seen.Seed, property)
			seen.Reason = clip(reason)
			b.Simulated.Red[property] = seen
		}
		for property, shown := range b.Shown {
			plan := byFile[planFile.FindStringSubmatch(shown.Command)[1]]
			require.NotNil(t, plan, shown.Command)
			reasons, err := plan.Show(context.Background(), b.Subject)
			require.NoError(t, err)
			require.Contains(t, reasons, property, shown.Command)
			b.Shown[property] = Directed{shown.Command, clip(reasons[property])}
		}
	}
	if *update {
		text, err := m.Encode()
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(inCheckout(Data), text, 0o644))
	}
}
