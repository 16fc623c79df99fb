package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe"
	"purgelab/linearizability/verdict"
	"purgelab/linearizability/verdict/junit"
	"purgelab/model/broker"
)

type probeCommand struct {
	probe.Options
	tls   tlsFlags
	junit junitFlag
	// scripts holds the values of --replay.
	scripts []string
	// Flags for a sweep over several seeds.
	seeds                 string
	jobs                  int
	timeLimit, callWindow time.Duration
	known                 []string
	// Flags for an exhaustive probe.
	exhaustive bool
	steps      int
	shard      string
}

func newProbeCmd() *cobra.Command {
	f := probeCommand{Options: probe.Defaults("")}
	cmd := &cobra.Command{
		Use:   "probe TARGET [-- ADAPTER ARG...]",
		Short: "Test the purge of a real broker under faults",
		Long:  probeOverview(),
		Example: `  purgelab probe nats --exhaustive --known track-record
  purgelab probe nats --exhaustive --server-bin ./new/nats-server --baseline ./old/nats-server
  purgelab probe nats --vary --seeds 1..20 --out out/nats --junit out/nats.xml
  purgelab probe nats --replay out/nats/seed-7/script.txt
  purgelab probe nats --replay track-record --junit out/record.xml
  purgelab probe nats --nodes 3 --clients 8 --duration 15s --faults kill --out out/nats
  purgelab probe kafka --faults kill,power
  purgelab probe kafka --addr localhost:9092 --fault-command 'systemctl restart kafka'
  purgelab probe purgelabd --nodes 3 --design advance --faults kill,pause,partition,power
  purgelab probe exec -- python3 adapter.py`,
		Args:      someOf("TARGET"),
		ValidArgs: probe.Targets(),
		RunE:      f.run,
	}
	cmd.SetHelpFunc(printProbeHelp)
	fs := cmd.Flags()
	fs.IntVar(&f.Nodes, "nodes", f.Nodes, "nodes of the cluster; with --addr, the replication factor")
	fs.IntVar(&f.Clients, "clients", f.Clients, "concurrent clients")
	fs.DurationVar(&f.Duration, "duration", f.Duration, "how long the workload runs")
	fs.IntVar(&f.Rate, "rate", f.Rate, "maximum requests per second in all; 0: no limit")
	fs.DurationVar(&f.Timeout, "timeout", f.Timeout, "how long a client waits for an answer")
	fs.Uint64Var(&f.Seed, "seed", f.Seed, "selects the requests and faults, but not their timing")
	fs.BoolVar(&f.exhaustive, "exhaustive", false, "run the required short scripts, and then others until 2m have passed")
	fs.IntVar(&f.steps, "steps", 0, "with --exhaustive: maximum requests of a script that is not required")
	fs.StringVar(&f.shard, "shard", "", "with --exhaustive: run only part `K/N` of the scripts")
	fs.DurationVar(&f.callWindow, "call-window", 0, "how long file system calls are recorded after a reply (default: 400ms)")
	fs.StringArrayVar(&f.known, "known", nil, "`scripts`, as for --replay, whose failures do not fail the run")
	fs.BoolVar(&f.Vary, "vary", false, "let the seed also draw the settings and faults that no flag fixes")
	fs.StringVar(&f.seeds, "seeds", "", "run a workload for each seed of `A..B`, and group their violations")
	fs.DurationVar(&f.timeLimit, "time-limit", 0, "run workloads or scripts until this time has passed")
	fs.IntVar(&f.jobs, "jobs", 0, "workloads or batches of scripts in parallel (default: by broker)")
	fs.StringArrayVar(&f.scripts, "replay", nil, "run `scripts`: files, directories, "+probe.TrackRecord+", or names from it")
	fs.DurationVar(&f.ShrinkTimeout, "shrink-timeout", 0, "how long to shrink a failure (default: 3m in a search)")
	fs.StringToStringVar(&f.Settings, "set", nil, "one of the settings below, as `NAME=VALUE`; may be repeated")
	fs.StringSliceVar(&f.Faults, "faults", nil, "none, or "+strings.Join(probe.Faults(), ", "))
	completeList(cmd, "faults", probe.Faults())
	fs.StringVar(&f.Disk, "disk", probe.Disks()[0], "disk for power losses: fuse; as root "+strings.Join(probe.Disks()[1:], ", "))
	completeList(cmd, "disk", probe.Disks())
	fs.DurationVar(&f.FaultInterval, "fault-interval", f.FaultInterval, "mean time from a recovery to the next fault")
	fs.StringVar(&f.FaultCommand, "fault-command", "", "shell command that injects a fault into a running broker")
	fs.StringVar(&f.HealCommand, "heal-command", "", "shell command that heals the fault of --fault-command")
	fs.StringSliceVar(&f.Allow, "allow", nil, "allowances in addition to the target's own (docs/checking.md)")
	completeList(cmd, "allow", contract.OptionNames())
	fs.StringSliceVar(&f.Without, "without", nil, "requests to leave out, such as naks; an unknown name lists them all")
	completeList(cmd, "without", probe.Optional())
	fs.DurationVar(&f.SettleInterval, "settle-interval", 0, "time between full reads (default: --duration/4, at most 10s)")
	fs.DurationVar(&f.SettleTimeout, "settle-timeout", f.SettleTimeout, "how long the broker may take to catch up")
	fs.DurationVar(&f.MaxPurgeDelay, "max-purge-delay", 0, "time for an acknowledged purge to apply (default: no limit before the next full read)")
	fs.DurationVar(&f.MaxFreeDelay, "max-free-delay", 0, "fail unless a final purge frees disk space within this time")
	fs.StringVar(&f.ServerBin, "server-bin", "", "another build of the server: a program, or a directory of jars")
	fs.StringVar(&f.Baseline, "baseline", "", "an older `build` or node command, whose failures do not count")
	fs.StringVar(&f.NodeCommand, "node-command", "", "shell command that runs one node, with {data}, {port} and so on")
	fs.StringVar(&f.DataOwner, "data-owner", "", "as root: the `user` to whom --node-command changes, for {data}")
	fs.StringVar(&f.Store, "store", "", "URL of the broker's Postgres or S3 server, whose calls get the faults through a proxy at {store}")
	fs.StringVar(&f.CleanupCommand, "cleanup-command", "", "shell command that removes what one {cluster} of --node-command has left in an external store")
	fs.StringVar(&f.Server.Design, "design", "", "purge design: ordered (default), advance or reset-record")
	completeList(cmd, "design", designNames())
	fs.StringVar(&f.Server.Defect, "defect", "", "bug to switch on in every node")
	fs.StringVar(&f.Server.Storage, "storage", "", "storage URL; {node}, {data} and {run} become the node's number, its data directory and a random word")
	fs.StringArrayVar(&f.Server.Args, "server-arg", nil, "a further `flag` of every node; may be repeated")
	fs.StringSliceVar(&f.Addrs, "addr", nil, "host:port of a running broker, or of several of its nodes")
	f.tls.add(fs)
	fs.StringVar(&f.Login.Mechanism, "sasl", probe.Mechanisms()[0], "Kafka's SASL mechanism: "+strings.Join(probe.Mechanisms(), ", "))
	completeList(cmd, "sasl", probe.Mechanisms())
	fs.StringVar(&f.Out, "out", "", "output directory (default: out/TARGET-DATE-TIME)")
	f.junit.add(cmd)
	fs.BoolVar(&f.Force, "force", false, "replace an earlier probe in the output directory")
	fs.BoolVar(&f.ShareLogs, "share-logs", false, "put the logs, which may hold passwords, into --out and reports")
	markSecret(fs, "storage", "fault-command", "heal-command")
	markNotReplayed(fs, "out", "force", "share-logs", "seeds", "time-limit", "jobs", "shrink-timeout", "exhaustive", "steps", "call-window", "shard", "known", "max-free-delay")
	// The script of a replay holds these, or its steps take their place.
	markNotReplayed(fs, "nodes", "set", "design", "without", "vary", "clients", "duration", "rate", "faults", "fault-interval", "settle-interval")
	return cmd
}

