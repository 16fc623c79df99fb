// Package rundir writes and reads the directory of a run and builds its HTML report.
//
// A run directory holds the files of run.Result.Write, report.html and, if the
// history is not linearizable, porcupine's visualization of each failing partition.
// It never holds files of two different runs.
package rundir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"purgelab/impl/observe"
	"purgelab/linearizability/check"
	"purgelab/linearizability/faults"
	"purgelab/linearizability/history"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/traces"
)

// ReportFile is the name of the HTML report in the directory of a run or of the demo.
const ReportFile = "report.html"

func porcupineFile(p op.Partition) string { return fmt.Sprintf("porcupine-p%d.html", p) }

// Files lists the files in dir that a run writes.
func Files(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	fixed := []string{run.HistoryFile, run.TraceFile, run.PlanFile, run.ScriptFile, run.RecordFile, run.RejectedFile, ReportFile}
	var out []string
	for _, e := range entries {
		if page, _ := filepath.Match("porcupine-p*.html", e.Name()); page || slices.Contains(fixed, e.Name()) {
			out = append(out, filepath.Join(dir, e.Name()))
		}
	}
	return out, nil
}

// CheckReusable returns an error if dir holds files of a run other than s, or run
// files whose origin is unknown.
func CheckReusable(dir string, s *run.Settings) error {
	const remedy = "use an empty directory or --force"
	files, err := Files(dir)
	if err != nil || len(files) == 0 {
		return err
	}
	old, err := run.ReadRecord(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s contains %s but no %s; %s", dir, filepath.Base(files[0]), run.RecordFile, remedy)
	case err != nil:
		return fmt.Errorf("%w; %s", err, remedy)
	case old.Settings.Replay() != s.Replay():
		return fmt.Errorf("%s contains a different run; %s\n  existing   %s\n  requested  %s", dir, remedy, old.Settings.Replay(), s.Replay())
	}
	return nil
}

// Clear removes the files of a run from dir and leaves all other files.
func Clear(dir string) error {
	files, err := Files(dir)
	for _, f := range files {
		err = errors.Join(err, os.Remove(f))
	}
	return err
}

// Write writes the directory of a run.
func Write(ctx context.Context, dir string, r *run.Result) error {
	if err := r.Write(dir); err != nil {
		return fmt.Errorf("run: %w", err)
	}
	if err := visualize(ctx, dir, r); err != nil {
		return err
	}
	page, err := Page([]string{dir})
	if err != nil {
		return err
	}
	return WritePage(filepath.Join(dir, ReportFile), page)
}

// visualize writes porcupine's page for each partition that is not linearizable.
func visualize(ctx context.Context, dir string, r *run.Result) error {
	if !slices.ContainsFunc(r.Checked, func(c check.Result) bool { return c.Verdict == verdict.Fail }) {
		return nil
	}
	ops, err := history.Pair(run.HistoryFile, r.History)
	if err != nil {
		return err
	}
	o := r.CheckOptions()
	o.HTML = func(p op.Partition) (io.WriteCloser, error) {
		return os.Create(filepath.Join(dir, porcupineFile(p)))
	}
	_, _, err = check.Check(ctx, ops, o)
	return err
}

// Run is the content of a run directory.
type Run struct {
	// Trace is the parsed trace file.
	Trace *traces.Trace

	record    run.Record
	history   []history.Event
	events    []observe.Event
	plan      *faults.Plan
	rejection string // why the specification rejects the trace; empty if it does not
	porcupine string // visualization of the first failing partition
}

// Read reads a run directory.
func Read(dir string) (*Run, error) {
	record, err := run.ReadRecord(dir)
	if err != nil {
		return nil, err
	}
	r := &Run{record: record}
	f, err := os.Open(filepath.Join(dir, run.HistoryFile))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if r.history, err = history.Parse(f.Name(), f); err != nil {
		return nil, err
	}
	if r.Trace, err = traces.ReadFile(filepath.Join(dir, run.TraceFile)); err != nil {
		return nil, err
	}
	for _, l := range r.Trace.Lines {
		r.events = append(r.events, l.Event)
	}
	p, err := os.Open(filepath.Join(dir, run.PlanFile))
	if err != nil {
		return nil, err
	}
	defer p.Close()
	if r.plan, err = faults.Parse(p.Name(), p, r.record.Settings.Replicas); err != nil {
		return nil, err
	}
	rejected, err := os.ReadFile(filepath.Join(dir, run.RejectedFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	r.rejection = string(rejected)
	for part := range r.record.Settings.Partitions {
		page, err := os.ReadFile(filepath.Join(dir, porcupineFile(op.Partition(part))))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		r.porcupine = string(page)
		break
	}
	return r, nil
}
