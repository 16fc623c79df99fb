package teeth

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/run/scenario"
)

// TestDocument checks that testdata/matrix.md has a row for every defect, and shows it as caught by
// every checking method that must catch it.
func TestDocument(t *testing.T) {
	raw, err := os.ReadFile("testdata/matrix.md")
	require.NoError(t, err)
	own, err := scenario.Own()
	require.NoError(t, err)
	for _, x := range WithScenarios(Table, own) {
		row := regexp.MustCompile(`(?m)^\| ` + x.Name + ` \|.*$`).FindString(string(raw))
		require.NotEmpty(t, row, "%s has no row: purgelab teeth %s --force --out linearizability/selfcheck/teeth/testdata/matrix.md", x.Name, x.Name)
		cells := strings.Split(strings.Trim(row, "| "), " | ")
		require.Len(t, cells, 3+len(Layers), row)
		require.Equal(t, []string{x.Design, x.Property}, cells[1:3], x.Name)
		for k, l := range Layers {
			if x.must(l) {
				require.True(t, strings.HasPrefix(cells[3+k], "caught"), "%s, %s: %s", x.Name, l, cells[3+k])
			} else {
				require.True(t, cells[3+k] == "-" || strings.HasPrefix(cells[3+k], "caught"), "%s, %s: %s", x.Name, l, cells[3+k])
			}
		}
	}
}

// A run of only some checking methods or defects updates only their cells. A full run also removes
// the rows of defects that no longer exist.
func TestDocumentKeepsWhatWasNotAsked(t *testing.T) {
	tooth := func(name, design string) Tooth {
		return Tooth{Name: name, Design: design, Property: "P", Must: []Layer{Spec, Boot}}
	}
	matrix := func(runs int, layers []Layer, names ...string) *Matrix {
		m := &Matrix{Layers: layers}
		for _, name := range names {
			r := Row{Tooth: tooth(name, "ordered")}
			for k, l := range Layers {
				r.Cells[k] = newCell(&r.Tooth, l, layers)
				if r.Cells[k].Outcome == "" {
					r.Cells[k].Runs = runs
					r.Cells[k].violated(true, "P", "", "")
				}
			}
			m.Rows = append(m.Rows, r)
		}
		for _, l := range layers {
			m.Controls = append(m.Controls, Control{Of: string(l), Outcome: Holds, Runs: runs})
		}
		return m
	}
	first := matrix(1, Layers, "a", "c").Markdown("", false)
	require.Contains(t, first, "| a | ordered | P | caught: P, 1 run | - | - | caught: P, 1 run | - |\n| c |")
	boot := matrix(2, []Layer{Boot}, "a", "c").Markdown(first, false)
	require.Contains(t, boot, "| a | ordered | P | caught: P, 1 run | - | - | caught: P, 2 runs | - |\n| c |")
	require.Contains(t, boot, "- boot: 2 runs, passed\n")
	require.Contains(t, boot, "- spec: 1 model, passed\n")
	some := matrix(3, Layers, "b").Markdown(boot, true)
	require.Contains(t, some, "caught: P, 2 runs | - |\n| b | ordered | P | caught: P, 3 runs | - | - | caught: P, 3 runs | - |\n| c |")
	require.Contains(t, some, "- boot: 2 runs, passed\n")
	require.NotContains(t, matrix(4, Layers, "a", "b").Markdown(some, false), "| c |")
	older := "| defect | design | breaks | boot |\n| --- | --- | --- | --- |\n| a | ordered | P | caught: P, 1 run |\n"
	require.Contains(t, matrix(5, []Layer{Boot}, "b").Markdown(older, true), "| a | ordered | P | not run | not run | not run | caught: P, 1 run | not run |\n| b |")
	require.Equal(t, some, matrix(5, nil, "b").Markdown(some, true))
	cut := matrix(6, []Layer{Boot}, "a")
	cut.Rows[0].Cells[3].undecided(interrupted + "enough")
	require.Contains(t, cut.Markdown(boot, true), "| a | ordered | P | caught: P, 1 run | - | - | caught: P, 2 runs | - |")
	require.Contains(t, matrix(5, []Layer{Boot}, "d").Markdown(some, true), "| d | ordered | P | not run | - | - | caught: P, 5 runs | - |")
}
