package run

import (
	"cmp"
	"flag"
	"fmt"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/doctest"
	"purgelab/internal/tabular"
	"purgelab/linearizability/run/invariant"
)

var update = flag.Bool("update", false, "rewrite the generated tables of the manual")

func TestReferenceDescribesEveryParameter(t *testing.T) {
	tables := map[tuneSection]*tabular.Table{}
	for _, p := range parameters {
		require.NotEmpty(t, p.says, p.name)
		require.Equal(t, p.max == 1, p.unit == "", "%s: only a switch has no unit", p.name)
		values := fmt.Sprintf("%d to %d", p.min, p.max)
		if p.max == 1 {
			values = "1"
		}
		if tables[p.section] == nil {
			tables[p.section] = &tabular.Table{Header: []string{"Parameter", "Unit", "Range", "Default", "Effect"}}
		}
		tables[p.section].Add(doctest.CodeList(p.name), cmp.Or(p.unit, "switch"), values, cmp.Or(p.byDefault, "off"), p.says)
	}
	for section, table := range tables {
		doctest.Generated(t, "../../docs/reference/tune.md", string(section), table.Markdown(), *update)
	}
}

func TestReferenceDefaultsChangeNoRun(t *testing.T) {
	plain := Settings{Seed: 7, Ops: 40, Faults: "process"}
	want, err := Run(t.Context(), plain)
	require.NoError(t, err)
	for _, p := range parameters {
		if _, err := strconv.Atoi(p.byDefault); err != nil {
			continue
		}
		tuned := plain
		tuned.Tune = p.name + "=" + p.byDefault
		got, err := Run(t.Context(), tuned)
		require.NoError(t, err)
		require.Equal(t, want.History, got.History, tuned.Tune)
	}
}

func TestReferenceDescribesResults(t *testing.T) {
	coverage := doctest.DescribeFields(t, "coverage.go", "Coverage")
	doctest.Generated(t, "../../docs/simulation.md", "coverage", coverage.Table("Field", "Meaning"), *update)

	violation := doctest.DescribeFields(t, "invariant/violation.go", "Violation")
	doctest.Generated(t, "../../docs/reference/fields.md", "violation", violation.Table("Field", "Meaning"), *update)

	checks := tabular.Table{Header: []string{"Cause", "Checks that may fail afterwards"}}
	for _, c := range invariant.Causes {
		checks.Add(doctest.CodeList(c.Name), doctest.CodeList(c.Checks...))
	}
	doctest.Generated(t, "../../docs/guarantees.md", "checks", checks.Markdown(), *update)
}
