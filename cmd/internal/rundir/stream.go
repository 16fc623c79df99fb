package rundir

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"purgelab/impl/observe"
	"purgelab/internal/strictjson"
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
	if err := r.scanTrace(func(e observe.Event) bool { return yield(e, nil) }); err != nil {
		yield(observe.Event{}, ReadError{err})
	}
}

// scanTrace calls visit for each event until it returns false. Unlike traces.Read it
// keeps nothing, and it does not check events against their schema.
func (r *Run) scanTrace(visit func(observe.Event) bool) error {
	f, err := os.Open(filepath.Join(r.dir, run.TraceFile))
	if err != nil {
		return err
	}
	defer f.Close()
	in := strictjson.NewLines(f)
	fail := func(err error) error { return &traces.LineError{File: f.Name(), Line: max(in.Number(), 1), Err: err} }
	if !in.Scan() {
		return fail(cmp.Or(in.Err(), errors.New("the file is empty")))
	}
	var header traces.Header
	if err := json.Unmarshal(in.Bytes(), &header); err != nil {
		return fail(in.Explain(err))
	}
	if header.Format != traces.Format || header.Version != traces.Version && header.Version != traces.ExactVersion {
		return fail(fmt.Errorf("unsupported header: expected format %q, version %d or %d", traces.Format, traces.Version, traces.ExactVersion))
	}
	n := 0
	for ; in.Scan(); n++ {
		var e observe.Event
		if err := json.Unmarshal(in.Bytes(), &e); err != nil {
			return fail(in.Explain(err))
		}
		if !visit(e) {
			return nil
		}
	}
	if err := in.Err(); err != nil {
		return fail(err)
	}
	if header.Events > 0 && header.Events != n {
		return fail(fmt.Errorf("the file has %d events, but the header declares %d", n, header.Events))
	}
	return nil
}
