package tlc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"purgelab/internal/excerpt"
	"purgelab/internal/output"
	"purgelab/model/undecided"
)

// Options say which module and configuration TLC checks, and how it is run.
type Options struct {
	Dir     string   // directory of the module, or of the specification that holds it
	Module  string   // file name, such as MCOrderedLocal.tla; see Locate
	Config  string   // file name; see Locate
	Library []string // further directories that hold modules; see SearchPath

	Workers  int           // 0 means one; a liveness check always uses one
	Timeout  time.Duration // 0 means that only the context limits the run
	Heap     string        // Java heap, "4g" by default
	Short    bool          // the run takes seconds, so tune the JVM for startup
	Deadlock bool          // allow states without a successor
	Coverage bool          // count how often each action is taken
	Simulate int           // if positive, check this many random behaviours instead of all states
	Depth    int           // the length of a simulated behaviour; 0 means TLC's default
	Seed     int64         // the random seed of a simulation
	Most     int64         // if positive, stop as undecided beyond this many distinct states

	// LivenessLast checks liveness only on the complete state graph. By default TLC also checks the
	// part that it has explored whenever a timer fires, so its counterexample depends on the machine's speed.
	LivenessLast bool

	// Explain names formulas of the module. If a counterexample violates one, Result.Failure says why.
	Explain Config
	// NameSteps gives each step of a counterexample the name and the arguments of its innermost action,
	// unless that action records itself in a variable "last", as Table describes. It also adds the step that
	// closes a loop.
	NameSteps bool
	// Shorten removes needless steps from the counterexample of a simulation or of a liveness property. It needs Explain
	// and NameSteps, and has no effect on a specification that records its actions in a variable "last".
	Shorten bool

	// Validation, if set, replaces the check of the model. Result.Traces then has its results, and the verdict says
	// only whether there is one for each trace.
	Validation *Validation

	// Line, if set, gets the lines that the specification prints (PrintT), instead of
	// Result.Output.
	Line func(string)

	// Progress, if set, is called whenever TLC reports progress: after three seconds and
	// then once a minute, an interval that the supported builds do not let us change.
	Progress func(Progress)

	// Keep, if set, is a directory that receives TLC's output as <Name>.txt.
	Keep string
	Name string // the name of that file; the default is the configuration's name
}

// TLC's exit codes for an invalid module or configuration.
const (
	CodeParse  = 150
	CodeConfig = 151
)

// These are the exit codes that TLC may return for each kind of violation message.
var codeOf = map[int][]int{
	msgAssumptionFalse:  {10},
	msgDeadlock:         {11},
	msgInvariantInitial: {12},
	msgInvariant:        {12},
	msgPropertyInitial:  {12, 13},
	msgActionProperty:   {13},
	msgTemporal:         {13},
	// TLC exits with 14 if an Assert fails in an action, and with the other codes if it fails in an
	// assumption, an initial state, an invariant or an action property.
	msgAssertion: {14, 10, 75, 76, 77},
}

// Run runs TLC to completion. It returns an error if TLC cannot be started or its output cannot be
// parsed. A run that ends without a verdict returns an Undecided result with the reason.
func Run(ctx context.Context, tool Tool, o Options) (*Result, error) {
	res, err := run(ctx, tool, o)
	if errors.Is(err, errLiveness) {
		o.Workers = 1
		res, err = run(ctx, tool, o)
	}
	return res, err
}

// errLiveness aborts a TLC run with several workers as soon as TLC announces a liveness check. With
// several workers, the supported builds of TLC can miss a liveness violation (tlaplus issue 971). The
// case cannot be detected before the run, because a configuration does not show whether a PROPERTY is
// a liveness property.
var errLiveness = errors.New("a liveness check needs one worker")

func run(ctx context.Context, tool Tool, o Options) (*Result, error) {
	o, err := o.resolved()
	if err != nil {
		return nil, fmt.Errorf("tlc: %w", err)
	}
	config, err := ReadConfig(filepath.Join(o.Dir, o.Config))
	if err != nil {
		return nil, fmt.Errorf("tlc: %w", err)
	}
	// Each run gets its own metadir, because two runs that start in the same second and directory
	// would share TLC's default.
	meta, err := os.MkdirTemp("", "purgelab-tlc-")
	if err != nil {
		return nil, fmt.Errorf("tlc: %w", err)
	}
	defer os.RemoveAll(meta)
	if o.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.Timeout)
		defer cancel()
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	var stderr errorOutput
	if o.Simulate > 0 {
		stderr.stop = stop
	}
	keep, err := o.keepFile()
	if err != nil {
		return nil, fmt.Errorf("tlc: %w", err)
	}
	defer keep.Close()

	start := time.Now()
	running, err := tool.start(ctx, o, meta, &stderr)
	if err != nil && ctx.Err() != nil {
		return &Result{Reason: fmt.Sprintf("no verdict after 0 s: %v (TLC had not started)", context.Cause(ctx)), ReasonName: StopReason(ctx)}, nil
	} else if err != nil {
		return nil, fmt.Errorf("tlc: start %s: %w", tool.Java, err)
	}
	res := &Result{Workers: max(o.Workers, 1)}
	rd := &reader{result: res, printed: o.Line, progress: o.Progress, most: o.Most, stop: stop, several: o.Workers > 1, validation: o.Validation}
	readErr := readMessages(io.TeeReader(running, keep), rd.message, rd.line)
	code, waitErr := running.wait(len(res.Errors) == 0)
	res.Seconds = time.Since(start).Seconds()
	if errors.Is(context.Cause(ctx), errLiveness) {
		return nil, errLiveness
	}
	if waitErr != nil && ctx.Err() == nil {
		return nil, fmt.Errorf("tlc: %w", waitErr)
	}
	if readErr != nil && ctx.Err() == nil {
		return nil, fmt.Errorf("tlc: read output: %w", readErr)
	}
	res.Code = code
	if cause := context.Cause(ctx); errors.Is(cause, errThreadDied) {
		res.Errors = append(res.Errors, cause.Error())
	} else if cause != nil && o.Validation != nil {
		if errors.Is(cause, context.DeadlineExceeded) {
			cause = errors.New("the time limit is reached")
		}
		res.ReasonName = StopReason(ctx)
		res.Reason = fmt.Sprintf("no verdict after %.0f s: %v", res.Seconds, cause)
		return res, nil
	} else if cause != nil {
		res.ReasonName = StopReason(ctx)
		res.Reason = fmt.Sprintf("no verdict after %.0f s: %v (%d distinct states so far)", res.Seconds, context.Cause(ctx), res.Distinct)
		return res, nil
	}
	rd.decide(config, o.Simulate > 0, strings.TrimSpace(stderr.text.String()))
	return res, nil
}

