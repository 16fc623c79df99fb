package traces

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"purgelab/impl/observe"
	"purgelab/internal/output"
	"purgelab/model/undecided"
	"purgelab/traces/tlc"
)

// ModuleDir is the directory of the trace modules within the specification.
const ModuleDir = tlc.TraceDir

// Options configure Validate.
type Options struct {
	Spec    string        // the directory of the specification
	Modules fs.FS         // the trace modules; nil means those of the specification
	Jobs    int           // concurrent TLC processes; 0 means one
	Timeout time.Duration // for each TLC process; 0 means none
	Keep    string        // if set, a directory that keeps the generated modules and TLC's output
	Batch   int           // the most steps for one TLC process; 0 means 100,000
	Part    int           // the most steps of one piece for one TLC process; 0 means up to 262,144
	// Progress, if set, receives the number of finished steps and the total. Calls do not overlap.
	Progress func(done, all int)

	cut func(j *job) int // lets tests choose where the next part ends, in place of Part
}

// defaultBatch is the default number of steps for one TLC process, which validates that many in about
// half a minute and 1 GiB. At this size TLC's startup, which costs as much as a few thousand steps,
// is negligible.
const defaultBatch = 100000

// A replica's or a group's steps are validated in parts, for progress and to bound TLC's memory. Each run resumes from
// the state that the last has printed, so the report is the same as from a single run. That state grows with the
// trace, so the parts grow too, from firstPart to largestPart steps.
const (
	firstPart   = 1 << 15
	largestPart = 1 << 18
)

// Limit is the default timeout that the commands give one TLC process.
const Limit = 10 * time.Minute

// Report is the result of validating one trace.
type Report struct {
	Trace   string      `json:"trace"`
	Verdict tlc.Verdict `json:"verdict"`
	// Reason says why the trace is undecided, and ReasonName which kind of reason that is.
	Reason     string         `json:"reason,omitempty"`
	ReasonName undecided.Name `json:"reason_name,omitempty"`
	Events     int            `json:"events"` // in the file
	Steps      int            `json:"steps"`  // in all pieces
	Judged     int            `json:"judged"` // the steps that were accepted or rejected
	Pieces     int            `json:"pieces"`
	Replies    Replies        `json:"replies"`
	// Unchecked names what the trace's version does not record, apart from the replies.
	Unchecked []string `json:"unchecked,omitempty"`
	// Unrecorded is as in Header.
	Unrecorded []int       `json:"unrecorded,omitempty"`
	Rejections []Rejection `json:"rejections,omitempty"` // sorted by line
}

// Rejection describes the first step of a replica, or of a replica group, that the specification
// does not allow.
type Rejection struct {
	Piece   Piece         `json:"piece"`
	Spec    string        `json:"spec"`             // the specification's module
	Line    int           `json:"line"`             // the line number of the rejected event
	Event   observe.Event `json:"event"`            // the rejected event
	Unseen  bool          `json:"unseen,omitempty"` // Event was inferred, and Line is that of the crash or boot that implies it
	Matched int           `json:"matched"`          // the number of steps accepted before it
	Last    Line          `json:"last,omitzero"`    // the last accepted step
	Nearest string        `json:"nearest"`          // the specification's action that the event names, with its parameters
	State   tlc.Value     `json:"state"`            // the specification's state before the event
	Enabled []string      `json:"enabled"`          // the actions that it allows in that state
	Reason  string        `json:"reason"`           // one line: which condition fails, with both values
	Replay  string        `json:"replay,omitempty"`
}

