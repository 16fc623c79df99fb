package contract

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/doctest"
	"purgelab/internal/tabular"
	"purgelab/model/operation"
)

var update = flag.Bool("update", false, "rewrite the generated tables of the manual")

func TestReferenceDescribesEveryContract(t *testing.T) {
	const page = "../../../docs/reference/contracts.md"
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	names := func(options []Option) (list []string) {
		for _, o := range options {
			list = append(list, o.Name)
		}
		return list
	}

	overview := tabular.Table{Header: []string{"`--semantics`", "Systems", "A purge"}}
	for _, c := range Contracts {
		require.Contains(t, string(text), "\n## "+c.Name+"\n")
		overview.Add(fmt.Sprintf("[`%s`](#%[1]s)", c.Name), c.Systems, c.Says)

		requests := operation.Functions(func(k *operation.Kind) bool { return k.Contracts&c.id != 0 && !k.ReplicaOnly })
		facts := "* Its requests are " + doctest.CodeList(requests...) + ".\n"
		facts += "* `--allow` takes " + doctest.CodeList(names(c.Options)...) + ".\n"
		if c.needs != nil {
			facts += "* It always includes " + doctest.CodeList(names(c.needs)...) + ".\n"
		}
		doctest.Generated(t, page, c.Name, facts, *update)
	}
	doctest.Generated(t, page, "contracts", overview.Markdown(), *update)
}
