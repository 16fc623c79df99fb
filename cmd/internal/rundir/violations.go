package rundir

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"purgelab/impl/observe"
	"purgelab/internal/text"
	"purgelab/linearizability/report"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/guarantee"
	"purgelab/linearizability/run/invariant"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/op"
)

// These patterns extract the partition of a non-linearizable history and the line of a rejected
// trace from a violation's reason, because run.json has no fields for them.
var (
	historyReason = regexp.MustCompile(`^partition (\d+): (.*)`)
	traceReason   = regexp.MustCompile(`^line (\d+) of `)
)

// violations returns the first violation of each property, in the terminal's order. One
// without a time, such as a stuck replica, is placed at the end of the run.
func (r *Run) violations() []report.Violation {
	var out []report.Violation
	for _, x := range r.record.Failures() {
		v := report.Violation{
			Property: x.Property, Reason: text.Reason(x.Property, x.Reason), Replay: r.record.ReplayOf(x.Property),
			At: r.record.Millis, Partition: report.AnyPartition,
		}
		if cause := r.record.Causes[x.Property]; cause != "" {
			v.Expected, v.Cause = true, invariant.Explain(cause)
		} else if r.record.Causes == nil { // the run's release knew only the matrix
			v.Expected = guarantee.Listed(guarantee.SubjectOf(&r.record.Settings), x.Property)
		}
		switch seen := r.record.First(x.Property); {
		case seen != nil:
			describeInvariant(&v, seen)
		case x.Property == run.TraceAccepted:
			r.placeInTrace(&v)
		case len(x.Shown) > 0:
			placeInHistory(&v, x.Shown)
		}
		if r.lost != nil && r.lost.Property == x.Property {
			v.Lost = lostOnPage(r.lost)
		}
		v.Finding = finding(&v, r.record.First(x.Property))
		out = append(out, v)
	}
	return out
}

func describeInvariant(v *report.Violation, seen *invariant.Violation) {
	v.Check, v.Action, v.Request = seen.Check, seen.Action, seen.Request
	v.Want, v.Got, v.Error = seen.Expected, seen.Actual, seen.Error
	v.Generation, v.Replica, v.Answered = seen.Generation, seen.Replica, seen.Replica == 0 && !seen.Cluster
	if !seen.Final {
		v.At = seen.At
	}
	if !seen.Final || !seen.Cluster && !seen.Plane {
		v.Partition = int(seen.Partition)
	}
	if !seen.Plane {
		v.Ops = slices.DeleteFunc([]op.Number{seen.Op, seen.OtherOp}, func(n op.Number) bool { return n == 0 })
	}
}

func placeInHistory(v *report.Violation, shown []verdict.Shown) {
	if m := historyReason.FindStringSubmatch(v.Reason); m != nil {
		v.Partition, _ = strconv.Atoi(m[1])
		class, note, _ := strings.Cut(m[2], ": ")
		if promise := (&broker.Violation{Class: broker.Class(class)}).Promise(); promise != "" {
			v.Class, v.Promise, v.Reason = class, promise, "partition "+m[1]+": "+note
		}
	}
	for _, s := range shown {
		s.Call, s.Return = s.Call/1000, s.Return/1000
		v.Shown, v.At = append(v.Shown, s), max(s.Call, s.Return)
	}
}

func (r *Run) placeInTrace(v *report.Violation) {
	m := traceReason.FindStringSubmatch(v.Reason)
	if m == nil {
		return
	}
	rejected, _ := strconv.Atoi(m[1])
	line := 1 // the header
	for e, err := range r.events {
		if err != nil {
			return // reported later, when the page reads the trace again
		}
		line++
		if line == rejected {
			*v = Rejected(*v, line, e)
			return
		}
	}
}

// Rejected returns a copy of the violation v that points at the trace event which the specification
// rejected. e is that event, and line is its line number in the trace file.
func Rejected(v report.Violation, line int, e observe.Event) report.Violation {
	v.At, v.Partition, v.Replica, v.Event = e.Time, int(e.Partition), e.Replica, line-1
	v.Generation = e.Generation
	if e.Op != 0 {
		v.Ops = []op.Number{e.Op}
	}
	return v
}
