package runner

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/model/operation"
)

// Recording is what has happened on one topic. Nothing changes it once the runner has returned it.
type Recording struct {
	Topic Topic
	// History holds JSON lines. It is empty for a workload, whose history is only streamed.
	History []byte
	Counts  traffic.Counts
	// Errors holds the errors that requests have got in place of a reply, by their line in the history.
	Errors map[int]string
	Played []script.Played
	Events []fault.Event
	// Observed is the result of adapter.Observed.
	Observed []check.Violation
	// Incomplete says why the script did not run as planned, or is nil.
	Incomplete error
	// Unexplained is set if the script met an error that neither a fault nor a busy broker explains.
	Unexplained bool
	Health      traffic.Health
	// Overdue is set if the broker did not catch up in time.
	Overdue bool
	// Space is set if the data directories were measured around a purge.
	Space *result.Space
	// Bystander is the recording of the second topic before the script's first step, or nil.
	Bystander *Recording
	// Past returns the history in the form that Resume continues.
	Past func() (*traffic.Past, error)
}

// Unplayed returns the recording of a script that could not begin.
func Unplayed(s *script.Script, err error) *Recording {
	return &Recording{Played: make([]script.Played, len(s.Steps)+1), Incomplete: err}
}

func (r *Recording) load() (*contract.History, error) {
	return contract.LoadStream("history", bytes.NewReader(r.History))
}

// Operations returns the operations of the history, or nil if it cannot be read.
func (r *Recording) Operations() []operation.Op {
	h, err := r.load()
	if err != nil {
		return nil
	}
	return h.Foreign
}

// Judge checks the history against the topic's contract.
func (r *Recording) Judge(ctx context.Context) Checked {
	if r.Counts.Operations == 0 {
		return Check(ctx, Observations{Incomplete: r.Incomplete})
	}
	h, err := r.load()
	return Check(ctx, Observations{Contract: r.Topic.Contract, History: h, Observed: r.Observed, Incomplete: cmp.Or(r.Incomplete, err)})
}

// Missed reports whether the script is incomplete only because the broker did not make the call or the change that
// one of its faults names.
func (r *Recording) Missed() bool {
	_, ended := errors.AsType[script.IncompleteError](r.Incomplete)
	return !r.Unexplained && (ended && script.MissedCall(r.Played) || errors.Is(r.Incomplete, powerfs.ErrNoChange))
}

// Refused reports whether the broker did not come back after a fault that excuses that.
func (r *Recording) Refused() bool {
	return errors.Is(r.Incomplete, script.ErrNoRecovery) && fault.Excused(r.Events, r.Operations(), r.Topic.Replicas)
}

// NodeFailed reports whether an error says that a node has exited by itself, hangs, or has not shut down cleanly.
func NodeFailed(err error) bool {
	return errors.Is(err, cluster.ErrExited) || errors.Is(err, cluster.ErrShutdown) || errors.Is(err, ErrSilent) ||
		errors.Is(err, traffic.ErrStuck) || errors.Is(err, traffic.ErrHangsAfterCall)
}