func (f *probeCommand) run(cmd *cobra.Command, args []string) (err error) {
	f.takeArguments(args, cmd.ArgsLenAtDash())
	if advice, ok := otherBrokers[strings.ToLower(f.Target)]; ok {
		return usageError("unknown target %q: %s", f.Target, advice)
	}
	cmd.Flags().Visit(func(flag *pflag.Flag) { f.Fixed = append(f.Fixed, flag.Name) })
	if f.Out == "" {
		var release func()
		if f.Out, release, err = reserveDir("out", filepath.Base(f.Target)+time.Now().Format("-20060102-150405")); err != nil {
			return err
		}
		defer release()
	}
	if slices.Equal(f.Faults, []string{"none"}) {
		f.Faults = nil
	}
	if f.TLS, err = f.tls.config(); err != nil {
		return &exitError{exitUsage, err}
	}
	f.Login.User, f.Login.Password = os.Getenv("PURGELAB_USER"), os.Getenv("PURGELAB_PASSWORD")
	f.Login.Token, f.Login.CredentialsFile = os.Getenv("PURGELAB_TOKEN"), os.Getenv("PURGELAB_NATS_CREDS")

	many := f.exhaustive || cmd.Flags().Changed("seeds") || cmd.Flags().Changed("time-limit")
	for _, name := range []string{"jobs", "known"} {
		if !many && cmd.Flags().Changed(name) {
			return usageError("--%s needs --seeds or --time-limit, or --exhaustive", name)
		}
	}
	if len(f.scripts) == 1 && probe.NamesOneScript(f.scripts[0]) {
		f.Replay = f.scripts[0]
	} else if len(f.scripts) > 0 && many {
		return usageError("several scripts of --replay cannot be combined with --seeds, --time-limit or --exhaustive")
	}
	for _, name := range []string{"steps", "call-window", "shard"} {
		if !f.exhaustive && cmd.Flags().Changed(name) {
			return usageError("--%s needs --exhaustive", name)
		}
	}
	if running := len(f.Addrs) > 0 || f.Target == "exec" && f.NodeCommand == ""; !cmd.Flags().Changed("shrink-timeout") && len(f.scripts) == 0 && (many || !running) {
		f.ShrinkTimeout = probe.DefaultShrinkTimeout
	}

	f.Terminal = isTerminal(cmd.ErrOrStderr())
	if !jsonWanted(cmd) && isTerminal(cmd.OutOrStdout()) {
		cmd.SetOut(terminal{cmd.OutOrStdout(), &f.Options})
	}
	// Unlike other commands, probe survives a second interrupt, because it must stop its child processes.
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if f.exhaustive {
		return f.explore(ctx, cmd)
	} else if many {
		return f.sweep(ctx, cmd)
	} else if len(f.scripts) > 0 && f.Replay == "" {
		return f.replayAll(ctx, cmd)
	}
	begin := time.Now()
	progress := &probeProgress{out: cmd.ErrOrStderr(), duration: f.Duration}
	// A duration that --vary chooses is short, so it needs no progress updates.
	if f.Log = progress; !f.Vary || cmd.Flags().Changed("duration") {
		f.Progress = progress.update
	}
	r, err := probe.Run(ctx, f.Options)
	progress.finish()
	switch {
	case errors.Is(err, probe.ErrUsage):
		return &exitError{exitUsage, err}
	case err != nil:
		return err
	case jsonWanted(cmd):
		err = writeJSON(cmd.OutOrStdout(), r)
	default:
		err = printProbe(cmd.OutOrStdout(), r)
	}
	var text strings.Builder
	err = errors.Join(err, printProbe(&text, r))
	f.junit.record(junit.Case{Name: f.Target, Verdict: r.Verdict, Reason: r.Reason, Output: text.String(), Time: time.Since(begin)})
	return errors.Join(err, exitWith(r.Verdict.ExitCode()))
}

