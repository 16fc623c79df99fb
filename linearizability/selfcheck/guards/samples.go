package guards

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"purgelab/traces"
	"purgelab/traces/tlc"
)

// traceModules is the directory of the TLA+ modules that validate traces, relative to the project's
// root.
var traceModules = filepath.Join("spec", traces.ModuleDir)

// samples is the directory of the sample traces, some of which are deliberately invalid. rejections
// is the file that holds the message with which validation must reject each invalid one.
var (
	samples    = filepath.Join("traces", "testdata")
	rejections = filepath.Join(samples, "rejected.txt")
)

// traceChecks returns one test for each purge design, for use in mutation testing of the TLA+
// specification. The test validates the design's sample traces, and fails if a result changes.
func traceChecks(root string) ([]check, error) {
	var out []check
	for _, d := range []struct {
		design  string
		modules []string
	}{
		{"ordered", []string{"TraceOrdered", "TraceOrderedGroup"}},
		{"advance", []string{"TraceAdvance", "TraceAdvanceGroup"}},
		{"reset-record", []string{"TraceResetRecord", "TraceResetRecordGroup"}},
	} {
		list, err := samplesOf(root, d.design)
		if err != nil {
			return nil, err
		}
		files := []string{rejections}
		for _, t := range list {
			files = append(files, t.Name)
		}
		for _, m := range d.modules {
			files = append(files, filepath.Join(traceModules, m+".cfg"))
		}
		run := func(ctx context.Context, w *workspace) (string, error) { return w.validateSamples(ctx, d.design) }
		out = append(out, check{name: "traces of " + d.design, kind: Tie, modules: d.modules, files: files, run: run})
	}
	return out, nil
}

// samplesOf returns the sample traces of a design, named by their paths below root.
func samplesOf(root, design string) ([]*traces.Trace, error) {
	files, err := fs.Glob(os.DirFS(root), filepath.ToSlash(samples)+"/*/*.ndjson")
	if err != nil {
		return nil, err
	}
	var out []*traces.Trace
	for _, f := range files {
		t, err := traces.ReadFile(filepath.Join(root, f))
		if err != nil {
			return nil, err
		}
		if t.Name = f; t.Header.Design == design {
			out = append(out, t)
		}
	}
	return out, nil
}

// validateSamples validates a design's sample traces against the workspace's copy of the
// specification, which may be mutated. It describes the first unexpected result, or returns "".
func (w *workspace) validateSamples(ctx context.Context, design string) (string, error) {
	said, err := os.ReadFile(filepath.Join(w.root, rejections))
	if err != nil {
		return "", err
	}
	list, err := samplesOf(w.root, design)
	if err != nil {
		return "", err
	}
	reports, err := traces.Validate(ctx, w.tool, traces.Options{Spec: w.in("spec"), Timeout: testTimeout}, list)
	if err != nil {
		return "", err
	}
	for _, r := range reports {
		if why, err := difference(&r, string(said)); why != "" || err != nil {
			return why, errors.Join(err, ctx.Err())
		}
	}
	return "", nil
}

// difference compares r, the result of validating a sample trace, with the expected result. It
// describes the mismatch, or returns "". The second parameter is the content of rejected.txt, which
// gives the expected message for each invalid sample. Every other sample must be accepted.
func difference(r *traces.Report, rejections string) (string, error) {
	name := filepath.Base(r.Trace)
	_, want, isRejected := strings.Cut("\n\n"+rejections, "\n\n"+name+"\n")
	want, _, _ = strings.Cut(want, "\n\n")
	switch {
	case r.Verdict == tlc.Undecided && timedOut.MatchString(r.Reason):
		return "", errTimeout
	case r.Verdict == tlc.Undecided && strings.Contains(r.Reason, "arsing"):
		return "", fmt.Errorf("%w: %s", errMalformed, r.Reason)
	case r.Verdict == tlc.Undecided:
		return unevaluable, nil
	case r.Verdict == tlc.Pass && isRejected:
		return name + " is accepted", nil
	case r.Verdict == tlc.Pass:
		return "", nil
	}
	if timedOut.MatchString(r.Rejections[0].Reason) {
		return "", errTimeout
	}
	got := strings.TrimRight(r.Rejections[0].Explain(name), "\n")
	switch {
	case !isRejected:
		return fmt.Sprintf("%s is rejected: line %d: %s", name, r.Rejections[0].Line, r.Rejections[0].Reason), nil
	case got == want:
		return "", nil
	}
	is, was := strings.Split(got, "\n"), strings.Split(want, "\n")
	i := 0
	for i < min(len(is), len(was))-1 && is[i] == was[i] {
		i++
	}
	return fmt.Sprintf("%s is rejected otherwise: %s, not %s", name, strings.TrimSpace(is[i]), strings.TrimSpace(was[i])), nil
}
