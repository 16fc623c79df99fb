package minimize

import (
	"context"
	"errors"
	"io"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/shrink"
)

// This file is the public interface of package shrink, which probes use directly.

// Recorded is a history prepared for minimization: any subset of its operations can be checked.
type Recorded struct {
	Name  string // names the file and the contract
	Calls []Call // one for each operation
	// Judge checks the operations with the given ascending indexes, as of the instant until.
	// It returns one result for each partition, with the line numbers of the whole history.
	Judge func(ctx context.Context, ops []int, until int64) ([]check.Result, error)

	source shrink.Recorded // carries the unexported fields
}

// Call is what the minimizer knows about one client operation of a history: its line, its start and
// end times, and the messages that it appended or read.
type Call shrink.Call

// HistoryOptions controls the minimization of a recorded history. Jobs is the number of parallel
// checks, or 0 for one per core. State optionally names a file from which an interrupted
// minimization resumes. Progress, if not nil, is called after each reduction step.
type HistoryOptions struct {
	Jobs     int
	State    string
	Progress func(Progress)
}

// HistoryResult is the smallest failing history that was found.
type HistoryResult shrink.HistoryResult

// NotWrongError reports that a history has no violation to minimize: it passes or is undecided.
type NotWrongError shrink.NotWrongError

func (e *NotWrongError) Error() string { return (*shrink.NotWrongError)(e).Error() }

// Record loads a failing history from a file, as input for the minimizer, which checks it against the
// broker guarantees in c. Record also returns a function that writes the minimized history as JSON lines.
func Record(c *contract.Contract, name string, format foreign.Format) (*Recorded, func(io.Writer, *HistoryResult) error, error) {
	r, write, err := shrink.Record(c, name, format)
	if err != nil {
		return nil, nil, err
	}
	return exportRecorded(r), exportWriter(write), nil
}

// RecordOf converts the loaded history h into input for the minimizer, which checks it against the broker
// guarantees in c. It also returns a function that writes the minimized history as JSON lines.
func RecordOf(c *contract.Contract, h *contract.History) (*Recorded, func(io.Writer, *HistoryResult) error) {
	r, write := shrink.Of(c, h)
	return exportRecorded(r), exportWriter(write)
}

// Events converts the client events of a simulated run into input for the minimizer, which checks
// them against the broker guarantees in c.
func Events(c *contract.Contract, name string, events []history.Event) (*Recorded, error) {
	r, err := shrink.Events(c, name, events)
	if err != nil {
		return nil, err
	}
	return exportRecorded(r), nil
}

// History minimizes a failing history so that it still fails for the same reason. If ctx
// ends during the search, it returns the best result so far. The error is a *NotWrongError
// if the history does not fail.
func History(ctx context.Context, r *Recorded, o HistoryOptions) (*HistoryResult, error) {
	in := r.source
	in.Name, in.Judge, in.Calls = r.Name, r.Judge, make([]shrink.Call, len(r.Calls))
	for i, c := range r.Calls {
		in.Calls[i] = shrink.Call(c)
	}
	result, err := shrink.History(ctx, &in, shrink.HistoryOptions{Jobs: o.Jobs, State: o.State, Progress: forwardProgress(o.Progress)})
	if e, ok := errors.AsType[*shrink.NotWrongError](err); ok {
		err = (*NotWrongError)(e)
	}
	return (*HistoryResult)(result), err
}

func exportRecorded(r *shrink.Recorded) *Recorded {
	out := &Recorded{Name: r.Name, Judge: r.Judge, Calls: make([]Call, len(r.Calls)), source: *r}
	for i, c := range r.Calls {
		out.Calls[i] = Call(c)
	}
	out.source.Calls = nil
	return out
}

func exportWriter(write func(io.Writer, *shrink.HistoryResult) error) func(io.Writer, *HistoryResult) error {
	return func(w io.Writer, r *HistoryResult) error { return write(w, (*shrink.HistoryResult)(r)) }
}
