package search

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/internal/text"
	"purgelab/linearizability/probe/internal/explain/group"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/report"
)

// Tally counts the results in a line.
func (r *SweepResult) Tally() string {
	failures := func(groups []*group.Group) (n int) {
		for _, g := range groups {
			n += g.Failures
		}
		return n
	}
	failed, known := failures(r.Groups), failures(r.Known)
	text := fmt.Sprintf("%d: %d pass, %d fail in %s", r.Probes, r.Passed, failed, text.Plural(len(r.Groups), "group"))
	if known > 0 {
		text += fmt.Sprintf(", %d fail as known", known)
	}
	if r.Old > 0 {
		text += fmt.Sprintf(", %d fail as on the baseline", r.Old)
	}
	return text + fmt.Sprintf(", %d undecided", r.Probes-r.Passed-failed-known-r.Old)
}

// Coverage says, in labelled lines, which scripts an exhaustive probe has decided, and what those that passed show.
func (r *SweepResult) Coverage() (lines []report.Setting) {
	add := func(label, format string, args ...any) {
		lines = append(lines, report.Setting{Name: label, Value: excerpt.Escape(fmt.Sprintf(format, args...))})
	}
	if r.Shard != "" {
		add("shard", "%s; the next lines describe only its part of the scripts", r.Shard)
	}
	if len(r.Lacks) > 0 {
		add("left out", "the server does not support %s", strings.Join(r.Lacks, ", "))
	}
	if len(r.Assumed) > 0 {
		add("assumed", "%s, so that each of those deviations fails only its own case", strings.Join(r.Assumed, " "))
	}
	for _, s := range r.Scopes {
		add(s.Theme, "%s", describeScope(s))
		if s.Remaining != "" {
			add("", "left out: %s", s.Remaining)
		}
		if s.Calls == nil {
			continue
		}
		add("injected", "%s", s.Calls)
		for _, line := range s.Calls.Exceptions() {
			add("", "%s", line)
		}
	}
	for _, line := range slices.Sorted(maps.Keys(r.RaceErrors)) {
		add("warning", "%s failed during a race: %s", text.Plural(r.RaceErrors[line], "request"), line)
	}
	for _, line := range slices.Sorted(maps.Keys(r.Hangs)) {
		add("warning", "%s timed out between a failed call and the restart: %s", text.Plural(r.Hangs[line], "request"), line)
	}
	if r.CatchUps.Snapshots > 0 {
		add("snapshots", "%s", r.CatchUps)
	}
	if r.Evidence != nil && r.Passed > 0 {
		add("evidence", "%s", r.Evidence)
	}
	return lines
}

// describeScope gives lengths in requests, because the steps of a printed script also include its faults and reads.
func describeScope(s Scope) string {
	scripts, complete := text.Plural(s.Scripts, "script"), "up to "+text.Plural(s.Steps, "request")
	share := fmt.Sprintf("%.0f%%", math.Floor(100*s.NextShare)) // never claims more than was done
	switch protocol := s.Theme == string(exhaustive.Protocol); {
	case protocol && s.Steps > 0:
		return "all " + text.Plural(s.Scripts, "case")
	case protocol:
		return fmt.Sprintf("%s, which is %s of all", text.Plural(s.Scripts, "case"), share)
	case s.Calls != nil && s.Steps > 0:
		return fmt.Sprintf("recorded the calls of %s; those with %s have had all their faults", scripts, complete)
	case s.Calls != nil: // such a search tries new calls before it completes any script, so a share would say little
		return "recorded the calls of " + scripts
	}
	var parts []string
	if s.Steps > 0 {
		parts = append(parts, "all with "+complete)
	}
	if s.NextShare >= 0.01 {
		parts = append(parts, share+" of those with "+text.Plural(s.Steps+1, "request"))
	}
	if s.NovelSteps > s.Steps+1 {
		parts = append(parts, fmt.Sprint("a selection with up to ", s.NovelSteps))
	}
	if parts == nil {
		return scripts + ", which do not cover any length completely"
	}
	return scripts + ", including " + strings.Join(parts, ", and ")
}
