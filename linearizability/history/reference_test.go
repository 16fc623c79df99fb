package history

import (
	"flag"
	"testing"

	"purgelab/internal/doctest"
	"purgelab/internal/tabular"
	"purgelab/model/operation"
)

var update = flag.Bool("update", false, "rewrite the generated tables of the manual")

func TestReferenceDescribesEveryLimit(t *testing.T) {
	described := doctest.DescribeFields(t, "limits.go", "Limits")
	table := tabular.Table{Header: []string{"Limit", "Value", "Meaning"}}
	for _, f := range new(Limits).fields() {
		value := "a whole number"
		if f.time != nil {
			value = "a time"
		}
		table.Add(doctest.CodeList(f.name), value, described.Of(f.name))
	}
	doctest.Generated(t, "../../docs/reference/contracts.md", "limits", table.Markdown(), *update)
}

func TestReferenceDescribesEveryGauge(t *testing.T) {
	described := doctest.DescribeConstants(t, "../../model/operation/gauge.go", "Gauge")
	table := tabular.Table{Header: []string{"Field", "Name in NATS", "Meaning"}}
	for _, g := range operation.AllGauges {
		table.Add(doctest.CodeList(g), doctest.CodeList(g.Name()), described.Of(string(g)))
	}
	doctest.Generated(t, "../../docs/reference/fields.md", "gauges", table.Markdown(), *update)
}
