package logtest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/linearizability/probe/internal/explain/group"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/search"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/model/broker"
)

// reporter turns the result of a search into the messages of a test.
type reporter struct {
	*player
	report func(string, *search.SweepResult)
	// reported holds the kinds of failure that have been reported: a harm, with the worst fault.
	reported map[string]bool
}

// failures reports the groups of a new kind. Unless the result is final, a group waits until its script is shrunk.
func (p *reporter) failures(ctx context.Context, r *search.SweepResult, final bool) {
	for _, g := range r.Groups {
		run := group.RunOf(g)
		faults := run.Script.Faults()
		kind := fmt.Sprint(broker.Class(g.Class).Harm(), slices.Contains(faults, fault.ErrorCall.Name), fault.HarmsDisk(faults), run.Script.Sequential())
		if p.reported[kind] || !g.Reproduced && !final {
			continue
		}
		text := strings.ReplaceAll(p.describe(ctx, run), "--max-free-delay", "Config.MaxFreeDelay")
		if p.reported[kind] = true; !g.Reproduced {
			text += "\nThe script is not shrunk, and no replay has confirmed it."
		}
		p.report(text, r)
	}
}

func (p *reporter) undecided(r *search.SweepResult) {
	for _, u := range r.Undecided {
		dir := result.ScriptDir(r.Out, u.Seed)
		steps, _ := os.ReadFile(filepath.Join(dir, result.ScriptFile)) // the reason is enough without these files
		output, _ := os.ReadFile(filepath.Join(dir, result.LogsDir, logName))
		p.report(fmt.Sprintf("%s\noutput of the log's process:\n%s\nscript:\n%s", u.Reason, indent(string(output)), indent(string(steps))), r)
	}
}

// describe returns the report on a run that has failed.
func (p *reporter) describe(ctx context.Context, run *play.Recording) string {
	var text strings.Builder
	describeVerdict(&text, runner.Checked{Violations: run.Result.Violations}, p.first)
	if run.LostNode() {
		fmt.Fprintf(&text, "output of the log's process:\n%s\n", indent(string(run.Logs[logName])))
	}
	if len(run.Result.Violations) > 0 {
		failure, _ := describeFailure(ctx, run, triage.Harms(run.Result.Violations)[0])
		fmt.Fprintf(&text, "as a known failure: %s\n", failure)
	}
	text.WriteString("script, after which the test opens the log and reads everything back:")
	for _, step := range p.onDisk(run.Script).WithoutOwnSteps().Steps {
		text.WriteString("\n" + indent(step.String()))
	}
	if traced := run.Script.Traced(); traced != nil { // a fault between the requests lists no calls
		if again := p.Play(ctx, play.Conditions{}, traced)[0]; triage.Shows(again.Classes(), run.Classes()[0]) || again.LostNode() && run.LostNode() {
			run = again
		}
	}
	if run.History != nil {
		for _, line := range fault.Account(run.Result.Faults, run.History.Foreign) {
			text.WriteString("\n" + line)
		}
	}
	if only := fault.OnlyPOSIX(run.Result.Faults); only != nil && !*only {
		text.WriteString("\nBy its ordering rules, ext4 can leave this state in its default mode.")
	}
	return text.String()
}

func indent(text string) string { return "    " + strings.ReplaceAll(text, "\n", "\n    ") }

func (c *child) summary(r *search.SweepResult) string {
	scope := r.Scopes[0]
	lines := append([]string{fmt.Sprintf("logtest: %d scripts; trials: %s", scope.Scripts, scope.Calls)}, scope.Calls.Exceptions()...)
	if scope.Steps < c.steps() {
		lines = append(lines, "the test ended before its last trial; Config.TimeLimit and Config.Steps bound it")
	}
	if r.Passed < r.Probes {
		lines = append(lines, "results of "+r.Tally())
	}
	return strings.Join(append(lines, c.acceptedLines...), "\n")
}