// terminal prints replay commands with the user's own commands, which files lack. Each write must hold whole lines.
type terminal struct {
	out     io.Writer
	options *probe.Options
}

func (t terminal) Write(text []byte) (int, error) {
	_, err := io.WriteString(t.out, t.options.Reveal(string(text)))
	return len(text), err
}

// probeProgress prints the phases of a probe, with a bar during the workload.
type probeProgress struct {
	out      io.Writer
	duration time.Duration
	bar      *bar
}

func (p *probeProgress) Write(line []byte) (int, error) {
	p.finish()
	return p.out.Write(line)
}

func (p *probeProgress) update(elapsed time.Duration, counts probe.Counts) {
	if p.bar == nil {
		p.bar = newBar(p.out, max(int(p.duration.Seconds()), 1), "seconds")
	}
	p.bar.say(plural(counts.Operations, "operation"))
	p.bar.set(int(elapsed.Seconds()))
}

func (p *probeProgress) finish() {
	if p.bar != nil {
		p.bar.done()
		p.bar = nil
	}
}

func probeRow(b *bytes.Buffer, name, format string, args ...any) {
	fmt.Fprintf(b, "%-10s %s\n", name, fmt.Sprintf(format, args...))
}

// probeRows returns probeRow for one buffer.
func probeRows(b *bytes.Buffer) func(name, format string, args ...any) {
	return func(name, format string, args ...any) { probeRow(b, name, format, args...) }
}

