package play

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/inject"
	"purgelab/traces/vectors/driver/powerloss"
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
	Finding Finding `json:"-"`
	Plan    Plan    `json:"-"`
	Variant Variant `json:"-"`

	Calls []string `json:"-"` // the names of the calls at which its faults have fallen

	// Concurrent is set if the log makes calls from background threads.
	Concurrent bool `json:"-"`
	// These are set once an Observer has got it.
	listing
	Signature string `json:"-"` // see signatureOf
	taken     bool
	// Both end with the request that shows the failure.
	Story      []Exchange           `json:"-"`
	Transcript []inject.SentRequest `json:"-"`
}

// rank orders failures by the faults that they need.
func (f Failure) rank() int {
	switch {
	case f.Fault == NoFault:
		return 0
	case f.OnlyPOSIX, f.Assumption != "":
		return 7
	case f.Fault == CrashBetweenSteps:
		return 1
	case f.Fault == PowerLossBetweenSteps:
		return 3
	case f.Plan.Second != nil:
		return 6
	case f.Plan.Fault == ProcessCrash:
		return 2
	case f.Plan.Fault == ioError, f.Plan.Fault == FullDisk:
		return 5
	}
	return 4
}

// Plainer orders the failures that need fewer faults first, and then the shorter ones.
func Plainer(a, b Failure) int {
	return cmp.Or(
		cmp.Compare(a.rank(), b.rank()), compareBools(a.Variant.filled(), b.Variant.filled()),
		cmp.Compare(a.Step, b.Step), cmp.Compare(a.Case, b.Case),
		compareBools(a.Finding.secondary, b.Finding.secondary),
		cmp.Compare(slices.Index(guarantees, a.Guarantee), slices.Index(guarantees, b.Guarantee)),
		cmp.Compare(slices.Index(faults, a.Plan.Fault), slices.Index(faults, b.Plan.Fault)),
		cmp.Compare(a.Plan.Long, b.Plan.Long), cmp.Compare(a.Plan.Call, b.Plan.Call), cmp.Compare(a.Plan.Loss.Index, b.Plan.Loss.Index),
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
	NoFault               = "none"
	CrashBetweenSteps     = "crash-between-steps"
	PowerLossBetweenSteps = "power-loss-between-steps"
)

// nextCall separates the calls of two faults.
const nextCall = ", then "

// failure describes a finding of the run for the report.
func (r *run) failure(f Finding) Failure {
	out := Failure{
		Case: r.Name, Step: f.Step, Guarantee: f.reportedAs(), Symptom: cmp.Or(f.title, f.Symptom), Expected: f.expected, Found: f.Found,
		Requests: storyText(r.story[:f.exchanges]),
		Finding:  f, Plan: r.plan, Variant: r.variant, Concurrent: r.injector.Concurrent(),
		Story: r.story[:f.exchanges], Transcript: r.transcript[:r.story[f.exchanges-1].sent],
	}
	for _, x := range r.story[:f.exchanges] {
		if loss := x.Aftermath.Loss; loss != nil {
			out.OnlyPOSIX = out.OnlyPOSIX || loss.OnlyPOSIX && r.variant.posix
			out.Assumption = cmp.Or(out.Assumption, loss.Assumption)
		}
		if x.HasIOError() && x.Hit != nil && x.Hit.Kind == powerfs.Fsync {
			out.FailedFsync = fmt.Sprintf("%s, in %s", x.Reply.Call, client.RequestName(x.Request))
		}
	}
	losses := powerloss.Describe(DiskRequests(out.Story), r.injector.NeverReads)
	out.Lost, out.Dropped, out.Fsyncs, out.NoFsyncInTime = losses.Lost, losses.Dropped, losses.Missing, losses.NoFsyncInTime
	out.Conditions, out.Fault = r.conditions(out.Story)
	if r.plan.Armed {
		out.FaultStep, out.Call, out.Calls = r.plan.Step, strings.Join(r.calls, nextCall), r.calls
	}
	out.Conditions += r.variant.conditions()
	return out
}

// conditions describes the faults of the run's story, and returns their name.
func (r *run) conditions(story []Exchange) (text, name string) {
	p := r.plan
	if p.Fault == FullDisk {
		return fmt.Sprintf("on a disk that fills after step 1, with %d bytes free", p.free), p.Fault.name
	}
	if !p.Armed {
		text, name = conditionsBetweenSteps(story)
		if p.Long != "" {
			text += fmt.Sprintf(", where the last message of step %d is longer than a page", p.Step)
		}
		return text, name
	}
	text, name = fmt.Sprintf("after %s in step %d (%s)", p.Fault.text, p.Step, stepName(r.Steps[p.Step])), p.Fault.name
	if p.Second != nil {
		name += "+" + string(p.Second.Kind)
	}
	switch {
	case p.Second == nil:
	case p.Second.Kind == adapter.ErrorAtCall:
		text += " and an I/O error in the recovery"
	case p.KillsRecovery:
		text += " and a crash in the recovery"
	default:
		text += " and another in the recovery"
	}
	if p.Long != "" {
		text += ", whose last message is longer than a page"
	}
	if p.Reboots {
		text += ", with a reboot at the restart"
	}
	if p.Fault == CrashThenPowerLoss {
		text += ", where later crashes lose power"
	}
	return text, name
}

func conditionsBetweenSteps(story []Exchange) (text, name string) {
	text, name = "without a fault", NoFault
	for _, x := range story {
		if x.Request.Do == adapter.Crash && *x.Request.Power {
			return "after a power loss between steps", PowerLossBetweenSteps
		} else if x.Request.Do == adapter.Crash {
			text, name = "after a crash between steps", CrashBetweenSteps
		}
	}
	return text, name
}

// NeedsLongMessage reports whether the same run passes with short messages. Only a run without a fault at a call tells that.
func (f Failure) NeedsLongMessage() bool { return f.Plan.Long != "" && !f.Plan.Armed }

// Violates reports whether the failure counts in the row of a guarantee.
func (f Failure) Violates(g vectors.Guarantee) bool {
	return f.Guarantee == g || g == vectors.DurableAppends && f.Finding.losesAppend && f.Finding.Blamed == ""
}

// signatureOf returns a text that is equal for failures which differ only in their case, their step and their numbers.
// Finding a cause takes several runs, so the driver does it once for each signature.
func signatureOf(f Failure) string {
	if f.Known { // it needs no cause
		return f.Entry.Failure.String()
	}
	var events []string
	for _, x := range f.Story {
		if x.Reply.Reached {
			events = append(events, fmt.Sprintf("%s %s %s %t", client.RequestName(x.Request), x.CallPattern(), x.Reply.Result, x.Acknowledged))
		}
		if x.NoRoom != "" {
			events = append(events, client.RequestName(x.Request)+" "+x.NoRoom)
		}
		for _, lost := range x.Lost() {
			events = append(events, fmt.Sprintf("%s %s %s", lost.Fate, lost.Kind, inject.FilePattern(lost.Path)))
		}
	}
	slices.Sort(events)
	return fmt.Sprintln(f.Guarantee, f.Symptom, f.Finding.ErrorPattern(), f.Fault, f.Plan.Reboots, f.OnlyPOSIX, f.Finding.losesAppend,
		f.NeedsLongMessage(), slices.Compact(events))
}
