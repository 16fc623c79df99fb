package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/internal/output"
	"purgelab/internal/secrets"
	"purgelab/internal/spelling"
	"purgelab/traces/replay"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/fill"
	"purgelab/traces/vectors/driver/play"
	"purgelab/traces/vectors/known"
)

// maxSegmentMiB bounds --segment-limit, because the disk is held in memory.
const maxSegmentMiB = 16 << 10

// vectorsRun holds the flags of "purgelab vectors run".
type vectorsRun struct {
	suite, defect     *choice
	cases, waive      []string
	known, writeKnown string
	out               string
	smoke, quick      bool
	replica           bool
	posix, failFast   bool
	fullDisk          bool
	showStderr, force bool
	jobs, segmentMiB  int
	timeout           time.Duration
	junit             junitFlag

	// read loads the cases in the files that the method files has chosen.
	read func(files []string, wanted func(*vectors.Case) bool) ([]play.Case, error)
}

func newVectorsRunCmd() *cobra.Command {
	f := vectorsRun{suite: newChoice("", client.Suites...), read: driver.Load}
	cmd := &cobra.Command{
		Use:   "run [DIR | FILE]... -- ADAPTER [ARGUMENT]...",
		Short: "Run test vectors on a log, and print the guarantees that it keeps",
		Long: `Run the cases in the given directories or files on the log behind the program ADAPTER.
The default is the directory "` + defaultVectors + `" if it exists, and otherwise the built-in
suites. Each case is repeated with a crash, a power loss and an
I/O error at each storage call, the most different calls first. Each new failure is
printed when it is found. The result is a table of guarantees, and the shortest case
for each cause of failure. An interrupt prints the result so far. In the manual,
docs/vectors.md is the guide, and docs/vector-adapter.md defines the adapter's protocol.
'purgelab help WORDS' explains each guarantee, and each reason for an undecided run.

Exit codes: 0 no new failure, 1 a guarantee is violated, 2 undecided, 3 bad usage, a
malformed file or a malformed reply.`,
		Example: `  purgelab vectors run --smoke -- ./my-adapter
  purgelab vectors run --waive durable-removal --known known.txt --junit report.xml -- ./my-adapter
  purgelab vectors run --quick --replica --defect marker-no-dirsync`,
		RunE: f.run,
	}
	flags := cmd.Flags()
	flags.Var(f.suite, "suite", "run only this suite: "+f.suite.list()+" (default those that the adapter supports)")
	completeChoices(cmd, "suite", f.suite)
	flags.BoolVar(&f.smoke, "smoke", false, "like --quick, but stop once each kind of call has had its faults")
	flags.BoolVar(&f.quick, "quick", false, "run only the short cases")
	flags.StringSliceVar(&f.cases, "case", nil, "run only the cases with these `names`, such as purge-017, purge-segments-1 or purge-full-5")
	flags.StringSliceVar(&f.waive, "waive", nil, "accept violations of these `guarantees`: "+strings.Join(waivableNames(), ", "))
	flags.StringVar(&f.known, "known", "", "accept the failures that this `file` lists")
	flags.StringVar(&f.writeKnown, "write-known", "", "list this run's failures in a `file`, for --known")
	flags.BoolVar(&f.force, "force", false, "let --write-known replace a list that you have edited")
	flags.StringVar(&f.out, "out", "", "save each failure's requests and report below this `directory`, and its disk beside it")
	flags.BoolVar(&f.posix, "posix", false, "also try the power losses that POSIX allows and ext4 does not")
	flags.BoolVar(&f.fullDisk, "full-disk", false, "also restart, append and remove on a full disk")
	flags.IntVar(&f.segmentMiB, "segment-limit", fill.DefaultSegmentLimit>>20, "fill segments of up to this many `MiB`, or of 1,024 times as many messages")
	flags.BoolVar(&f.failFast, "fail-fast", false, "stop at the first failure that is neither waived nor known")
	flags.BoolVar(&f.showStderr, "show-stderr", false, "pass on the adapter's standard error, and quote it in reports")
	flags.DurationVar(&f.timeout, "timeout", time.Minute, "the time that the adapter has for each reply")
	flags.IntVar(&f.jobs, "jobs", 1, "the number of adapter processes, which must not share files")
	flags.BoolVar(&f.replica, "replica", false, "test purgelab's own replica instead of an adapter")
	f.defect = addDefect(cmd)
	f.junit.add(cmd)
	return cmd
}

func waivableNames() []string {
	names := make([]string, len(play.Waivable))
	for i, g := range play.Waivable {
		names[i] = string(g)
	}
	return names
}

