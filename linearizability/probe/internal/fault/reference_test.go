package fault

import (
	"flag"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/doctest"
	"purgelab/internal/tabular"
)

var update = flag.Bool("update", false, "rewrite the generated table of the manual")

// needNames has the manual's words for each Need.
var needNames = []struct {
	need Need
	name string
}{
	{Cluster, "several nodes"},
	{Proxy, "the probe's proxy between them"},
	{DataDirectory, "a data directory"},
	{Disk, "a disk that can lose power"},
	{FUSE, "FUSE"},
	{UserCommand, "`--fault-command`"},
	{Script, "a script or `--exhaustive`"},
}

func TestReferenceDescribesEveryFault(t *testing.T) {
	table := tabular.Table{Header: []string{"Fault", "Effect", "Needs"}}
	for _, f := range Table {
		require.NotEmpty(t, f.Says, f.Name)
		var needs []string
		unnamed := f.Needs
		for _, n := range needNames {
			if f.Needs&n.need != 0 {
				needs = append(needs, n.name)
				unnamed &^= n.need
			}
		}
		require.Zero(t, unnamed, f.Name)
		table.Add(doctest.CodeList(f.Name), f.Says, strings.Join(needs, ", "))
	}
	doctest.Generated(t, "../../../../docs/reference/faults.md", "probe", table.Markdown(), *update)
}
