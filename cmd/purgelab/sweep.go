package main

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"purgelab/cmd/internal/effects"
	"purgelab/cmd/internal/rundir"
	"purgelab/cmd/internal/sweeps"
	"purgelab/impl/sim"
	"purgelab/internal/tabular"
	"purgelab/internal/text"
	"purgelab/linearizability/check"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/lostwrite"
	"purgelab/linearizability/verdict"
	"purgelab/linearizability/verdict/junit"
	"purgelab/model/undecided"
)

var defaultSeeds = fmt.Sprintf("1..%d", run.DefaultSeeds)

func newSweepCmd() *cobra.Command {
	var f runFlags
	var remote queueFlags
	var cases junitFlag
	var seeds, out string
	var jobs, budget int
	var fresh, withTraces, failFast bool
	cmd := &cobra.Command{
		Use:   "sweep [--seeds A..B] [--search BUDGET]",
		Short: "Simulate and check many seeds in parallel",
		Long: `Simulate one run per seed, in parallel, and check each as 'purgelab run' does. The
output directory gets one line per run in runs.jsonl and a run directory for each run
that did not pass. Runs that fail the same check are grouped, and each group shows its
shortest run, with the path of its HTML page.

The default sweep has the seeds ` + defaultSeeds + `. A sweep explores unless --faults or --vary
is given: each seed chooses a design, a variant and all other settings that no flag
fixes. The defaults below apply with --faults alone, and in the command that replays a
rejected trace, --seeds N..N --traces.

Two kinds of run neither pass nor fail the sweep, and the summary counts them separately:
a run in which no request gets a reply and, if the sweep explores, a run that has only
expected violations. Those are known flaws of a design. For example, the replicas of
reset-record can purge up to different ops.

The summary counts purges that removed messages, retries after a fresh append,
recoveries in the middle of a purge, and snapshots installed across one. --json also
counts every fault and event.

With --search, the sweep returns to the rarest states that its runs have reached. It
repeats a run up to such a state, injects a fault on the replica concerned, and checks the
state before it can heal. The budget is simulated work, counted in average seeds.
--seeds A names the first seed, and --seeds A..B runs all of those before the budget
begins. The same seeds and budget give the same runs on any machine.

With --traces, TLC also validates the trace of every run. A rejected trace violates
the property TraceAccepted.

With --queue, the runs are made by 'purgelab worker' processes that share a NATS
server with this command. The result is the same as without it.

Repeating the command resumes an interrupted sweep and restarts a finished one. A
sweep that --fail-fast has stopped counts as finished.

Exit codes: 0 pass, 1 a property is violated, 2 a run is undecided or
was not executed, 3 bad usage.`,
		Example: `  purgelab sweep
  purgelab sweep --fail-fast
  purgelab sweep --seeds 10001..30000
  purgelab sweep --search 50000 --seeds 1000001
  purgelab sweep --seeds 1..500 --replicas 3 --faults all --clients 4 --ops 300
  purgelab sweep --seeds 1..2000 --faults power --defect marker-no-dirsync
  purgelab sweep --seeds 1..200 --faults all --ops 60 --traces
  purgelab sweep --seeds 1..1000000 --vary --queue nats://localhost:4222`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			from, to, err := parseSeeds(seeds)
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("search") && budget < 1 {
				return usageError("--search %d: the budget must be at least 1", budget)
			}
			if budget > 0 && !cmd.Flags().Changed("seeds") {
				to = from
			}
			// Settings.Replay omits the default --faults, and run directories have stored its commands.
			replaysTrace := withTraces && budget == 0 && seeds == fmt.Sprintf("%d..%[1]d", from)
			if given := cmd.Flags().Changed; !given("explore") {
				f.explore = !given("faults") && !given("vary") && !replaysTrace
			}
			s, err := f.settings(cmd)
			if err != nil {
				return err
			}
			var validator *run.TraceJudge
			if withTraces {
				if validator, err = traceValidator(cmd); err != nil {
					return err
				}
			}
			sweep := &run.Sweep{Settings: s, From: from, To: to, Budget: budget, Jobs: jobs, Traces: validator, StopAtRed: failFast}
			disconnect, err := distribute(cmd, &remote, sweep)
			if err != nil {
				return err
			}
			defer disconnect()
			if out == "" {
				out = sweeps.DefaultDir(&s, from, to, withTraces)
				if budget > 0 {
					out += fmt.Sprintf("-search-%d", budget)
				}
			}
			if err := makeDir("out", out); err != nil {
				return err
			}
			if err := sweeps.Prepare(out, fresh); err != nil {
				return &exitError{exitUsage, err}
			}
			manyRuns()
			sweep.Out = out
			b := showProgress(cmd.ErrOrStderr(), sweep)
			begin := time.Now()
			sum, err := sweep.Run(cmd.Context())
			b.done()
			if sum == nil {
				return &exitError{exitUsage, err}
			}
			if err != nil && !interrupted(cmd.Context(), err) {
				return queueError(err)
			}
			took := time.Since(begin)
			pages := writePages(cmd, s, sum, validator)
			recordSweep(&cases, sum, took)
			if jsonWanted(cmd) {
				err = sweepJSON(cmd.OutOrStdout(), sum, validator, pages)
			} else {
				err = printSweep(cmd.OutOrStdout(), &s, sum, validator, pages)
			}
			if err != nil {
				return err
			}
			if budget == 0 {
				warnOneSeed(cmd, seeds, from)
			}
			warnUncaught(cmd, &s, sum.Verdict(), &sum.Effects)
			if sum.Runs < len(sum.Done) && !sum.Stopped {
				return &exitError{sum.Verdict().ExitCode(), undecided.Interrupted.Because("interrupted: %s left; repeat the command to resume", workLeft(sum))}
			}
			return exitWith(sum.Verdict().ExitCode())
		},
	}
	cmd.Flags().StringVar(&seeds, "seeds", defaultSeeds, "inclusive range of seeds, `A..B`")
	cmd.Flags().IntVar(&budget, "search", 0, "branch runs at rare states, for the work of `BUDGET` average seeds")
	f.add(cmd)
	cmd.Flag("faults").DefValue = "" // each seed chooses
	cmd.Flags().IntVar(&jobs, "jobs", 0, "number of parallel runs (default: one per core)")
	cmd.Flags().StringVar(&out, "out", "", "`directory` for saved progress and runs that did not pass (default: out/sweep-*)")
	cmd.Flags().BoolVar(&withTraces, "traces", false, "also validate the trace of every run with TLC")
	addSpecFlag(cmd)
	cmd.Flags().BoolVar(&fresh, "fresh", false, "discard the saved progress of an interrupted sweep")
	cmd.Flags().BoolVar(&failFast, "fail-fast", false, "stop at the first run that fails")
	markNotReplayed(cmd.Flags(), "search", "jobs", "out", "fresh", "fail-fast")
	remote.add(cmd, "hand the seeds to workers through the queue at this `URL`, nats://HOST[:PORT][/NAME]")
	cases.add(cmd)
	groupFlags(cmd, sweepFlagGroups)
	return cmd
}

