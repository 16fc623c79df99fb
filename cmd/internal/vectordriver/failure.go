package vectordriver

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"purgelab/linearizability/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// Failure is a guarantee that one run of a case has not kept.
type Failure struct {
	Case       string            `json:"case"`
	Step       int               `json:"step"`
	Guarantee  vectors.Guarantee `json:"guarantee"`
	Symptom    string            `json:"symptom"`
	Fault      string            `json:"fault"`
	FaultStep  int               `json:"fault_step,omitempty"`
	Call       string            `json:"call,omitempty"`
	Conditions string            `json:"conditions"`
	Expected   string            `json:"expected"`
	Found      string            `json:"found"`
	Requests   string            `json:"requests"`
	// Dropped lists the changes that power losses have dropped from the driver's disk, and Fsyncs the calls that would
	// have saved them. OnlyPOSIX is set if ext4 does not leave such a disk.
	Dropped   []string `json:"dropped,omitempty"`
	Fsyncs    []string `json:"missing_fsyncs,omitempty"`
	OnlyPOSIX bool     `json:"only_posix,omitempty"`
	// Lost has the changes of Dropped as data. In a Kind, both list only those that the failure needs.
	Lost []powerfs.Lost `json:"-"`
	// Assumption must be true for ext4 to tear a write in the way that the failure needs.
	Assumption string `json:"assumption,omitempty"`
	// FailedFsync describes the fsync that has had an I/O error.
	FailedFsync string `json:"failed_fsync,omitempty"`

	// These repeat the run.
	finding finding
	plan    plan
	posix   bool

	// concurrent is set if the log makes calls from background threads.
	concurrent bool
	signature  string // see signatureOf
	// Both end with the request that shows the failure.
	story      []exchange
	transcript []sentRequest
}

// rank orders failures by the faults that they need.
func (f Failure) rank() int {
	switch {
	case f.Fault == noFault:
		return 0
	case f.OnlyPOSIX, f.Assumption != "":
		return 5
	case !f.plan.armed:
		return 1
	case f.plan.second != nil:
		return 4
	case f.plan.fault == ioError:
		return 3
	}
	return 2
}

// plainer orders the failures that need fewer faults first, and then the shorter ones.
func plainer(a, b Failure) int {
	return cmp.Or(
		cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.Step, b.Step), cmp.Compare(a.Case, b.Case),
		cmp.Compare(slices.Index(guarantees, a.Guarantee), slices.Index(guarantees, b.Guarantee)),
		cmp.Compare(slices.Index(faults, a.plan.fault), slices.Index(faults, b.plan.fault)),
		cmp.Compare(a.plan.long, b.plan.long), cmp.Compare(a.plan.call, b.plan.call),
	)
}

// The Fault of a failure that needs none within a step.
const (
	noFault               = "none"
	crashBetweenSteps     = "crash-between-steps"
	powerLossBetweenSteps = "power-loss-between-steps"
)

// nextCall separates the calls of two faults.
const nextCall = ", then "

// failure describes a finding of the run for the report.
func (r *run) failure(f finding) Failure {
	out := Failure{
		Case: r.Name, Step: f.step, Guarantee: f.reportedAs(), Symptom: f.symptom, Expected: f.expected, Found: f.found,
		Fault: noFault, Conditions: "without a fault", Requests: storyText(r.story[:f.exchanges]),
		finding: f, plan: r.plan, posix: r.posix, concurrent: r.concurrent(),
		story: r.story[:f.exchanges], transcript: r.transcript[:r.story[f.exchanges-1].sent],
	}
	for _, x := range r.story[:f.exchanges] {
		if loss := x.aftermath.Loss; loss != nil {
			out.Dropped = append(out.Dropped, loss.Dropped...)
			out.Lost = append(out.Lost, loss.Lost...)
			out.Fsyncs = append(out.Fsyncs, loss.Fsyncs...)
			out.OnlyPOSIX = out.OnlyPOSIX || loss.OnlyPOSIX && r.posix
			out.Assumption = cmp.Or(out.Assumption, loss.Assumption)
		}
		if x.hasIOError() && x.hit != nil && x.hit.Kind == powerfs.Fsync {
			out.FailedFsync = fmt.Sprintf("%s, in %s", x.reply.Call, requestName(x.request))
		}
	}
	if !r.plan.armed {
		for _, x := range r.story[:f.exchanges] {
			if x.request.Do == adapter.Crash && *x.request.Power {
				out.Fault, out.Conditions = powerLossBetweenSteps, "after a power loss between steps"
				break
			} else if x.request.Do == adapter.Crash {
				out.Fault, out.Conditions = crashBetweenSteps, "after a crash between steps"
			}
		}
		return out
	}
	out.Fault, out.FaultStep, out.Call = r.plan.fault.name, r.plan.step, strings.Join(r.calls, nextCall)
	out.Conditions = fmt.Sprintf("after %s in step %d (%s)", r.plan.fault.text, r.plan.step, stepName(r.Steps[r.plan.step]))
	if second := r.plan.second; second != nil {
		out.Fault += "+" + string(second.Kind)
		out.Conditions += map[adapter.FaultKind]string{
			adapter.CrashAtCall: " and another in the recovery", adapter.ErrorAtCall: " and an I/O error in the recovery",
		}[second.Kind]
	}
	if r.plan.long != "" {
		out.Conditions += ", whose last message is longer than a page"
	}
	if r.plan.reboots {
		out.Conditions += ", with a reboot at the restart"
	}
	if r.plan.fault == crashThenPowerLoss {
		out.Conditions += ", where later crashes lose power"
	}
	return out
}