// Validate validates traces and returns a report for each. An error means that validation could not
// run at all. A problem with one trace, such as a timeout, makes only that trace undecided.
func Validate(ctx context.Context, tool tlc.Tool, o Options, list []*Trace) ([]Report, error) {
	if o.Modules == nil {
		dir := filepath.Join(o.Spec, ModuleDir)
		if _, err := os.Stat(dir); err != nil {
			return nil, fmt.Errorf("traces: the specification has no trace modules, so export it again: %w", err)
		}
		o.Modules = os.DirFS(dir)
	}
	var jobs []*job
	out := make([]Report, len(list))
	for i, t := range list {
		out[i] = Report{Trace: t.Name, Events: len(t.Lines)}
		d := findDesign(t.Header.Design)
		if why := d.unsupported(t); why != "" {
			out[i].setReason(undecided.TraceNotModelled.Because("not validated: %s", why))
			continue
		}
		replies, omission := countReplies(t)
		out[i].Replies = replies
		out[i].setReason(omission)
		out[i].Unchecked, out[i].Unrecorded = t.Header.unchecked(), t.Header.Unrecorded
		for _, j := range d.jobs(t) {
			j.trace = i
			jobs = append(jobs, j)
			out[i].Pieces++
			out[i].Steps += len(j.steps)
		}
	}
	tool, release := tool.Shared()
	defer release()
	v := &validator{tool: tool, o: o}
	if err := v.run(ctx, jobs); err != nil {
		return nil, err
	}
	for _, j := range jobs {
		r := &out[j.trace]
		r.Judged += j.judged()
		switch {
		case j.reject != nil:
			j.reject.Replay = list[j.trace].Header.Replay
			r.Rejections = append(r.Rejections, *j.reject)
		case !j.done && r.Reason == "":
			r.setReason(j.reason.Name().Because("%s: %s", j.piece, j.reason))
			if j.from > 0 {
				r.Reason += fmt.Sprintf(" (%d of its %d steps were accepted)", j.from, len(j.steps))
			}
		}
	}
	for i := range out {
		out[i].conclude(list[i].Header.Silent)
	}
	return out, nil
}

// unchecked names what validation must take on trust in a trace of h's version.
func (h Header) unchecked() []string {
	if h.Version >= RequestVersion {
		return nil
	}
	list := []string{"why a request had no effect", "replies to polls and registrations", "fsyncs of the journal"}
	if findDesign(h.Design).resets {
		return append(list, "whether a purge was requested")
	}
	return append(list, "skips on a full disk")
}

// conclude sets a trace's verdict from the results for its replicas and replica groups.
//
// The argument lists the kinds of silent disk corruption that the run injected. A correct replica can
// mistake such corruption for a torn write, and so restart with less data than the specification
// expects. If there was corruption and TLC rejected only restarts, the verdict is therefore undecided
// instead of fail.
func (r *Report) conclude(silent []string) {
	// For the same line, the local level gives the more precise reason.
	slices.SortStableFunc(r.Rejections, func(a, b Rejection) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), -cmp.Compare(a.Piece.Level, b.Piece.Level))
	})
	blamed := slices.ContainsFunc(r.Rejections, func(x Rejection) bool { return x.Event.Action != Boot })
	switch {
	case len(r.Rejections) > 0 && len(silent) > 0 && !blamed:
		r.Verdict = tlc.Undecided
		r.setReason(undecided.SilentCorruption.Because("the specification does not model silent disk corruption (%s), which may be why it rejects the boot on line %d: %s",
			strings.Join(silent, ", "), r.Rejections[0].Line, r.Rejections[0].Reason))
		r.Rejections = nil
	case len(r.Rejections) > 0:
		r.Verdict = tlc.Fail
		r.setReason(nil)
	case r.Reason != "":
		r.Verdict = tlc.Undecided
	case r.Pieces == 0:
		r.Verdict = tlc.Undecided
		r.setReason(undecided.NothingToValidate.Because("nothing to validate: no replica applied an op (Materialize, PurgeComplete)"))
	default:
		r.Verdict = tlc.Pass
	}
}

func (r *Report) setReason(reason *undecided.Reason) {
	r.Reason, r.ReasonName = reason.String(), reason.Name()
}

type validator struct {
	tool tlc.Tool
	o    Options
	mu   sync.Mutex
	runs int
}