func (f *vectorsRun) run(cmd *cobra.Command, args []string) error {
	paths, command := args, []string(nil)
	if dash := cmd.ArgsLenAtDash(); dash >= 0 {
		paths, command = args[:dash], args[dash:]
	}
	options, err := f.options()
	if err != nil {
		return err
	}
	// Like probe, this command survives a second interrupt, because it must stop its adapters and unmount its disks.
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	cmd.SetContext(ctx)
	exits := f.exitLogs(cmd)
	defer saveReplies(cmd, exits)
	adapters, err := f.adapters(command, cmd.ErrOrStderr(), exits)
	if err != nil {
		return err
	}
	defer closeAdapters(adapters)
	files, err := f.files(paths)
	if err != nil {
		return err
	}
	declared, err := client.Hello(cmd.Context(), adapters[0])
	if err != nil {
		return helloError(cmd, err)
	}
	if f.posix && !slices.Contains(declared.Features, adapter.Directory) {
		return usageError("--posix needs an adapter with the feature %s; any other decides itself what a power loss keeps", adapter.Directory)
	}
	if f.posix && slices.Contains(declared.Features, adapter.KillsOnly) {
		return usageError("--posix adds power losses, but the adapter declares %s", adapter.KillsOnly)
	}
	if f.fullDisk && !slices.Contains(declared.Features, adapter.Directory) && !slices.Contains(declared.Features, adapter.FullDisk) {
		return usageError("--full-disk needs an adapter with the feature %s or %s", adapter.Directory, adapter.FullDisk)
	}
	suites, err := f.load(files, declared)
	if err != nil {
		return err
	}
	if err := f.prepareOut(declared); err != nil {
		return err
	}

	var outcomes []play.Outcome
	for _, cases := range suites {
		progress := newVectorsProgress(cmd.ErrOrStderr(), cases[0].Suite)
		options.Progress = progress.update
		report, err := driver.Run(cmd.Context(), adapters, declared, cases, options, progress.found)
		progress.done()
		if err != nil {
			return adapterError(cmd, err)
		}
		saveErr := f.save(report) // the report is worth printing even so
		if err := cmp.Or(printVectorsReport(cmd, report, len(outcomes) == 0), saveErr); err != nil {
			return err
		}
		outcomes = append(outcomes, report.Outcome)
		for _, c := range vectorsJUnit(report) {
			f.junit.record(c)
		}
		if report.FailedFast || report.Interrupted {
			break
		}
	}
	if err := f.listFailures(cmd, outcomes); err != nil {
		return err
	}
	code := exitPass
	for _, r := range outcomes {
		code = worse(code, vectorsVerdicts[r.Verdict].ExitCode())
	}
	return exitWith(code)
}

// knownKind says which file --write-known may replace.
func (f *vectorsRun) knownKind() output.Kind {
	return output.Forceable(known.Kind, f.force)
}

// listFailures writes the list of known failures. A run that has ended early only adds to the lines that the file has.
func (f *vectorsRun) listFailures(cmd *cobra.Command, outcomes []play.Outcome) error {
	if f.writeKnown == "" {
		return nil
	}
	var list known.List
	if slices.ContainsFunc(outcomes, func(r play.Outcome) bool { return r.EndedEarly }) {
		if !slices.ContainsFunc(outcomes, func(r play.Outcome) bool { return len(r.Failures) > 0 }) {
			fmt.Fprintf(cmd.ErrOrStderr(), "purgelab: --write-known: %s is not written, because the run has ended before any failure\n", f.writeKnown)
			return nil
		}
		list, _ = known.Read(f.writeKnown) // output.Write decides whether a file that is no list may be replaced
		fmt.Fprintf(cmd.ErrOrStderr(), "purgelab: --write-known: the run has ended early, so %s gains the failures so far, and may lack others\n", f.writeKnown)
	}
	for _, r := range outcomes {
		r.AddFailuresTo(&list)
	}
	if err := output.Write(f.writeKnown, f.knownKind(), list.Write); err != nil {
		return usageError("--write-known: %w", err)
	}
	return nil
}

func (f *vectorsRun) prepareOut(declared client.Declaration) error {
	if f.out == "" {
		return nil
	}
	if !slices.Contains(declared.Features, adapter.Directory) {
		return usageError("--out needs an adapter with the feature %s; the driver cannot see the disk of any other", adapter.Directory)
	}
	return makeDir("out", f.out)
}

// save writes each new kind of failure to a new directory below --out, and its disks to one below the private directory.
// It replaces nothing.
func (f *vectorsRun) save(report *explain.Report) error {
	private := output.PrivateBeside(f.out)
	for i := range report.Kinds {
		k := &report.Kinds[i]
		if f.out == "" || k.Known {
			continue
		}
		dir, _, err := reserveDir(f.out, k.Shortest.Case+"-"+string(k.Shortest.Guarantee))
		if err != nil {
			return err
		}
		disks, err := private.Create()
		if err == nil {
			disks, _, err = reserveDir(disks, filepath.Base(dir))
		}
		if err == nil {
			err = k.Save(dir, disks)
		}
		if err != nil {
			return usageError("--out: %w", err)
		}
	}
	return nil
}

