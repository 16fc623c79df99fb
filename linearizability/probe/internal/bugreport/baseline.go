package bugreport

import (
	"fmt"
	"strings"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/baseline"
)

// describeBaseline returns a Markdown table with both builds' replies to the requests of a report, or "" if the
// probe has not been compared with a baseline.
func (p probe) describeBaseline(r *adapter.Reproducer) string {
	if p.Old == nil {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "The baseline, %s, does not fail in this way. Its verdict on the same steps is %s.\n\n", code(p.Old.Result.Version), p.Old.Result.Verdict)
	b.WriteString("| Step | Request | This build | Baseline |\n|---|---|---|---|\n")
	cell := func(text string) string { return strings.ReplaceAll(text, "|", `\|`) }
	counterparts := baseline.Counterparts(p.Probe)
	for _, s := range r.Steps {
		for _, q := range s.Requests {
			old := "not sent"
			if o := counterparts[q.Line]; o != nil {
				old = probe{p.Old}.describeReply(o)
			}
			fmt.Fprintf(&b, "| %d | %s | %s | %s |\n", s.Number, cell(code(q.DescribeRequest())), cell(p.describeReply(q.Op)), cell(old))
		}
	}
	return b.String()
}