// run has TLC validate all jobs, in Options.Jobs concurrent processes.
func (v *validator) run(ctx context.Context, jobs []*job) error {
	q := newQueue(jobs, cmp.Or(v.o.Batch, defaultBatch), v.cut)
	errs := make([]error, max(1, v.o.Jobs))
	done, all := 0, 0
	for _, j := range jobs {
		all += len(j.steps)
	}
	var wg sync.WaitGroup
	for w := range errs {
		wg.Go(func() {
			for batch := q.take(); batch != nil; batch = q.take() {
				if errs[w] == nil {
					errs[w] = v.batch(ctx, batch)
				}
				v.mu.Lock()
				done += q.finish(batch)
				if v.o.Progress != nil {
					v.o.Progress(done, all)
				}
				v.mu.Unlock()
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// cut returns the end index (exclusive) of the next slice of j.steps for TLC to validate. The slice
// starts at j.from. j holds the trace of one replica or group, and a long one is validated over
// several TLC runs.
func (v *validator) cut(j *job) int {
	if v.o.cut != nil {
		return v.o.cut(j)
	}
	return min(j.from+cmp.Or(v.o.Part, min(max(3*j.from, firstPart), largestPart)), len(j.steps))
}

// batch validates the next steps of each job in a single TLC process. If TLC reaches no verdict, for
// example because one job makes it fail or the batch is too large, it retries each half separately.
func (v *validator) batch(ctx context.Context, batch []*job) error {
	res, err := v.tlc(ctx, batch, "Consumed")
	if err != nil {
		return err
	}
	if res.Verdict != tlc.Pass {
		if len(batch) == 1 || ctx.Err() != nil || res.Code == tlc.CodeParse || res.Code == tlc.CodeConfig {
			for _, j := range batch {
				j.reason = cmp.Or(res.ReasonName, undecided.TLCError).Because("%s", cmp.Or(res.Reason, "the trace module reports "+res.Property))
			}
			return nil
		}
		half := len(batch) / 2
		return errors.Join(v.batch(ctx, batch[:half]), v.batch(ctx, batch[half:]))
	}
	printed, err := printedValues(res.Output)
	if err != nil {
		return err
	}
	for _, p := range printed {
		word, j, cursor := readPrinted(batch, p)
		switch word {
		case "DONE":
			if err := j.ended(p.Items[2]); err != nil {
				return fmt.Errorf("traces: parse the state at the end of a part: %w", err)
			}
		case "STEP":
			j.reached = max(j.reached, j.from+cursor)
		}
	}
	var rejected []*job
	for _, j := range batch {
		if !j.accepted {
			j.reject = &Rejection{Piece: j.piece, Spec: j.module.spec, Reason: "the specification rejects the trace, but TLC could not locate the event"}
			j.stopsAt(max(j.reached, j.from+1))
			rejected = append(rejected, j)
		}
	}
	if len(rejected) == 0 {
		return nil
	}
	return v.explain(ctx, rejected)
}

// judged returns how many steps of a finished job were accepted or rejected.
func (j *job) judged() int {
	switch {
	case j.done:
		return len(j.steps)
	case j.reject != nil:
		return j.reject.Matched + 1
	}
	return j.from
}

// readPrinted parses a progress tuple that TLC printed while it validated a batch of traces. It
// returns the tuple's tag, the trace j that it refers to, and a position in j counted from the start
// of this TLC run.
//
// <<"DONE", j, state>> means that TLC accepted all steps of this run. <<"STEP", j, cursor>> gives a
// position that TLC reached. <<"AT", j, cursor, state, enabled>> adds the specification's state and
// enabled actions there.
func readPrinted(batch []*job, v tlc.Value) (word string, j *job, cursor int) {
	if v.Shape != tlc.Tuple || len(v.Items) < 3 {
		return "", nil, 0
	}
	var piece int
	fmt.Sscan(v.Items[1].Text, &piece)
	if piece < 1 || piece > len(batch) {
		return "", nil, 0
	}
	fmt.Sscan(v.Items[2].Text, &cursor)
	return strings.Trim(v.Items[0].Text, `"`), batch[piece-1], cursor
}

// stopsAt records in j.reject which event of j's trace the specification does not allow. The argument
// is that event's position in j.steps, counted from 1.
func (j *job) stopsAt(cursor int) {
	cursor = min(cursor, len(j.steps))
	s := j.steps[cursor-1]
	j.reject.Line, j.reject.Event, j.reject.Unseen, j.reject.Matched = s.Number, s.Event, s.inferred, cursor-1
	j.reject.Nearest = s.actionText(j.module)
	if cursor > 1 {
		j.reject.Last = j.steps[cursor-2].Line
	}
}

// explain finds out why the specification rejects each of the given traces. It runs TLC on them again
// to get the last state that matches; the next event is the one at fault. If this run fails, the
// traces stay rejected without an explanation.
func (v *validator) explain(ctx context.Context, rejected []*job) error {
	res, err := v.tlc(ctx, rejected, "Told")
	if err != nil {
		return err
	}
	if res.Verdict != tlc.Pass {
		for _, j := range rejected {
			j.reject.Reason += ": " + res.Reason
		}
		return nil
	}
	printed, err := printedValues(res.Output)
	if err != nil {
		return err
	}
	furthest := map[*job]int{}
	for _, p := range printed {
		word, j, cursor := readPrinted(rejected, p)
		if word != "AT" || len(p.Items) != 5 || cursor < furthest[j] || cursor > j.to-j.from {
			continue
		}
		furthest[j] = cursor
		j.stopsAt(j.from + cursor)
		j.reject.State, j.reject.Enabled = p.Items[3].Sorted(), enabledIn(p)
		s := j.steps[j.from+cursor-1]
		s.elects, s.absent = j.elects(), j.absent
		j.reject.Reason = j.module.explain(s, j.reject.State)
	}
	return nil
}

// enabledIn returns, sorted, the actions that the specification allows in the state where TLC
// rejected a trace. It reads them from the <<"AT", …>> tuple that TLC printed for that state.
func enabledIn(at tlc.Value) []string {
	var out []string
	for _, a := range at.Items[4].Items {
		out = append(out, strings.Trim(a.Text, `"`))
	}
	slices.Sort(out)
	return out
}

// printedValues parses the values that the module printed. TLC may wrap each over several lines.
func printedValues(lines []string) ([]tlc.Value, error) {
	out, err := tlc.ParseValues(strings.Join(lines, "\n"))
	if err != nil {
		return nil, fmt.Errorf("traces: parse the output of TLC: %w", err)
	}
	return out, nil
}

// tlc writes the TLA+ modules that validate a batch of jobs to a new directory, and runs TLC there.
func (v *validator) tlc(ctx context.Context, batch []*job, invariant string) (*tlc.Result, error) {
	module := batch[0].module
	v.mu.Lock()
	v.runs++
	name := fmt.Sprintf("%s-%d", module.root, v.runs)
	v.mu.Unlock()

	dir, err := v.directory(name)
	if err != nil {
		return nil, err
	}
	kind := output.Unedited
	if v.o.Keep == "" {
		kind = output.Claimed
		defer output.RemoveClaimed(dir)
	}
	if err := writeModules(dir, kind, v.o.Modules, module, invariant, batch); err != nil {
		return nil, fmt.Errorf("traces: %w", err)
	}
	spec, err := filepath.Abs(v.o.Spec)
	if err != nil {
		return nil, fmt.Errorf("traces: %w", err)
	}
	return tlc.Run(ctx, v.tool, tlc.Options{
		Dir: dir, Module: module.root + ".tla", Config: module.root + ".cfg", Library: []string{spec},
		Timeout: v.o.Timeout, Keep: v.o.Keep, Name: name, Short: true,
	})
}

func (v *validator) directory(name string) (string, error) {
	if v.o.Keep == "" {
		return os.MkdirTemp("", "purgelab-trace-")
	}
	dir := filepath.Join(v.o.Keep, name)
	if entries, _ := os.ReadDir(dir); len(entries) > 0 {
		if _, err := os.Stat(filepath.Join(dir, dataModule+".tla")); err != nil {
			return "", output.Refuse("%s holds files that no validation wrote", dir)
		}
	}
	return dir, nil
}

// writeModules writes the trace modules, the configuration with the given invariant, and TraceData.
// It writes all modules, because those in Options.Modules may extend each other under any name.
func writeModules(dir string, kind output.Kind, modules fs.FS, module *traceModule, invariant string, batch []*job) error {
	files, err := fs.Glob(modules, "*.tla")
	if err != nil {
		return err
	}
	if !slices.Contains(files, module.root+".tla") {
		return fmt.Errorf("trace module %s.tla: %w", module.root, fs.ErrNotExist)
	}
	for _, name := range append(files, module.root+".cfg") {
		text, err := fs.ReadFile(modules, name)
		if err != nil {
			return err
		}
		text = []byte(strings.Replace(string(text), "INVARIANT Consumed", "INVARIANT "+invariant, 1))
		if err := output.Stream(filepath.Join(dir, name), kind, output.Bytes(text)); err != nil {
			return err
		}
	}
	return output.Stream(filepath.Join(dir, dataModule+".tla"), kind, func(w io.Writer) error { return writeModule(w, module, batch) })
}
