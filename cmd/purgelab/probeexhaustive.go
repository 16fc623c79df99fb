package main

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"purgelab/linearizability/probe"
)

// These bound the wait between two lines of progress of an exhaustive probe.
const minProgressInterval, maxProgressInterval = 5 * time.Second, 30 * time.Second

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
	collectLessOften()
	begin, progress := time.Now(), &searchProgress{}
	x.Log, x.Updated = cmd.ErrOrStderr(), func(r *probe.SweepResult) {
		if line := progress.line(r, time.Since(begin)); line != "" && r.Interrupted {
			fmt.Fprint(x.Log, line)
		}
	}
	r, err := x.Run(ctx)
	return f.finishSweep(cmd, &sweepOutput{r, "script", probe.ScriptDir}, err)
}

// searchProgress decides when an exhaustive probe prints its progress.
type searchProgress struct {
	// The fields describe the latest line.
	at              time.Duration
	scripts, groups int
}

// line returns the line to print at a time since the start, or "". A new group is printed at once. Other intervals
// grow with that time.
func (p *searchProgress) line(r *probe.SweepResult, now time.Duration) string {
	wait := min(max(p.at, minProgressInterval), maxProgressInterval)
	if len(r.Groups) <= p.groups && (now-p.at < wait || r.Probes == p.scripts) {
		return ""
	}
	*p = searchProgress{now, r.Probes, len(r.Groups)}
	line := fmt.Sprintf("%-6s scripts %s", now.Round(time.Second), r.Tally())
	if len(r.Missing) > 0 {
		line += "; not all required scripts have run yet"
	}
	return line + "\n"
}

func (r *sweepOutput) printScopes(b *bytes.Buffer) {
	for _, line := range r.Coverage() {
		probeRow(b, line.Name, "%s", line.Value)
	}
}
