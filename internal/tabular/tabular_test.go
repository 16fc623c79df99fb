package tabular

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTable(t *testing.T) {
	table := Table{Header: []string{"name", "runs"}}
	table.Add(`a | b \`, 7)
	table.Add("", "-")
	require.Equal(t, "name     runs\na | b \\     7\n            -\n", table.Text())
	require.Equal(t, "| name | runs |\n|---|---|\n| a \\| b \\ | 7 |\n|  | - |\n", table.Markdown())
	page := "# Title\n" + table.Markdown() + "| too short |\n\n| x |\r\n| ---: |\r\n| 1 |\r\n"
	require.Equal(t, []Table{table, {[]string{"x"}, [][]string{{"1"}}}}, ParseTables(page))
}

func TestText(t *testing.T) {
	table := Table{Header: []string{"name", "times", "note"}}
	table.Add("a", 7, "…")
	table.Add("long name", 1234, "x")
	require.Equal(t, "name       times  note\na              7  …\nlong name   1234  x\n", table.Text())
}