// sweepFlagGroups lists every flag of the sweep command in the order of its help.
var sweepFlagGroups = []flagGroup{
	{mostUsedFlags, []string{"seeds", "design", "faults", "traces", "search", "fail-fast", "out"}},
	{"How the runs are chosen and made", []string{"explore", "vary", "fresh", "jobs"}},
	{"Cluster", []string{"variant", "replicas", "partitions", "messages", "bookmarks", "purge-ack", "hold", "compact-ops"}},
	{"Workload", []string{"clients", "ops", "positions", "recreate", "workload"}},
	{"Further faults", []string{"defect", "tune", "branches"}},
	{"Checks", []string{"checker", "timeout", "spec"}},
	{"Workers on other machines", []string{"queue", "tls", "tls-ca", "tls-cert", "tls-key"}},
	{"Output", []string{"force", "junit", "json", "log-level"}},
}

// distribute makes a sweep hand its seeds to the workers of a NATS queue, if --queue names one.
func distribute(cmd *cobra.Command, f *queueFlags, sweep *run.Sweep) (disconnect func(), err error) {
	switch remote := cmd.Flags().Changed("queue"); {
	case !remote && f.tls != (tlsFlags{}):
		return nil, usageError("the TLS flags need --queue")
	case !remote:
		return func() {}, nil
	case cmd.Flags().Changed("jobs"):
		return nil, usageError("--jobs cannot be combined with --queue; give it to each worker")
	}
	traces := ""
	if sweep.Traces != nil {
		if traces, err = sweep.Traces.Fingerprint(); err != nil {
			return nil, err
		}
	}
	q, err := f.connect(cmd)
	if err != nil {
		return nil, err
	}
	sweep.Executor = q.Executor(sweep, traces)
	return q.Close, nil
}

