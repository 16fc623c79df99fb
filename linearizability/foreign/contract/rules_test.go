package contract

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/foreign"
)

// sequentialTable turns lines of the form "f column=value ..." into a table. The operation
// of line n is called at 10n and returns at 10n+5, unless the line says otherwise.
func sequentialTable(script string) string {
	var rows []map[string]string
	columns := map[string]string{}
	for n, line := range strings.Split(script, "\n") {
		words := strings.Fields(line)
		row := map[string]string{"f": words[0], "process": fmt.Sprint(n), "records": ""}
		row["call"], row["return"] = fmt.Sprint(10*n+10), fmt.Sprint(10*n+15)
		for _, word := range words[1:] {
			name, value, _ := strings.Cut(word, "=")
			row[name] = value
		}
		rows = append(rows, row)
		maps.Copy(columns, row)
	}
	header := slices.Sorted(maps.Keys(columns))
	table := strings.Join(header, ",") + "\n"
	for _, row := range rows {
		var cells []string
		for _, name := range header {
			cells = append(cells, row[name])
		}
		table += strings.Join(cells, ",") + "\n"
	}
	return table
}

// TestRules runs the scripts in testdata. Each command of a script names a contract, and its arguments
// are waived guarantees and settings. Each violation is printed with the input lines that it cites.
func TestRules(t *testing.T) {
	for _, file := range []string{"rules", "limits", "lifecycle", "redis", "gauges", "retries", "compaction"} {
		runRules(t, filepath.Join("testdata", file))
	}
}

func runRules(t *testing.T, file string) {
	datadriven.RunTest(t, file, func(t *testing.T, d *datadriven.TestData) string {
		var allow []string
		d.MaybeScanArgs(t, "allow", &allow)
		c := find(t, d.Cmd, allow...)
		c.NextOffsetCommits = d.HasArg("next-offset")
		d.MaybeScanArgs(t, "delay", &c.MaxPurgeDelay)
		if limit := 0; d.MaybeScanArgs(t, "limit", &limit) {
			c.DeliveryLimit = &limit
		}
		var limits []string
		d.MaybeScanArgs(t, "limits", &limits)
		for _, limit := range limits {
			name, value, _ := strings.Cut(limit, ":")
			require.NoError(t, c.Limits.Set(name, value))
		}
		name := filepath.Join(t.TempDir(), "history.csv")
		require.NoError(t, os.WriteFile(name, []byte(sequentialTable(d.Input)), 0o644))
		h, err := Load(foreign.CSV, name)
		require.NoError(t, err)
		rep, err := c.Judge(t.Context(), h, Options{})
		require.NoError(t, err)
		out := rep.Total.Verdict.String()
		for _, v := range rep.Partitions[0].Violations {
			var lines []int
			for _, s := range v.Shown {
				lines = append(lines, s.Line-1)
			}
			out += fmt.Sprintf("\n%s %v", v.Class, lines)
			if d.HasArg("reason") {
				out += "\n" + v.Reason
			}
		}
		if rep.LateErasures != nil {
			out += fmt.Sprintf("\n%d erased late", *rep.LateErasures)
		}
		if d.HasArg("evidence") {
			out += "\n" + rep.Evidence.String()
		}
		if d.HasArg("notes") {
			for _, n := range rep.NotJudged {
				out += "\nnot judged: " + n.Promise
			}
		}
		return out
	})
}
