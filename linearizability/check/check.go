// Package check decides whether a history is linearizable: whether each operation can take
// effect at one instant between its call and its return, so that the model of package broker
// gives the recorded replies. Partitions are checked independently.
//
// Check takes the history of a simulated run. Package contract reads the files of any system
// and calls Partition. Both report the result types defined here, and both use package
// decide to run the checkers, which docs/checking.md describes. A checker that reaches a
// limit leaves the history undecided, which is not a pass.
package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/decide"
	"purgelab/linearizability/judge"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/op"
)

// Property is the name of the checked property in reports.
const Property = "Linearizable"

// Default limits on the search for a linearization, per partition. DefaultMaxSteps applies to the
// Porcupine checker. The step limit of purgelab's own, faster checker is higher and grows with the
// history.
const (
	DefaultMaxSteps = decide.DefaultSteps
	DefaultMaxBytes = decide.DefaultBytes
)

// Checkers lists the values of Options.Checker. The first is the default.
var Checkers = []string{decide.Auto, decide.Porcupine, decide.Fast}

// GCPercent is the garbage collection target for programs that check millions of operations.
// Most of their heap is the long-lived history, so a low value saves much memory at little
// CPU cost.
const GCPercent = 40

// Options configures a linearizability check. The zero value selects the defaults.
type Options struct {
	Semantics model.Semantics
	// Timeout bounds the time per partition. If it is 0, only the context does.
	Timeout time.Duration
	// MaxSteps bounds the model steps per partition; 0 selects the default.
	MaxSteps int64
	// MaxBytes bounds the search's memory per partition; 0 selects DefaultMaxBytes.
	MaxBytes int64
	// HTML, if not nil, opens the file for the timeline of a partition's violation.
	HTML func(op.Partition) (io.WriteCloser, error)
	// Checker is one of Checkers; empty selects auto.
	Checker string
}

// Result is the verdict of the linearizability check on one partition's history.
type Result struct {
	verdict.Result
	Partition  op.Partition `json:"partition"`
	Operations int          `json:"operations"` // checked, including unknown outcomes
	Unknown    int          `json:"unknown"`    // outcomes that the search had to guess
	Steps      int64        `json:"steps"`      // model steps executed
	// Line is the line of the operation that no order explains, or 0 if there is none.
	Line int `json:"line,omitempty"`
	// Class is the class of the violation, Promise is the guarantee that it breaks, and
	// Quoted has one line per cited operation. Class and Quoted are empty for an
	// unclassified violation.
	Class   judge.Class `json:"class,omitempty"`
	Promise string      `json:"promise,omitempty"`
	Quoted  []string    `json:"quoted,omitempty"`
	// Order is the linearization that proves a pass. It is set only for a log, and only if
	// the fast search found it.
	Order []model.Placed `json:"-"`
	// Violations lists one violation of each kind. The fields above describe the first.
	Violations []Violation `json:"violations,omitempty"`
	// Checker names the checker that decided: "porcupine", "fast", "rules", or two of them.
	Checker string `json:"checker,omitempty"`
	// Replies counts the operations whose reply was checked.
	Replies int `json:"replies"`
	// Name is the partition's name in the file, if that differs from its number.
	Name string `json:"name,omitempty"`
	// Evidence is set for a pass.
	Evidence *Evidence `json:"evidence,omitempty"`
}

// Check returns the overall verdict and the results sorted by partition. It returns an error
// only if an HTML timeline could not be written.
func Check(ctx context.Context, ops []history.Op, o Options) (verdict.Result, []Result, error) {
	var all []Result
	var failed error
	for _, p := range history.Partitions(ops) {
		r := checkPartition(ctx, Operations(ops, p), o)
		r.Partition = p
		failed = errors.Join(failed, decide.WritePage(o.HTML, p, &r.Result))
		all = append(all, r)
	}
	return Total(all), all, failed
}

// Total returns the worst verdict among the partitions, with the reason from the first partition
// that has this verdict. A pass becomes undecided if no reply was checked.
func Total(partitions []Result) verdict.Result {
	total := verdict.Result{Verdict: verdict.Pass, Property: Property}
	replies := 0
	for _, r := range partitions {
		replies += r.Replies
		if verdict.Worst(total.Verdict, r.Verdict) != total.Verdict {
			total = r.Result
			total.Reason = fmt.Sprintf("partition %s: %s", cmp.Or(r.Name, fmt.Sprint(r.Partition)), r.Reason)
		}
	}
	if replies == 0 && total.Verdict == verdict.Pass {
		return verdict.Result{Property: Property, Reason: "the history has no reply that can be checked"}
	}
	return total
}

// DecidedBy names the linearizability checker that reached the overall verdict (Porcupine,
// purgelab's own, or both), or returns "" if the verdict is undecided. A pass is credited to both
// only if each of them passed every partition.
func DecidedBy(partitions []Result) string {
	total, checker := Total(partitions).Verdict, ""
	for _, r := range partitions {
		if r.Verdict == total && total != verdict.Undecided && (checker == "" || total == verdict.Pass && checker == decide.Both) {
			checker = r.Checker
		}
	}
	return checker
}

// Operations selects the operations of a partition that may have taken effect.
func Operations(ops []history.Op, partition op.Partition) []model.Operation {
	selected := func(o *history.Op) bool { return o.Request.Partition == partition && o.Outcome != history.NoEffect }
	n := 0
	for i := range ops {
		if selected(&ops[i]) {
			n++
		}
	}
	out := make([]model.Operation, 0, n)
	for i := range ops {
		o := &ops[i]
		if !selected(o) {
			continue
		}
		m := model.Operation{Client: o.Process, Request: o.Request, Call: o.Call, Return: o.Return, Line: o.Line, Again: o.Again, Partial: o.Partial}
		if o.Outcome == history.Answered {
			m.Reply = o.Reply
		} else if o.Outcome == history.Accepted && o.Request.Expected == nil {
			m.Promise = o.Reply // not for a conditional purge, which may have no effect
		}
		out = append(out, m)
	}
	return out
}
