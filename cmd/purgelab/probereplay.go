package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/linearizability/probe"
	"purgelab/linearizability/verdict"
	"purgelab/linearizability/verdict/junit"
)

// takeArguments divides the arguments into the target, further scripts and the adapter program. The
// shell expands "--replay *.txt" to one value of the flag and further arguments. dash is the number of
// arguments before "--", or -1, in which case those of exec are all its program's.
func (f *probeCommand) takeArguments(args []string, dash int) {
	if f.Target = args[0]; dash < 0 && f.Target != "exec" {
		dash = len(args)
	}
	end := 1
	for len(f.scripts) > 0 && end < dash && (f.Target != "exec" || strings.HasSuffix(args[end], ".txt")) {
		end++
	}
	f.scripts = slices.DeleteFunc(append(f.scripts, args[1:end]...), func(name string) bool { return name == "" })
	f.Command = args[end:]
}

// replayAll runs "purgelab probe --replay" with several scripts.
func (f *probeCommand) replayAll(ctx context.Context, cmd *cobra.Command) error {
	w := probe.Replays{Options: f.Options, Scripts: f.scripts}
	w.Finished = func(r *probe.Replayed) {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s: %s\n", r.Name, r.Verdict)
	}
	r, err := w.Run(ctx)
	switch {
	case errors.Is(err, probe.ErrUsage):
		return &exitError{exitUsage, err}
	case err != nil:
		return err
	case jsonWanted(cmd):
		err = writeJSON(cmd.OutOrStdout(), r)
	default:
		err = printReplays(cmd.OutOrStdout(), r)
	}
	for _, s := range r.Scripts {
		var text strings.Builder
		err = errors.Join(err, printProbe(&text, s.Result))
		f.junit.record(junit.Case{Name: s.Name, Verdict: s.Verdict, Reason: s.Reason, Output: text.String(), Time: s.Elapsed})
	}
	return errors.Join(err, exitWith(r.Verdict.ExitCode()))
}

func printReplays(out io.Writer, r *probe.ReplaysResult) error {
	var b bytes.Buffer
	if i := slices.IndexFunc(r.Scripts, func(s *probe.Replayed) bool { return s.Version != "" }); i >= 0 {
		probeRow(&b, "broker", "%s", r.Scripts[i].Version)
	}
	counts := map[verdict.Verdict]int{}
	var see entries
	for _, s := range r.Scripts {
		see.addProbe(s.Result)
		counts[s.Verdict]++
		line := s.Name
		if s.Attempts > 1 {
			line += fmt.Sprintf(" (%d attempts)", s.Attempts)
		}
		if s.Verdict != verdict.Pass {
			line += ": " + s.Reason
		} else if s.Baseline != nil {
			line += ": fails as on the baseline: " + s.Baseline.Shared[0].Reason
		}
		probeRow(&b, s.Verdict.String(), "%s", line)
		if s.DiskReplay != nil {
			printDiskReplay(&b, "", s.DiskReplay)
		}
		for _, w := range s.Warnings {
			probeRow(&b, "", "warning: %s", w)
		}
	}
	skipped := map[string][]string{}
	for _, s := range r.Skipped {
		skipped[s.Target] = append(skipped[s.Target], s.Script)
	}
	for _, target := range slices.Sorted(maps.Keys(skipped)) {
		probeRow(&b, "skipped", "for the target %s: %s", target, strings.Join(skipped[target], ", "))
	}
	probeRow(&b, "scripts", "%d: %d pass, %d fail, %d undecided", len(r.Scripts), counts[verdict.Pass], counts[verdict.Fail], counts[verdict.Undecided])
	probeRow(&b, "reports", "%s, in a directory for each script", r.Out)
	see.printRows(probeRows(&b))
	probeRow(&b, "verdict", "%s", r.Verdict)
	_, err := out.Write(b.Bytes())
	return err
}