// parseSeeds reads A..B, or one seed.
func parseSeeds(arg string) (from, to uint64, err error) {
	a, b, ok := strings.Cut(arg, "..")
	if !ok {
		b = a
	}
	from, errA := strconv.ParseUint(a, 10, 64)
	to, errB := strconv.ParseUint(b, 10, 64)
	if errA != nil || errB != nil || to < from {
		return 0, 0, usageError("--seeds %q: must be A..B, two non-negative integers with A <= B", arg)
	}
	return from, to, nil
}

// warnOneSeed points out that --seeds N is one seed, because it reads like a count.
func warnOneSeed(cmd *cobra.Command, arg string, seed uint64) {
	if strings.Contains(arg, "..") || seed < 2 {
		return
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "purgelab: --seeds %d ran only seed %[1]d; for %[1]d seeds, use --seeds 1..%[1]d\n", seed)
}

// runPage is the HTML page of a run, and the lost writes that it names, if any.
type runPage struct {
	file string
	lost *lostwrite.Report
}

// writePage searches a saved run with the given settings for lost writes, and writes its page.
func writePage(cmd *cobra.Command, s run.Settings, dir string) (runPage, error) {
	rec, err := run.ReadRecord(dir)
	if err != nil {
		return runPage{}, err
	}
	page := runPage{filepath.Join(dir, rundir.ReportFile), findLostWrites(cmd, s, &rec)}
	if err := rundir.WriteLostWrites(dir, page.lost); err != nil {
		return runPage{}, err
	}
	return page, rundir.WriteReport(dir)
}

// writePages writes the HTML page of the shortest run of each group of failures, and returns the pages
// by seed. A page that cannot be written is only a warning, because the verdict does not depend on it.
func writePages(cmd *cobra.Command, of run.Settings, s *run.Summary, validator *run.TraceJudge) map[uint64]runPage {
	_, secondary := sweeps.CountTraces(s, validator)
	pages := map[uint64]runPage{}
	for _, g := range slices.Concat(run.Groups(s.Reds), run.Groups(secondary)) {
		if r := &g.Cheapest; pages[r.Seed].file == "" {
			page, err := writePage(cmd, r.Settings(of), r.Dir)
			if err != nil {
				fmt.Fprintf(cmd.ErrOrStderr(), "purgelab: cannot write the page of %s: %v\n", r.Name(), err)
				continue
			}
			pages[r.Seed] = page
		}
	}
	return pages
}

// coverageTable has one row for each situation that a sweep should test.
func coverageTable(of *run.Settings, c run.Coverage) *tabular.Table {
	t := &tabular.Table{Header: []string{"tested", "count", "what happened"}}
	for _, x := range effects.Situations(of, c) {
		if x.Count > 0 {
			t.Add(x.Name, x.Count, x.Counted)
		} else {
			t.Add(x.Name, "not tested", fmt.Sprintf("no %s; try %s", x.Counted, x.Remedy))
		}
	}
	return t
}

// traceValidator locates the specification and TLC, and returns a validator of traces that uses them.
func traceValidator(cmd *cobra.Command) (*run.TraceJudge, error) {
	spec, err := specDir(cmd)
	if err != nil {
		return nil, err
	}
	tool, err := locateTLC(cmd)
	if err != nil {
		return nil, err
	}
	return &run.TraceJudge{Tool: tool, Spec: spec, SpecFlag: cmd.Flag("spec").Value.String()}, nil
}