// StopReason names the reason for a run whose context has ended.
func StopReason(ctx context.Context) undecided.Name {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return undecided.TLCTimedOut
	}
	return undecided.Interrupted
}

var (
	errThreadDied = errors.New("TLC's simulation stopped with an error of Java")
	reUncaught    = regexp.MustCompile(`Exception in thread "[^"]*" (.*)\n`)
)

// errorOutput collects Java's standard error. If stop is set, it ends the run when a thread dies. A
// simulation would wait for ever for that thread, for example after an infinite recursion.
type errorOutput struct {
	text bytes.Buffer
	stop context.CancelCauseFunc
}

func (e *errorOutput) Write(p []byte) (int, error) {
	e.text.Write(p)
	if e.stop != nil {
		if match := reUncaught.FindSubmatch(e.text.Bytes()); match != nil {
			e.stop(fmt.Errorf("%w: %s", errThreadDied, match[1]))
		}
	}
	return len(p), nil
}

// arguments returns TLC's own arguments. TLC keeps its states in the directory meta.
func (o Options) arguments(meta string) []string {
	args := append(o.Validation.arguments(), "-tool", "-workers", strconv.Itoa(max(o.Workers, 1)), "-metadir", meta, "-fp", "0")
	if o.Short {
		args = append(args, "-fpbits", "0") // one fingerprint set instead of two
	}
	if o.Deadlock {
		args = append(args, "-deadlock")
	}
	if o.LivenessLast {
		args = append(args, "-lncheck", "final")
	}
	if o.Coverage {
		args = append(args, "-coverage", "1")
	}
	if o.Simulate > 0 {
		args = append(args, "-simulate", "num="+strconv.Itoa(o.Simulate), "-seed", strconv.FormatInt(o.Seed, 10))
		if o.Depth > 0 {
			args = append(args, "-depth", strconv.Itoa(o.Depth))
		}
	}
	return append(args, "-config", o.Config, o.Module)
}

type nopWriteCloser struct{ io.Writer }

func (nopWriteCloser) Close() error { return nil }

var keptKind = output.Beginning("the output of TLC", `(?s).*?`+messageFrame+`STARTMSG`)

func (o Options) keepFile() (io.WriteCloser, error) {
	if o.Keep == "" {
		return nopWriteCloser{io.Discard}, nil
	}
	name := o.Name
	if name == "" {
		name = strings.TrimSuffix(filepath.Base(o.Config), ".cfg")
	}
	return output.Create(filepath.Join(o.Keep, name+".txt"), keptKind)
}

// decide derives the verdict from TLC's messages and exit code. A pass normally requires TLC's
// message that it found no error. A simulation passes without it, because TLC prints that message
// only after an exhaustive check.
func (r *reader) decide(c Config, simulated bool, stderr string) {
	res := r.result
	failed := func(why string) { res.Verdict, res.Reason, res.ReasonName = Undecided, why, undecided.TLCError }
	switch {
	case r.violation.Number != 0 && len(res.Errors) == 0:
		known := false
		for _, code := range codeOf[r.violation.Number] {
			known = known || code == res.Code
		}
		if !known {
			failed(fmt.Sprintf("TLC reported %q but exited with code %d", firstLine(r.violation.Text), res.Code))
			return
		}
		res.Verdict, res.Property, res.Reason = Fail, c.violated(r.violation), firstLine(r.violation.Text)
		if f := res.Failure; f != nil && strings.HasPrefix(res.Property, oneOf) && slices.Contains(c.Properties, f.Formula) {
			res.Property = f.Formula
		}
		if r.violation.Number == msgAssertion {
			_, argument, _ := strings.Cut(r.violation.Text, "\n")
			res.Reason = "Assertion failed: " + excerpt.Line(argument, 500)
		}
		if r.badState != nil {
			// The verdict stands; only the table is incomplete.
			res.Reason += " (counterexample not readable: " + r.badState.Error() + ")"
		}
	case len(res.Errors) > 0:
		failed(strings.Join(strings.Fields(res.Errors[0]), " "))
		if res.Code == CodeParse && len(res.Output) > 0 {
			// SANY explains a parse error outside of the frames.
			res.Reason += " " + excerpt.Line(strings.Join(res.Output, " "), 500)
		}
	case res.Code == 0 && r.finished && (r.success || simulated):
		res.Verdict = Pass
	case stderr != "":
		failed(fmt.Sprintf("TLC stopped with exit code %d: %s", res.Code, firstLine(stderr)))
	default:
		failed(fmt.Sprintf("TLC stopped with exit code %d without a verdict", res.Code))
	}
}
