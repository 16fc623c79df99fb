package traces

import (
	"cmp"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
)

// under maps an action of the specification to the operator through which a trace module performs
// it, if their names differ.
var under = map[observe.Action]string{
	Boot: "Boot|OpenDataDir", ProcessCrash: "ProcessCrash|CrashLeaving", PowerLoss: "PowerLoss|PowerLossLeaving",
	Materialize: "Materialize|Apply", Filtered: "Filtered|Apply", ResetRecord: "ResetRecord|PurgeLocally",
}

// The TLA+ modules that validate traces check each event against the specification's action of the
// same name, unless weakerRules lists the event.
func TestTraceModulesTakeTheActions(t *testing.T) {
	for _, d := range designs {
		for _, j := range d.traceModules() {
			if j == &advance.group { // TraceOrderedGroup without purges
				continue
			}
			calls := map[observe.Action]bool{} // by event: whether a definition that takes it calls the action
			for def := range strings.SplitSeq(comment.ReplaceAllString(moduleText(t, j.root), ""), "\n\n") {
				name, body, _ := strings.Cut(def, " ==")
				event := taken.FindStringSubmatch(body)
				if event == nil || !strings.HasPrefix(strings.TrimSpace(name), "Take") {
					continue
				}
				a := observe.Action(event[1])
				action := regexp.MustCompile(`(^|[^"A-Za-z])(` + cmp.Or(under[a], event[1]) + `)([^"A-Za-z]|$)`)
				calls[a] = calls[a] || action.MatchString(body)
			}
			for a, ok := range calls {
				require.Equal(t, weakerRules[j.root][a] == "", ok, "%s, %s: a step of the specification's action, or in the list", j.root, a)
			}
			require.Greater(t, len(calls), 10, j.root)
		}
	}
}

var comment = regexp.MustCompile(`(?s)\(\*.*?\*\)`)

var taken = regexp.MustCompile(`(?:IsEvent\(|/\\ E\.a = )"(\w+)"`)
