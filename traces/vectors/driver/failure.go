package driver

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/vfs/powerfs"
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

	// NoFsyncInTime is set if the log has had no chance to fsync any of the dropped changes, so that no fsync is missing.
	NoFsyncInTime bool `json:"no_fsync_in_time,omitempty"`

	// These repeat the run.
	finding finding
	plan    plan
	variant variant

	calls []string // the names of the calls at which its faults have fallen

	// concurrent is set if the log makes calls from background threads.
	concurrent bool
	signature  string // see signatureOf
	taken      bool   // by examples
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
		return 7
	case f.Fault == crashBetweenSteps:
		return 1
	case f.Fault == powerLossBetweenSteps:
		return 3
	case f.plan.second != nil:
		return 6
	case f.plan.fault == processCrash:
		return 2
	case f.plan.fault == ioError, f.plan.fault == fullDisk:
		return 5
	}
	return 4
}

// plainer orders the failures that need fewer faults first, and then the shorter ones.
func plainer(a, b Failure) int {
	return cmp.Or(
		cmp.Compare(a.rank(), b.rank()), compareBools(a.variant.filling != nil, b.variant.filling != nil),
		cmp.Compare(a.Step, b.Step), cmp.Compare(a.Case, b.Case),
		compareBools(a.finding.secondary, b.finding.secondary),
		cmp.Compare(slices.Index(guarantees, a.Guarantee), slices.Index(guarantees, b.Guarantee)),
		cmp.Compare(slices.Index(faults, a.plan.fault), slices.Index(faults, b.plan.fault)),
		cmp.Compare(a.plan.long, b.plan.long), cmp.Compare(a.plan.call, b.plan.call), cmp.Compare(a.plan.loss.index, b.plan.loss.index),
	)
}

// compareBools orders false first.
func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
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
		Case: r.Name, Step: f.step, Guarantee: f.reportedAs(), Symptom: cmp.Or(f.title, f.symptom), Expected: f.expected, Found: f.found,
		Requests: storyText(r.story[:f.exchanges]),
		finding:  f, plan: r.plan, variant: r.variant, concurrent: r.injector.concurrent(),
		story: r.story[:f.exchanges], transcript: r.transcript[:r.story[f.exchanges-1].sent],
	}
	for _, x := range r.story[:f.exchanges] {
		if loss := x.aftermath.Loss; loss != nil {
			out.Dropped = append(out.Dropped, loss.Dropped...)
			out.Lost = append(out.Lost, loss.Lost...)
			out.OnlyPOSIX = out.OnlyPOSIX || loss.OnlyPOSIX && r.variant.posix
			out.Assumption = cmp.Or(out.Assumption, loss.Assumption)
		}
		if x.hasIOError() && x.hit != nil && x.hit.Kind == powerfs.Fsync {
			out.FailedFsync = fmt.Sprintf("%s, in %s", x.reply.Call, requestName(x.request))
		}
	}
	out.Fsyncs, out.NoFsyncInTime = missingFsyncs(out.story)
	out.Conditions, out.Fault = r.conditions(out.story)
	if r.plan.armed {
		out.FaultStep, out.Call, out.calls = r.plan.step, strings.Join(r.calls, nextCall), r.calls
	}
	out.Conditions += r.variant.conditions()
	return out
}

// conditions describes the faults of the run's story, and returns their name.
func (r *run) conditions(story []exchange) (text, name string) {
	p := r.plan
	if p.fault == fullDisk {
		return fmt.Sprintf("on a disk that fills after step 1, with %d bytes free", p.free), p.fault.name
	}
	if !p.armed {
		text, name = conditionsBetweenSteps(story)
		if p.long != "" {
			text += fmt.Sprintf(", where the last message of step %d is longer than a page", p.step)
		}
		return text, name
	}
	text, name = fmt.Sprintf("after %s in step %d (%s)", p.fault.text, p.step, stepName(r.Steps[p.step])), p.fault.name
	if p.second != nil {
		name += "+" + string(p.second.Kind)
	}
	switch {
	case p.second == nil:
	case p.second.Kind == adapter.ErrorAtCall:
		text += " and an I/O error in the recovery"
	case p.killsRecovery:
		text += " and a crash in the recovery"
	default:
		text += " and another in the recovery"
	}
	if p.long != "" {
		text += ", whose last message is longer than a page"
	}
	if p.reboots {
		text += ", with a reboot at the restart"
	}
	if p.fault == crashThenPowerLoss {
		text += ", where later crashes lose power"
	}
	return text, name
}

func conditionsBetweenSteps(story []exchange) (text, name string) {
	text, name = "without a fault", noFault
	for _, x := range story {
		if x.request.Do == adapter.Crash && *x.request.Power {
			return "after a power loss between steps", powerLossBetweenSteps
		} else if x.request.Do == adapter.Crash {
			text, name = "after a crash between steps", crashBetweenSteps
		}
	}
	return text, name
}

// needsLongMessage reports whether the same run passes with short messages. Only a run without a fault at a call tells that.
func (f Failure) needsLongMessage() bool { return f.plan.long != "" && !f.plan.armed }

// violates reports whether the failure counts in the row of a guarantee.
func (f Failure) violates(g vectors.Guarantee) bool {
	return f.Guarantee == g || g == vectors.DurableAppends && f.finding.losesAppend && f.finding.blamed == ""
}
