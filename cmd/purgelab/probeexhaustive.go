package main

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"purgelab/linearizability/probe"
	"purgelab/model/excerpt"
)

// exhaustiveInterval is the shortest time between two lines of progress of an exhaustive probe.
const exhaustiveInterval = 5 * time.Second

// explore runs "purgelab probe --exhaustive".
func (f *probeCommand) explore(ctx context.Context, cmd *cobra.Command) error {
	for _, name := range []string{"seeds", "clients", "duration", "rate", "fault-interval", "settle-interval"} {
		if cmd.Flags().Changed(name) {
			return usageError("--%s describes a random workload, which --exhaustive does not have", name)
		}
	}
	if cmd.Flags().Changed("steps") && f.steps < 1 {
		return usageError("--steps must be between 1 and %d, not %d", probe.MaxSteps, f.steps)
	}
	x := probe.Exhaustive{Options: f.Options, Steps: f.steps, TimeLimit: f.timeLimit, Jobs: f.jobs, Known: f.known, CallWindow: f.callWindow}
	if cmd.Flags().Changed("shard") {
		k, n, _ := strings.Cut(f.shard, "/")
		var errK, errN error
		x.Shard, errK = strconv.Atoi(k)
		if x.Shards, errN = strconv.Atoi(n); errK != nil || errN != nil || x.Shards < 1 {
			return usageError("--shard takes K/N, such as 2/8, not %q", f.shard)
		}
	}
	manyRuns()
	begin := time.Now()
	last := begin
	x.Log, x.Updated = cmd.ErrOrStderr(), func(r *probe.SweepResult) {
		if time.Since(last) < exhaustiveInterval || !r.Interrupted {
			return
		}
		last = time.Now()
		var reached []string
		label := "steps"
		for _, s := range r.Scopes {
			if s.Calls != nil {
				label, reached = "calls with a trial", []string{fmt.Sprintf("%d of %d", s.Calls.Hit, s.Calls.Seen)}
			} else {
				reached = append(reached, fmt.Sprintf("%s %d+%s", s.Theme, s.Steps, percentOf(s.NextShare)))
			}
		}
		out := sweepOutput{SweepResult: r}
		fmt.Fprintf(x.Log, "%-6s %s; %s: %s\n", last.Sub(begin).Round(time.Second), out.tally(), label, strings.Join(reached, ", "))
	}
	r, err := x.Run(ctx)
	return f.finishSweep(cmd, &sweepOutput{r, "script", probe.ScriptDir}, err)
}

// percentOf rounds a share down, so that it never claims more than was done.
func percentOf(share float64) string { return fmt.Sprintf("%.0f%%", math.Floor(100*share)) }

// printScopes prints which scripts an exhaustive probe has decided, and what those that passed show.
func (r *sweepOutput) printScopes(b *bytes.Buffer) {
	if r.Shard != "" {
		probeRow(b, "shard", "%s; the next lines describe only its part of the scripts", r.Shard)
	}
	if len(r.Lacks) > 0 {
		probeRow(b, "left out", "the server does not support %s", excerpt.Escape(strings.Join(r.Lacks, ", ")))
	}
	for _, s := range r.Scopes {
		if s.Calls != nil {
			printCalls(b, s)
			continue
		}
		var parts []string
		if s.Steps > 0 {
			parts = append(parts, "all scripts of up to "+plural(s.Steps, "step"))
		}
		if s.NextShare > 0 || s.Steps == 0 {
			parts = append(parts, percentOf(s.NextShare)+" of those with "+plural(s.Steps+1, "step"))
		}
		if s.NovelSteps > s.Steps {
			parts = append(parts, fmt.Sprintf("the novel ones of up to %d", s.NovelSteps))
		}
		probeRow(b, s.Theme, "%s (%s)", strings.Join(parts, ", and "), plural(s.Scripts, "script"))
	}
	if r.CatchUps.Snapshots > 0 {
		probeRow(b, "snapshots", "%s", r.CatchUps)
	}
	if r.Evidence != nil && r.Passed > 0 {
		probeRow(b, "evidence", "%s", r.Evidence)
	}
}

// printCalls prints the scope of a search with faults at file system calls. Such a search tries new calls before it
// completes any script, so a share of complete scripts would say little.
func printCalls(b *bytes.Buffer, s probe.Scope) {
	complete := ""
	if s.Steps > 0 {
		complete = "; all trials have run for those of up to " + plural(s.Steps, "step")
	}
	probeRow(b, s.Theme, "recorded for %s%s", plural(s.Scripts, "script"), complete)
	probeRow(b, "trials", "%s", s.Calls)
	for _, line := range s.Calls.Exceptions() {
		probeRow(b, "", "%s", excerpt.Escape(line))
	}
}
