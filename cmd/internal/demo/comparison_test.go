package demo

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

func TestReadmeShowsTheComparison(t *testing.T) {
	suite.Integration(t)
	readme, err := os.ReadFile("../../../README.md")
	require.NoError(t, err)
	lines := strings.Split(strings.ReplaceAll(string(readme), "**", ""), "\n")
	o := testOptions(t)
	o.Runs = DefaultRuns
	d := newDemo(o)
	require.NoError(t, d.checkRuns(t.Context()))

	for property, name := range map[string]string{
		"BoundaryAgreement":    "All replicas cut the log at the same place",
		"NoResurrectedMessage": "A purged message never returns",
		"NoHiddenFresh":        "A write after the purge is visible on every replica",
		"Linearizable":         "Clients get the replies of a single correct log",
	} {
		row := "| " + name + " |"
		for _, design := range designs {
			row += " " + d.tally.cell(design.name, property).Text + " |"
		}
		require.Contains(t, lines, row)
	}
}