func printSweep(w io.Writer, of *run.Settings, s *run.Summary, validator *run.TraceJudge, pages map[uint64]runPage) error {
	events := tabular.Table{Header: []string{"event", "count"}}
	for _, c := range effects.Summary(&s.Effects) {
		events.Add(c.Name, c.N)
	}
	var b bytes.Buffer
	if len(events.Rows) > 0 {
		if err := events.Write(&b); err != nil {
			return err
		}
		b.WriteByte('\n')
	}
	if err := coverageTable(of, s.Coverage).Write(&b); err != nil {
		return err
	}
	b.WriteByte('\n')
	if idle := effects.Ineffective(of, s.Faults); idle != nil {
		fmt.Fprintf(&b, "faults that never took effect: %s\n", strings.Join(idle, ", "))
	}
	fmt.Fprintf(&b, "seeds %d..%d: %d of %s completed, %d operations, %s of simulated time\n", s.From, s.To, s.Runs, plural(len(s.Done), "run"), s.Operations, seconds(s.Millis))
	printSearch(&b, s)
	printTicks(&b, s.Rested, s.Served)
	fmt.Fprintf(&b, "histories: %s\n", sweeps.Checkers(s))
	traced, secondary := sweeps.CountTraces(s, validator)
	if traced != nil {
		fmt.Fprintf(&b, "traces: %d accepted, %d rejected, %d undecided, by %s\n", traced.Accepted, traced.Rejected, traced.Undecided, traced.Tool)
	}
	printAllowed(&b, s)
	groups := run.Groups(s.Reds)
	printGroups(&b, groups, pages)
	printGroups(&b, run.Groups(s.Undecided), pages)
	printGroups(&b, run.Groups(secondary), pages)
	if len(s.Reds) > 0 {
		b.WriteByte('\n')
		if err := byProperty(s.Reds).Write(&b); err != nil {
			return err
		}
	}
	sweepEntries(s, secondary).printLines(&b, "")
	if len(groups) > 0 {
		fmt.Fprintf(&b, "replay %s\n", groups[0].Cheapest.Replay)
	}
	fmt.Fprintf(&b, "verdict %s: %s\n", s.Verdict(), runCounts(s))
	_, err := w.Write(b.Bytes())
	return err
}

// sweepEntries returns the headings of the manual that explain why a sweep does not pass. secondary holds the failures of
// traces that another failure of their run would hide.
func sweepEntries(s *run.Summary, secondary []run.Failure) (see entries) {
	for _, g := range slices.Concat(run.Groups(s.Reds), run.Groups(s.Undecided), run.Groups(secondary)) {
		see.addRun(&g.Cheapest)
	}
	if see == nil && s.Runs == len(s.Done) && s.Passed() == 0 {
		see.addReason(undecided.NoRunPassed)
	}
	return see
}

// printGroup summarizes runs that did not pass for the same probable cause. It prints how many there
// are, and then the details of the shortest one.
func printGroup(b *bytes.Buffer, g *run.Group) {
	r := &g.Cheapest
	fmt.Fprintf(b, "%s: %s %s, shortest is %s\n", plural(len(g.Seeds), "run"), r.Verdict, r.Property, r.Name())
	if r.Reason != "" {
		headline, reason := rundir.Headline(r), why(r.Property, r.Reason)
		fmt.Fprintf(b, "  %s\n", headline)
		if r.Property == check.Property && reason != headline { // it has the class, and says if the checker doubts itself
			fmt.Fprintf(b, "  %s\n", reason)
		}
	}
	fmt.Fprintf(b, "  %s\n", r.Replay)
	if r.Dir != "" {
		fmt.Fprintf(b, "  %s\n", r.Dir)
	}
}

// printGroups prints each group of similar runs: its shortest run, and then the other runs' seeds.
func printGroups(b *bytes.Buffer, groups []run.Group, pages map[uint64]runPage) {
	for _, g := range groups {
		r := g.Cheapest
		b.WriteByte('\n')
		printGroup(b, &g)
		if page := pages[r.Seed]; page.file != "" {
			fmt.Fprintf(b, "  %s\n", page.file)
			printLostWrites(b, "  ", page.lost)
		}
		if len(g.Others) > 0 {
			fmt.Fprintf(b, "  some of these runs first violate %s\n", strings.Join(g.Others, ", "))
		}
		seeds := slices.DeleteFunc(slices.Clone(g.Seeds), func(n uint64) bool { return slices.Contains(g.Branches, n) })
		if others := text.OtherSeeds(seeds, r.Seed); others != "" {
			fmt.Fprintf(b, "  also seeds %s\n", others)
		}
		if others := text.OtherSeeds(g.Branches, r.Seed); others != "" {
			fmt.Fprintf(b, "  also branches %s\n", others)
		}
	}
}

