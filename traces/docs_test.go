package traces

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestSchema checks that testdata/schema.md matches the rules for trace events. REWRITE=1
// regenerates the file.
func TestSchema(t *testing.T) {
	var b strings.Builder
	b.WriteString("# Trace schema\n\nGenerated from the rules in package traces; [traces.md](../../docs/traces.md) explains the events. L marks events that are\n" +
		"validated at the local level, G at the group level. Fields in parentheses may be zero or omitted.\n" +
		"Under the variant in-place, PurgeBegin is validated at both levels.\n")
	for _, d := range designs {
		fmt.Fprintf(&b, "\n## %s\n\n| action | level | fields | specification | code |\n|---|---|---|---|---|\n%s\n", d.name, d.table())
	}
	b.WriteString("\n## Events with weaker or separate rules\n\n| trace module | event | checked against |\n|---|---|---|\n")
	for _, root := range slices.Sorted(maps.Keys(weakerRules)) {
		for _, a := range slices.Sorted(maps.Keys(weakerRules[root])) {
			fmt.Fprintf(&b, "| `%s` | `%s` | %s |\n", root, a, weakerRules[root][a])
		}
	}
	if rewrite {
		require.NoError(t, os.WriteFile("testdata/schema.md", []byte(b.String()), 0o666))
	}
	want, err := os.ReadFile("testdata/schema.md")
	require.NoError(t, err)
	require.Equal(t, string(want), b.String(), "REWRITE=1 rewrites it")
}

// The manual has a table row for every action, which names its required fields.
func TestManualDescribesEveryAction(t *testing.T) {
	page := manualPage(t, "traces.md")
	for _, d := range designs {
		for _, r := range d.rules {
			rows := strings.Join(regexp.MustCompile("(?m)^\\| [^|]*`"+string(r.Action)+"`.*$").FindAllString(page, -1), "\n")
			require.NotEmpty(t, rows, "%s of %s", r.Action, d.name)
			for _, field := range r.Needs {
				require.Contains(t, rows, "`"+field+"`", "%s of %s", r.Action, d.name)
			}
		}
	}
}

// table formats the schema of a design's trace events as Markdown rows.
func (d *design) table() string {
	var rows []string
	for _, r := range d.rules {
		var levels, fields, may []string
		for _, l := range []Level{Local, Group} {
			if r.fields(l) != nil {
				levels = append(levels, strings.ToUpper(string(l)[:1]))
			}
		}
		for _, f := range r.Needs {
			fields = append(fields, "`"+f+"`")
		}
		for _, f := range r.May {
			may = append(may, "`"+f+"`")
		}
		if len(may) > 0 {
			fields = append(fields, "("+strings.Join(may, ", ")+")")
		}
		row := fmt.Sprintf("| `%s` | %s | %s | `%s` | `%s` |", r.Action, strings.Join(levels, " "), strings.Join(fields, ", "), r.Spec, r.Code)
		rows = append(rows, strings.ReplaceAll(row, "|  |", "| |"))
	}
	return strings.ReplaceAll(strings.Join(rows, "\n"), "| `` |", "| |")
}

// Every rule for trace events names an action of the specification. Also, each TLA+ module that
// validates traces, of one replica or of a group, handles every event that the rules assign to it.
func TestRulesNameActionsOfTheSpecification(t *testing.T) {
	for _, d := range designs {
		for _, r := range d.rules {
			action := string(r.Action)
			if module, name, ok := strings.Cut(r.Spec, "!"); ok {
				require.Equal(t, action, name)
				text, err := os.ReadFile("../spec/" + module + ".tla")
				require.NoError(t, err)
				require.Regexp(t, regexp.MustCompile(`(?m)^\(\* ACTION `+action+`$`), string(text))
			} else {
				require.Empty(t, r.Spec) // only the trace module has a rule for it
			}
			for _, j := range d.traceModules() {
				if r.fields(j.level) == nil {
					continue
				}
				takes := regexp.MustCompile(`IsEvent\("` + action + `"\)|"` + action + `".*\} : IsEvent\(a\)`)
				require.True(t, takes.MatchString(moduleText(t, j.root)), "%s takes no %s", j.root, action)
			}
		}
	}
}

var extends = regexp.MustCompile(`(?m)^EXTENDS (.*)$`)

// moduleText returns a trace module, followed by the parts of TraceOrderedGroup that it extends.
func moduleText(t *testing.T, name string) string {
	file, err := os.ReadFile("../spec/trace/" + name + ".tla")
	require.NoError(t, err)
	text := string(file)
	for base := range strings.SplitSeq(extends.FindStringSubmatch(text)[1], ", ") {
		if strings.HasPrefix(base, ordered.group.root) {
			text += "\n" + moduleText(t, base)
		}
	}
	return text
}
