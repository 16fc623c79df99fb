// Package rundir writes and reads the directory of a run and builds its HTML report.
//
// A run directory holds the files of run.Result.Write, lost-writes.json and report.html. It never
// holds files of two different runs.
package rundir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"purgelab/internal/output"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/lostwrite"
)

// ReportFile is the name of the HTML report in the directory of a run or of the demo.
const ReportFile = run.ReportFile

// CheckReusable returns an error if dir holds files of a run other than s, or files that
// run.CheckDir protects.
func CheckReusable(dir string, s *run.Settings) error {
	const remedy = "use an empty directory or --force"
	if err := run.CheckDir(dir); errors.Is(err, output.ErrEdited) { // it names its remedy
		return err
	} else if err != nil {
		return fmt.Errorf("%w; %s", err, remedy)
	}
	old, err := run.ReadRecord(dir)
	if err == nil && (old.Settings.Seed != s.Seed || !slices.Equal(old.Settings.Flags(), s.Flags())) {
		return fmt.Errorf("%s contains a different run; %s\n  existing   %s\n  requested  %s", dir, remedy, old.Settings.Replay(), s.Replay())
	}
	return nil
}

// Write writes the files of a simulated run into dir. lost may be nil.
func Write(dir string, r *run.Result, lost *lostwrite.Report) error {
	if err := r.Write(dir); err != nil {
		return fmt.Errorf("run: %w", err)
	}
	if err := WriteLostWrites(dir, lost); err != nil {
		return err
	}
	return WriteReport(dir)
}

// WriteReport adds ReportFile to the directory of a run.
func WriteReport(dir string) error {
	page, err := Page([]string{dir})
	if err != nil {
		return err
	}
	return WritePage(filepath.Join(dir, ReportFile), page)
}

// Run is a simulated run as stored in its directory. Its history and trace are read only when an HTML
// report is written.
type Run struct {
	dir       string
	record    run.Record
	plan      *faults.Plan
	rejection string            // why the specification rejects the trace; empty if it does not
	lost      *lostwrite.Report // nil if the directory has none
}

// Read reads a run directory, except for the history and the trace, which can be large.
func Read(dir string) (*Run, error) {
	record, err := run.ReadRecord(dir)
	if err != nil {
		return nil, err
	}
	r := &Run{dir: dir, record: record}
	p, err := os.Open(filepath.Join(dir, run.PlanFile))
	if err != nil {
		return nil, err
	}
	defer p.Close()
	if r.plan, err = faults.Parse(p.Name(), p, record.Settings.Replicas); err != nil {
		return nil, err
	}
	rejected, err := os.ReadFile(filepath.Join(dir, run.RejectedFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	r.rejection = string(rejected)
	if r.lost, err = readLostWrites(dir); err != nil {
		return nil, err
	}
	return r, nil
}
