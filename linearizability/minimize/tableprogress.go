package minimize

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"purgelab/internal/batch"
	"purgelab/internal/output"
)

// Rows saves the progress of minimizing a failing run for every known bug, so that the job can resume. It
// is a directory with each finished bug's result, and the outcomes of the smaller runs tried so far.
type Rows struct {
	dir      string
	finished *batch.Store[Row]
}

// OpenRows opens or creates dir, which holds the saved progress of minimizing one run per defect. It
// refuses progress that was saved by another build.
func OpenRows(dir string) (*Rows, error) {
	finished, err := batch.Open[Row](filepath.Join(dir, "made"), "build "+batch.Build())
	switch {
	case errors.Is(err, batch.ErrUnusable):
		return nil, fmt.Errorf("minimize: %w; use --force to start over", err)
	case err != nil:
		return nil, fmt.Errorf("minimize: %w", err)
	}
	return &Rows{dir, finished}, nil
}

// Has reports whether the minimization for a defect has finished and its result is saved.
func (r *Rows) Has(defect string) bool {
	_, ok := r.finished.Get(defect)
	return ok
}

// stateFile returns the file in which the minimization of a defect saves its progress.
func (r *Rows) stateFile(defect string) string { return filepath.Join(r.dir, defect+".tried") }

// Done deletes the directory from which an interrupted minimization of the known bugs would resume.
func (r *Rows) Done() error { return ClearRows(r.dir) }

// ClearRows removes the saved progress from dir, and dir itself unless it holds other files.
func ClearRows(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if e.Name() == "made" || filepath.Ext(e.Name()) == ".tried" {
			err = errors.Join(err, output.Remove(filepath.Join(dir, e.Name()), batch.Kind))
		}
	}
	output.RemoveIfEmpty(dir)
	return err
}