// recordSweep records one JUnit test case for the whole sweep and one for each group of runs that did
// not pass. A case per seed would be too many for a CI server.
func recordSweep(cases *junitFlag, s *run.Summary, took time.Duration) {
	cases.record(junit.Case{Name: fmt.Sprintf("seeds %d..%d", s.From, s.To), Verdict: s.Verdict(), Reason: runCounts(s), Output: runCounts(s), Time: took})
	for _, g := range slices.Concat(run.Groups(s.Reds), run.Groups(s.Undecided)) {
		var b bytes.Buffer
		printGroups(&b, []run.Group{g}, nil)
		cases.record(junit.Case{Name: fmt.Sprintf("%s: %s", g.Cheapest.Name(), g.Property), Verdict: g.Verdict, Reason: g.Cheapest.Reason, Output: b.String()})
	}
}

func runCounts(s *run.Summary) string {
	counts := fmt.Sprintf("%d pass, %d fail, %d undecided, %d not run", s.Passed(), len(s.Reds), len(s.Undecided), len(s.Done)-s.Runs)
	if n := s.ExpectedRuns(); n > 0 {
		counts += fmt.Sprintf(", %d with expected violations", n)
	}
	if n := s.Unanswered.Runs; n > 0 {
		counts += fmt.Sprintf(", %d without a reply", n)
	}
	return counts
}

// sweepJSON prints each run that did not pass, then the totals.
func sweepJSON(w io.Writer, s *run.Summary, validator *run.TraceJudge, pages map[uint64]runPage) error {
	for _, list := range [][]run.Failure{s.Reds, s.Undecided} {
		for _, r := range list {
			if err := writeJSON(w, struct {
				run.Failure
				// Listed says, for each violated property, whether a documented cause explains it.
				Listed map[string]string `json:"listed,omitempty"`
				Page   string            `json:"page,omitempty"` // of the shortest run of a group
				// LostWrites is searched for only in a run that has a page.
				LostWrites *lostwrite.Report `json:"lostWrites,omitempty"`
			}{r, listings(r.Causes, r.Violated), pages[r.Seed].file, pages[r.Seed].lost}); err != nil {
				return err
			}
		}
	}
	traced, _ := sweeps.CountTraces(s, validator)
	return writeJSON(w, struct {
		From       uint64               `json:"from"`
		To         uint64               `json:"to"`
		Verdict    verdict.Verdict      `json:"verdict"`
		Runs       int                  `json:"runs"`
		NotMade    int                  `json:"notMade"`
		Fail       int                  `json:"fail"`
		Undecided  int                  `json:"undecided"`
		Operations int                  `json:"operations"`
		Millis     int64                `json:"simulatedMilliseconds"`
		Rested     int64                `json:"restedTicks"`
		Served     int64                `json:"servedTicks"`
		Faults     map[faults.Kind]int  `json:"faultsInEffect"`
		Effects    sim.Effects          `json:"effects"`
		Groups     []run.Group          `json:"groups,omitempty"` // of failing runs, the shortest first
		Traces     *sweeps.TraceCounts  `json:"traces,omitempty"`
		Checkers   map[string]int       `json:"checkers"`
		Coverage   run.Coverage         `json:"coverage"`
		Pass       int                  `json:"pass"`
		Expected   map[string]run.Tally `json:"expected,omitempty"` // by cause
		Unanswered run.Tally            `json:"unanswered,omitzero"`
		Waived     run.Tally            `json:"waived,omitzero"`
		Forced     run.Tally            `json:"forced,omitzero"`
		Search     *searchTotals        `json:"search,omitempty"`
	}{
		s.From, s.To, s.Verdict(), s.Runs, len(s.Done) - s.Runs, len(s.Reds), len(s.Undecided), s.Operations, s.Millis, s.Rested, s.Served,
		s.Faults, s.Effects, run.Groups(s.Reds), traced, s.Checkers, s.Coverage, s.Passed(), s.Expected, s.Unanswered, s.Waived, s.Forced, totalsOfSearch(s),
	})
}
