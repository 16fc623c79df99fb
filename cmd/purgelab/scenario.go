package main

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/impl/replica"
	"purgelab/internal/tabular"
	"purgelab/linearizability/run/scenario"
	"purgelab/linearizability/verdict"
)

func newScenarioCmd() *cobra.Command {
	var defective, steps bool
	cmd := &cobra.Command{
		Use:   "scenario [NAME|FILE...]",
		Short: "Run scripted scenarios of bugs reported in real brokers",
		Long: `Run scripted scenarios: the named built-in ones, your own files or, without
arguments, all built-in ones. In the manual, docs/simulation.md#scenarios describes the format.

A scenario is "met" if every step gives the expected reply; otherwise the first line
that differs is printed. With --defect, the defect that a scenario names is switched
on, and the scenario must reproduce the wrong outcome and the violation that it
describes. Scenarios that name no defect are then skipped.

Exit codes: 0 every scenario is met, 1 one is not, 2 undecided, 3 bad usage or a
malformed file.`,
		Example: `  purgelab scenario
  purgelab scenario s02-repair-brings-purged-data-back --defect --steps
  purgelab scenario mine.txt`,
		RunE: func(cmd *cobra.Command, names []string) error {
			list, err := scenario.Own()
			if err != nil {
				return err
			}
			if len(names) > 0 {
				list = nil
			}
			for _, name := range names {
				s, err := scenario.Find(name)
				if err != nil {
					return &exitError{exitUsage, err}
				}
				list = append(list, s)
			}
			return playAll(cmd, list, defective, steps)
		},
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			list, err := scenario.Own()
			if err != nil {
				return nil, cobra.ShellCompDirectiveDefault
			}
			var out []string
			for _, s := range list {
				out = append(out, s.Name)
			}
			return out, cobra.ShellCompDirectiveDefault
		},
	}
	cmd.Flags().BoolVar(&defective, "defect", false, "switch on the defect that each scenario names")
	cmd.Flags().BoolVar(&steps, "steps", false, "print every step with its reply")
	return cmd
}

// scenarioLine is the outcome of one scenario under one design.
type scenarioLine struct {
	Scenario  string           `json:"scenario"`
	Design    string           `json:"design"`
	Variant   string           `json:"variant,omitempty"`
	Messages  string           `json:"messages,omitempty"` // omitted if both policies are persisted
	Bookmarks string           `json:"bookmarks,omitempty"`
	Defect    string           `json:"defect,omitempty"`
	Met       bool             `json:"met"`
	Trouble   string           `json:"trouble,omitempty"`
	Violated  []verdict.Result `json:"violated,omitempty"`
	Answers   []string         `json:"answers,omitempty"`
}

func playAll(cmd *cobra.Command, list []*scenario.Scenario, defective, steps bool) error {
	t := &tabular.Table{Header: []string{"scenario", "design", "outcome", "violated"}}
	if defective {
		t.Header = []string{"scenario", "design", "defect", "outcome", "violated"}
	}
	var trouble, transcript bytes.Buffer
	code, played := exitPass, 0
	var cut error
all:
	for _, s := range list {
		if defective && s.Defect == "" {
			continue
		}
		for _, way := range s.Ways() {
			if err := cmd.Context().Err(); err != nil {
				cut = undecidedError("interrupted after %s: %w", plural(played, "scenario"), err)
				break all
			}
			r := scenario.Play(cmd.Context(), s, way, defective)
			played++
			line := scenarioLine{Scenario: s.Name, Design: way.Design.String(), Variant: s.Variants.String(), Met: r.Met(), Trouble: r.Trouble(), Violated: r.Violated()}
			if way.Policy != (replica.Policy{}) {
				line.Messages, line.Bookmarks = way.Policy.Messages.String(), way.Policy.Bookmarks.String()
			}
			outcome, violated := "met", "nothing"
			design := way.String()
			if line.Variant != "" {
				design += ", " + strings.ReplaceAll(line.Variant, ",", ", ")
			}
			if len(line.Violated) > 0 {
				violated = line.Violated[0].Property
			}
			switch {
			case !defective && r.Met() && len(line.Violated) > 0:
				violated += " (expected)"
			case defective && r.Met():
				outcome, violated = "bug reproduced", s.Red
			case !r.Met():
				outcome = "not met"
				code = worse(code, exitOf(r))
				fmt.Fprintf(&trouble, "%s, %s: %s\n", s.Name, design, r.Trouble())
			}
			if steps {
				printSteps(&transcript, s, r)
				line.Answers = r.Answers
			}
			if defective {
				line.Defect = s.Defect
				t.Add(s.Name, design, s.Defect, outcome, violated)
			} else {
				t.Add(s.Name, design, outcome, violated)
			}
			if jsonWanted(cmd) {
				if err := writeJSON(cmd.OutOrStdout(), line); err != nil {
					return err
				}
			}
		}
	}
	if played == 0 && cut == nil {
		return usageError("--defect: none of the selected scenarios names a defect")
	}
	ends := exitAfterParts(cmd.Context(), code)
	if cut != nil && code != exitViolated {
		ends = cut
	}
	if jsonWanted(cmd) || played == 0 {
		return ends
	}
	out := cmd.OutOrStdout()
	_, err := transcript.WriteTo(out)
	if err = errors.Join(err, t.Write(out)); err == nil {
		_, err = trouble.WriteTo(out)
	}
	if err != nil {
		return err
	}
	return ends
}

// exitOf returns the exit code of a scenario that did not pass.
func exitOf(r *scenario.Result) int {
	if r.Undecided != "" && len(r.Red) == 0 && len(r.Differ) == 0 && len(r.Unfired) == 0 {
		return exitUndecided
	}
	return exitViolated
}

// printSteps prints the steps of a scenario with their replies.
func printSteps(b *bytes.Buffer, s *scenario.Scenario, r *scenario.Result) {
	fmt.Fprintf(b, "%s, %s: %s\n", s.Name, r.Way, s.Says)
	width := 0
	for _, x := range s.Steps {
		width = max(width, len(x.Text))
	}
	differ := map[int]bool{}
	for _, i := range r.Differ {
		differ[i] = true
	}
	for i, x := range s.Steps {
		line := "  " + x.Text
		if x.Want != "" {
			line = fmt.Sprintf("  %-*s -> %s", width, x.Text, r.Answers[i])
		}
		if differ[i] {
			line += "   (differs)"
		}
		fmt.Fprintln(b, strings.TrimRight(line, " "))
	}
	for _, x := range r.Violated() {
		fmt.Fprintf(b, "  violated %s: %s\n", x.Property, strings.TrimPrefix(strings.ReplaceAll(x.Reason, "\n", "\n    "), x.Property+": "))
	}
	fmt.Fprintln(b)
}
