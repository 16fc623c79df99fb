package faults

import (
	"flag"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/sim"
	"purgelab/impl/vfs/faultfs"
	"purgelab/internal/doctest"
	"purgelab/internal/tabular"
)

var update = flag.Bool("update", false, "rewrite the generated tables of the manual")

const referencePage = "../../../docs/reference/faults.md"

func TestReferenceDescribesEveryProfile(t *testing.T) {
	described := doctest.DescribeConstants(t, "*.go", "Class")
	profiles := tabular.Table{Header: []string{"Profile", "Effect"}}
	for _, c := range Classes {
		if c == Matrix[1] {
			doctest.Generated(t, referencePage, "profiles", profiles.Markdown(), *update)
			profiles.Rows = nil
		}
		profiles.Add(doctest.CodeList(c), described.Of(string(c)))
	}
	doctest.Generated(t, referencePage, "matrix profiles", profiles.Markdown(), *update)
}

func TestReferenceDescribesEveryKind(t *testing.T) {
	described := doctest.DescribeConstants(t, "table.go", "Kind")
	arities := map[arity]string{someReplicas: "one or more", oneReplica: "one", noReplicas: "none"}
	kinds := tabular.Table{Header: []string{"Kind", "On a timeline", "Replicas", "Effect"}}
	for _, k := range table {
		kinds.Add(doctest.CodeList(k.name), k.name.Label(), arities[k.replicas], described.Of(string(k.name)))
	}
	doctest.Generated(t, referencePage, "kinds", kinds.Markdown(), *update)
}

func TestReferenceDescribesEveryField(t *testing.T) {
	for _, object := range []struct{ block, files, typeName string }{
		{"plan", "plan.go", "Plan"},
		{"fault", "plan.go", "Fault"},
		{"shows", "plan.go", "Shows"},
		{"network", "../../../impl/sim/*.go", "Network"},
		{"transfers", "../../../impl/sim/*.go", "Spoil"},
	} {
		fields := doctest.DescribeFields(t, object.files, object.typeName)
		doctest.Generated(t, referencePage, object.block, fields.Table("Field", "Meaning"), *update)
	}
	doctest.Generated(t, referencePage, "cues", doctest.CodeList(sim.Cues()...)+"\n", *update)

	fault := doctest.DescribeFields(t, "plan.go", "Fault")
	for _, trigger := range sim.Triggers {
		require.Contains(t, fault.Of("trigger"), doctest.CodeList(trigger))
	}
	for _, whose := range sim.Whoses {
		require.Contains(t, fault.Of("whose"), doctest.CodeList(whose))
	}
}

func TestReferenceDescribesEveryDiskAction(t *testing.T) {
	described := doctest.DescribeConstants(t, "../../../impl/vfs/faultfs/rule.go", "Action")
	actions := tabular.Table{Header: []string{"Action", "Effect"}}
	for _, a := range faultfs.Actions {
		actions.Add(doctest.CodeList(a), described.Of(string(a)))
	}
	doctest.Generated(t, referencePage, "actions", actions.Markdown(), *update)
}

func TestReferenceExamplesParse(t *testing.T) {
	page, err := os.ReadFile(referencePage)
	require.NoError(t, err)
	plans := regexp.MustCompile("(?s)```json\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	require.NotEmpty(t, plans)
	for _, plan := range plans {
		_, err := Parse(referencePage, strings.NewReader(plan[1]), 3)
		require.NoError(t, err)
	}

	tables := tabular.ParseTables(string(page))
	rules := slices.IndexFunc(tables, func(table tabular.Table) bool { return table.Header[0] == "Rule" })
	require.GreaterOrEqual(t, rules, 0)
	for _, row := range tables[rules].Rows {
		_, err := faultfs.Parse(strings.Trim(row[0], "`"))
		require.NoError(t, err)
	}
}
