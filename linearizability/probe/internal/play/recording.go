package play

import (
	"bytes"
	"context"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/undecided"
)

// Recording is one run of a script or a workload, with the checker's verdict on its history. Nothing changes it or
// its Result once a Player has returned it. A stage that learns more about the run makes a Copy.
type Recording struct {
	config.Config
	Result *result.Result
	Topic  Topic

	History    *contract.History // nil if nothing was recorded
	Partitions []check.Result
	Played     []script.Played // of a script
	// Errors holds the errors that requests have got in place of a reply, by their line in the history.
	Errors map[int]string

	// Incomplete says why the history is incomplete, or is nil. Ending is its text without the user's secrets.
	Incomplete error
	Ending     string
	// Unexplained is set if a script met an error that neither a fault nor a busy broker explains.
	Unexplained bool
	// Missed and RefusedToStart are the results of runner.Recording's Missed and Refused, and Overdue is its field.
	Missed, RefusedToStart, Overdue bool

	// InSearch is set unless the user has asked for this very run.
	InSearch bool
	// Alone is set if the run has had a new broker to itself, so that another would meet nothing better. Otherwise
	// Batch holds the scripts that shared the broker, if those can be replayed together.
	Alone bool
	Batch []*script.Script
	// Old is the replay of the same script on the baseline, if the run has been compared with it.
	Old *Recording

	// Text and Logs hold the history and the logs of a run in a search, unless it has passed. Any other run has
	// written them to its output directory.
	Text []byte
	Logs Logs
	// AdapterNotes holds the warnings about replies that the history does not show as they came.
	AdapterNotes []string
}

// Topic describes the topic of a recording.
type Topic struct {
	// Broker only puts requests into the broker's own words. Its server may be gone.
	Broker   adapter.Broker
	Profile  adapter.Profile
	Contract contract.Contract
}

// Logs holds log files and configurations in memory, by name.
type Logs map[string][]byte

// Checked checks what the runner has recorded of the script of c, which is part of a search and has no secrets.
func Checked(ctx context.Context, c config.Config, played *runner.Recording) *Recording {
	checked := played.Judge(ctx)
	r := &Recording{
		Config: c, Played: played.Played, Errors: played.Errors, Text: played.History, Partitions: checked.Report.Partitions, InSearch: true,
		Incomplete: played.Incomplete, Unexplained: played.Unexplained, Missed: played.Missed(), RefusedToStart: played.Refused(),
		Result: &result.Result{
			Topic: played.Topic.Name, Faults: played.Events, Verdict: checked.Verdict, Violations: checked.Violations, Evidence: checked.Report.Evidence,
		},
	}
	if t := played.Topic; played.Counts.Operations > 0 {
		r.Topic, r.Result.Version, r.Result.Semantics = Topic{Profile: *t.Profile, Contract: *t.Contract}, t.Profile.Version, t.Profile.Semantics
		r.History, _ = contract.LoadStream(result.HistoryFile, bytes.NewReader(played.History)) // checked has any error
	}
	if checked.Verdict == verdict.Fail {
		r.Result.Reason = checked.Violations[0].Reason
	} else if checked.Err != nil {
		r.Result.Conclude(checked.Verdict, undecided.NameOf(checked.Err, undecided.ProbeIncomplete).Because("%v", checked.Err))
	}
	if r.Incomplete != nil {
		r.Ending = r.Incomplete.Error()
	}
	return r
}

// Copy returns a recording that shares everything with r but its result.
func (r *Recording) Copy() *Recording {
	c, own := *r, *r.Result
	own.Warnings, own.Violations = slices.Clip(own.Warnings), slices.Clone(own.Violations)
	c.Result = &own
	return &c
}

// WithViolations returns a copy that has failed with the given violations.
func (r *Recording) WithViolations(violations []check.Violation) *Recording {
	c := r.Copy()
	c.Result.Verdict, c.Result.Violations, c.Result.Reason, c.Result.Evidence = verdict.Fail, violations, violations[0].Reason, nil
	c.Result.ReasonName = ""
	return c
}

// Neighbours returns the other scripts of the run's batch.
func (r *Recording) Neighbours() []*script.Script {
	return slices.DeleteFunc(slices.Clone(r.Batch), func(s *script.Script) bool { return s == r.Script })
}

// Classes returns the classes of the run's violations, the worst first.
func (r *Recording) Classes() []broker.Class { return triage.Classes(r.Result.Violations) }

// ReadOf names the request whose reply shows one of the run's violations. It returns "" if no reply does.
func (r *Recording) ReadOf(v check.Violation) string {
	for i := 0; len(v.Shown) > 0 && r.History != nil && i < len(r.History.Foreign); i++ {
		if o := &r.History.Foreign[i]; o.Line == v.Shown[len(v.Shown)-1].Line {
			return script.ReadName(o)
		}
	}
	return ""
}
