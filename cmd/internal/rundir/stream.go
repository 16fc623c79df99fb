package rundir

import (
	"os"
	"path/filepath"

	"purgelab/impl/observe"
	"purgelab/linearizability/report"
	"purgelab/linearizability/run"
	"purgelab/traces"
)

// ReadError reports a history or trace that could not be read while an HTML report was written.
type ReadError struct{ error }

func (e ReadError) Unwrap() error { return e.error }

// operations yields the client operations of the run's history file, one at a time.
func (r *Run) operations(yield func(report.Operation, error) bool) {
	f, err := os.Open(filepath.Join(r.dir, run.HistoryFile))
	if err != nil {
		yield(report.Operation{}, ReadError{err})
		return
	}
	defer f.Close()
	for o, err := range report.StreamOperations(f.Name(), f) {
		if err != nil {
			err = ReadError{err}
		}
		if !yield(o, err) {
			return
		}
	}
}

// events yields the events of the run's trace file, one at a time.
func (r *Run) events(yield func(observe.Event, error) bool) {
	f, err := os.Open(filepath.Join(r.dir, run.TraceFile))
	if err != nil {
		yield(observe.Event{}, ReadError{err})
		return
	}
	defer f.Close()
	for e, err := range traces.Events(f, f.Name()) {
		if err != nil {
			err = ReadError{err}
		}
		if !yield(e, err) {
			return
		}
	}
}
