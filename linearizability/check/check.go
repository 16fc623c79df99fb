// Package check decides whether a history is linearizable: whether each operation can take
// effect at one instant between its call and its return, so that a sequential model
// gives the recorded replies. Partitions are checked independently. The models are those of package
// broker, except that porcupine searches a history of purgelab's replicas on package model.
//
// History takes the history of a simulated run. Package contract reads the files of any system
// and calls Partition. Both report the result types defined here, and both use package
// linearize to run the checkers, which docs/checking.md describes. A checker that reaches a
// limit leaves the history undecided, which is not a pass.
package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"purgelab/linearizability/internal/linearize"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/undecided"
)

// Property is the name of the checked property in reports.
const Property = "Linearizable"

// Default limits on the search for a linearization, per partition. DefaultMaxSteps applies to the
// Porcupine checker. The step limit of purgelab's own, faster checker is higher and grows with the
// history.
const (
	DefaultMaxSteps = linearize.DefaultSteps
	DefaultMaxBytes = linearize.DefaultBytes
)

// Checkers lists the values of Options.Checker. The first is the default.
var Checkers = []string{linearize.Auto, linearize.Porcupine, linearize.Fast}

// Porcupine is the checker that needs only the reference model to judge a history of purgelab's replicas.
const Porcupine = linearize.Porcupine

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
	Class   broker.Class `json:"class,omitempty"`
	Promise string       `json:"promise,omitempty"`
	Quoted  []string     `json:"quoted,omitempty"`
	// Order is the linearization that proves a pass. It is set only for a log.
	Order []model.Placed `json:"-"`
	// Violations lists one violation of each kind. The fields above describe the first.
	Violations []Violation `json:"violations,omitempty"`
	// Checker names the checker that decided: "porcupine", "fast", "rules", or porcupine and one of the others.
	Checker string `json:"checker,omitempty"`
	// ModelsDisagree says that the verdict is undecided because the models of the two checkers differ on the history. After a change
	// of the contract in package model, only the checker porcupine applies.
	ModelsDisagree bool `json:"models_disagree,omitempty"`
	// Replies counts the operations whose reply was checked.
	Replies int `json:"replies"`
	// Name is the partition's name in the file, if that differs from its number.
	Name string `json:"name,omitempty"`
	// Evidence is set for a pass.
	Evidence *Evidence `json:"evidence,omitempty"`
}

// History checks the history of purgelab's replicas, from the creation of its partitions on. It returns
// the overall verdict and the results sorted by partition. It returns an error only if an HTML
// timeline could not be written.
func History(ctx context.Context, ops []operation.Op, o Options) (verdict.Result, []Result, error) {
	var all []Result
	for _, part := range operation.ByPartition(ops) {
		all = append(all, checkPartition(ctx, part[0].Partition, part, o))
	}
	return Total(all), all, o.writePages(all)
}

// writePages writes the timeline of each partition that has a violation, if o asks for that.
func (o *Options) writePages(all []Result) (err error) {
	for i := range all {
		err = errors.Join(err, linearize.WritePage(o.HTML, all[i].Partition, &all[i].Result))
	}
	return err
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
		return verdict.LeftUndecided(Property, undecided.NoReply.Because("the history has no reply that can be checked"))
	}
	return total
}

// ModelsDisagree reports whether the verdict and the reason of Total are those of a partition on which the models disagree.
func ModelsDisagree(partitions []Result) bool {
	first := slices.IndexFunc(partitions, func(r Result) bool { return r.Verdict == verdict.Undecided })
	return first >= 0 && partitions[first].ModelsDisagree && Total(partitions).Verdict == verdict.Undecided
}

// DecidedBy names the linearizability checker that reached the overall verdict (Porcupine,
// purgelab's own, or both), or returns "" if the verdict is undecided. A pass is credited to both
// only if each of them passed every partition.
func DecidedBy(partitions []Result) string {
	total, checker := Total(partitions).Verdict, ""
	for _, r := range partitions {
		if r.Verdict == total && total != verdict.Undecided && (checker == "" || total == verdict.Pass && checker == linearize.Both) {
			checker = r.Checker
		}
	}
	return checker
}