func printProbe(out io.Writer, r *probe.Result) error {
	var b bytes.Buffer
	row := probeRows(&b)
	if r.Operations > 0 {
		row("broker", "%s, %s, %s", r.Version, plural(r.Nodes, "node"), plural(r.Clients, "client"))
		row("contract", "%s", r.Contract)
		if len(r.Settings) > 0 {
			row("settings", "%s", settingsText(r.Settings))
		}
		if len(r.Without) > 0 {
			row("without", "%s", strings.Join(r.Without, ", "))
		}
		row("history", "%s, %s, %d failed, %d of unknown outcome, %s, %s",
			plural(r.Operations, "operation"), plural(r.Purges, "acknowledged purge"), r.Failed, r.Unknown,
			plural(r.Settled, "settled period"), plural(r.Fences, "fence"))
	}
	if len(r.Faults) > 0 {
		row("faults", "%s", faultSummary(r))
	}
	if r.Disk != "" {
		row("disk", "%s", r.Disk)
	}
	if c := r.CatchUps(); c.Snapshots > 0 {
		row("snapshots", "%s", c)
	}
	if r.Transfers != nil {
		row("transfers", "%s seen", plural(*r.Transfers, "state transfer"))
	}
	title, violations, recheck := r.Title, r.Violations, r.Check
	if s := r.Reproduction; s != nil && s.Title != "" {
		title, violations, recheck = s.Title, s.Violations, s.Check
		for _, v := range r.Violations {
			if !slices.ContainsFunc(violations, func(own check.Violation) bool { return own.Class == v.Class }) {
				row("also", "before shrinking: %s", v.Reason)
			}
		}
	}
	if title != "" {
		row("failure", "%s", title)
	}
	byHarm := func(a, b check.Violation) int {
		return cmp.Compare(broker.Class(a.Class).Rank(), broker.Class(b.Class).Rank())
	}
	sameReply := func(a, b check.Violation) bool { return a.Reason == b.Reason }
	for _, v := range slices.CompactFunc(slices.SortedStableFunc(slices.Values(violations), byHarm), sameReply) {
		row("violation", "%s", v.Reason)
		row("guarantee", "%s", v.Promise)
		if len(v.Shown) == 0 {
			continue
		}
		if err := printShown(&b, strings.Repeat(" ", 11), v.Shown); err != nil {
			return err
		}
	}
	if old := r.Baseline; old != nil && len(old.Shared) > 0 {
		row("baseline", "%s fails at the same reads in the same way, so these violations are not new", old.Version)
		for _, v := range old.Shared {
			row("old", "%s", v.Reason)
		}
	} else if old != nil {
		row("baseline", "%s: %s", old.Version, cmp.Or(old.Comparison, "no replay failed in that way"))
	}
	if r.Evidence != nil {
		row("evidence", "%s", r.DescribeEvidence())
	}
	for _, n := range r.NotJudged {
		row("unchecked", "%s", n)
	}
	if n := r.LateErasures; n != nil && *n > 0 {
		row("note", "%s erased by a purge that was acknowledged earlier", plural(*n, "acknowledged send"))
	}
	if r.Reduced > 0 {
		row("reduced", "%s in %s", plural(r.Reduced, "operation"), filepath.Join(r.Out, probe.ReducedFile))
	}
	if r.Attempts > 1 {
		row("attempts", "%d, of which this is the last", r.Attempts)
	}
	if r.Reproduction != nil {
		printReproduction(&b, r.Reproduction)
	}
	if r.DiskReplay != nil && r.Reproduction == nil {
		printDiskReplay(&b, "real disk", r.DiskReplay)
	}
	if r.BugReport != "" {
		row("bug report", "%s", r.BugReport)
	}
	for _, w := range r.Warnings {
		row("warning", "%s", w)
	}
	if r.Checker != "" {
		row("checker", "%s", r.Checker)
	}
	if recheck != "" {
		row("recheck", "%s", recheck)
	}
	if r.Logs != "" {
		row("logs", "%s", r.Logs)
	}
	if r.Out != "" {
		row("report", "%s", filepath.Join(r.Out, probe.ReportFile))
	}
	var see entries
	see.addProbe(r)
	see.printRows(row)
	if r.Verdict == verdict.Undecided {
		row("verdict", "%s: %s", r.Verdict, r.Reason)
	} else {
		row("verdict", "%s", r.Verdict)
	}
	_, err := out.Write(b.Bytes())
	return err
}

func faultSummary(r *probe.Result) string { return cmp.Or(faultCounts(r), "none") + " took effect" }

func faultCounts(r *probe.Result) string {
	effective := r.Effective()
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(effective)) {
		parts = append(parts, fmt.Sprintf("%d %s", effective[name], name))
	}
	return strings.Join(parts, ", ")
}

func settingsText(settings map[string]string) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		parts = append(parts, name+"="+settings[name])
	}
	return strings.Join(parts, ", ")
}