func (f *vectorsRun) options() (o play.Options, err error) {
	o.POSIX, o.FailFast, o.TrustsPowerLoss = f.posix, f.failFast, f.replica
	o.Smoke, o.FullDisk = f.smoke, f.fullDisk
	if f.failFast && f.writeKnown != "" {
		return o, usageError("--write-known needs every failure, so it cannot be combined with --fail-fast")
	}
	if f.segmentMiB < 1 || f.segmentMiB > maxSegmentMiB {
		return o, usageError("--segment-limit %d: must be from 1 to %d", f.segmentMiB, maxSegmentMiB)
	}
	o.SegmentLimit = f.segmentMiB << 20
	for _, name := range f.waive {
		if !slices.Contains(play.Waivable, vectors.Guarantee(name)) {
			similar := spelling.Hint(name, waivableNames())
			return o, usageError("--waive %q%s: only these guarantees can be waived: %s", name, similar, strings.Join(waivableNames(), ", "))
		}
		o.Waive = append(o.Waive, vectors.Guarantee(name))
	}
	if err := prepareOutput("write-known", f.writeKnown, f.knownKind()); err != nil {
		return o, err
	}
	if f.known != "" {
		o.Known, err = known.Read(f.known)
		if err != nil {
			return o, usageError("--known: %w", err)
		}
	}
	return o, nil
}

func (f *vectorsRun) adapters(command []string, stderr io.Writer, exits *client.ExitLogs) ([]client.Adapter, error) {
	defects, err := defect.Parse(f.defect.value)
	switch {
	case err != nil:
		return nil, usageError("--defect: %w", err)
	case f.replica == (len(command) > 0):
		return nil, usageError("vectors run: give either the adapter's command after --, or --replica")
	case f.defect.value != "" && !f.replica:
		return nil, usageError("--defect needs --replica")
	case f.jobs < 1 || f.jobs > 256:
		return nil, usageError("--jobs %d: must be from 1 to 256", f.jobs)
	case f.timeout == 0:
		return nil, usageError("--timeout: must be above 0")
	}
	if !f.showStderr {
		stderr = nil
	}
	adapters := make([]client.Adapter, f.jobs)
	for i := range adapters {
		if f.replica {
			adapters[i] = client.Func(replay.NewVectorAdapter(replica.Variants{}, defects))
		} else {
			adapters[i] = &client.Process{Command: command, Timeout: f.timeout, Stderr: stderr, ExitLogs: exits, MemoryLimit: client.MemoryLimit(f.segmentMiB << 20)}
		}
	}
	return adapters, nil
}

// exitLogs returns nil if the reports may quote the adapter's standard error: the user asks for it, or they go only to a terminal.
func (f *vectorsRun) exitLogs(cmd *cobra.Command) *client.ExitLogs {
	shared := cmp.Or(f.out, f.junit.path)
	if f.showStderr || shared == "" && isTerminal(cmd.OutOrStdout()) && isTerminal(cmd.ErrOrStderr()) {
		return nil
	}
	return &client.ExitLogs{Dir: output.PrivateBeside(shared)}
}

// saveReplies says where the user finds the words that the reports have left out.
func saveReplies(cmd *cobra.Command, exits *client.ExitLogs) {
	if exits == nil {
		return
	}
	if name, err := exits.SaveReplies(); err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "purgelab: the adapter's complete replies could not be kept: %v\n", err)
	} else if name != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "purgelab: %s has the words in place of %s\n", name, secrets.Private)
	}
}

func closeAdapters(adapters []client.Adapter) {
	for _, a := range adapters {
		if p, ok := a.(*client.Process); ok {
			p.Close()
		}
	}
}

// adapterError gives an exit code to an error that has ended the runs.
func adapterError(cmd *cobra.Command, err error) error {
	if interrupted(cmd.Context(), err) {
		return undecidedBecause(client.Interrupted, "interrupted")
	}
	if _, late := errors.AsType[*client.TimeoutError](err); late {
		return undecidedBecause(client.TimedOut, "%v; does the adapter flush its output? --timeout sets the limit", err)
	}
	if client.LeavesUndecided(err) {
		return undecidedError("%w", err)
	}
	return usageError("%w", err)
}

func printVectorsReport(cmd *cobra.Command, r *explain.Report, first bool) error {
	if jsonWanted(cmd) {
		return writeJSON(cmd.OutOrStdout(), r)
	}
	text := r.String()
	if !first {
		text = "\n" + text
	}
	_, err := fmt.Fprint(cmd.OutOrStdout(), text)
	return err
}
