package workload

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/doctest"
)

var update = flag.Bool("update", false, "rewrite the generated table of the manual")

func TestReferenceDescribesTheFile(t *testing.T) {
	const page = "../../docs/reference/fields.md"
	fields := doctest.DescribeFields(t, "file.go", "line").Table("Field", "Meaning")
	kinds := "\nThe kinds of request are " + doctest.CodeList(scriptKinds...) + " and " + doctest.CodeList(recreate) + ".\n"
	doctest.Generated(t, page, "workload", fields+kinds, *update)

	text, err := os.ReadFile(page)
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(text), "\n## Workload files\n")
	_, example, _ := strings.Cut(section, "```json\n")
	example, _, _ = strings.Cut(example, "```")
	_, err = Parse(page, strings.NewReader(example))
	require.NoError(t, err)
}
