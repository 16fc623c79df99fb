package userspec

import (
	"flag"
	"testing"

	"purgelab/internal/doctest"
)

var update = flag.Bool("update", false, "rewrite the generated tables of the manual")

func TestReferenceDescribesTheReport(t *testing.T) {
	for _, object := range []struct{ typeName, title string }{
		{"Report", "Field"}, {"Coverage", "Field of `coverage`"}, {"Rejection", "Field of a rejection"},
	} {
		table := doctest.DescribeFields(t, "report.go", object.typeName).Table(object.title, "Meaning")
		doctest.Generated(t, "../../docs/own-traces.md", object.typeName, table, *update)
	}
}
