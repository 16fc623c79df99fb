package report

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Checked returns the report's section for a history file whose linearizability was checked. The
// argument unit is Microseconds if the file's times are known to be microseconds, and otherwise
// Order. The caller adds the name, the verdict and the replay command.
func Checked(h *contract.History, partitions []check.Result, unit Unit) Run {
	ops := h.Operations()
	clock := clockOf(h, ops, unit)
	r := Run{Timeline: Timeline{Unit: unit, ReadOperations: func(yield func(Operation, error) bool) {
		for i := range ops {
			o := recorded(h, &ops[i], unit, clock)
			if !yield(o, nil) {
				return
			}
		}
	}}}
	for _, p := range partitions {
		for _, found := range p.Violations {
			v := Violation{
				Property: check.Property, Class: string(found.Class), Promise: found.Promise, Partition: int(p.Partition),
				Reason: strings.TrimPrefix(found.Reason, string(found.Class)+": "),
			}
			for _, s := range found.Shown {
				v.Shown = append(v.Shown, retimed(s, unit, clock))
			}
			last := v.Shown[len(v.Shown)-1]
			v.At = max(last.Call, last.Return)
			r.Violations = append(r.Violations, v)
		}
	}
	slices.SortStableFunc(r.Violations, func(a, b Violation) int { return cmp.Compare(a.At, b.At) })
	return r
}

// Basis returns the lines of a report that say what a verdict rests on: what the history exercised,
// and what could not be checked. They are entries for Run.Settings. evidence may be nil.
func Basis(evidence *check.Evidence, notChecked []contract.NotJudged) []Setting {
	var out []Setting
	if evidence != nil {
		out = append(out, Setting{Name: "evidence:", Value: evidence.String()})
	}
	for _, n := range notChecked {
		out = append(out, Setting{Name: "not checked:", Value: n.String()})
	}
	return out
}

// clockOf returns a function that converts a history's logical times into timeline times in the
// given unit.
func clockOf(h *contract.History, ops []operation.Op, unit Unit) func(instant int64) int64 {
	if unit != Order {
		return func(instant int64) int64 {
			t, _ := strconv.ParseInt(h.TimeText(instant), 10, 64)
			return t
		}
	}
	instants := make([]int64, 0, 2*len(ops))
	for i := range ops {
		instants = append(instants, ops[i].Call, ops[i].Return)
	}
	slices.Sort(instants)
	instants = slices.Compact(instants)
	return func(instant int64) int64 {
		i, _ := slices.BinarySearch(instants, instant)
		return int64(i + 1)
	}
}

// retimed converts an operation's call and return times into positions on the page's timeline. If
// the timeline shows only the order of events (unit Order), the original times are kept as labels.
func retimed(s verdict.Shown, unit Unit, clock func(int64) int64) verdict.Shown {
	if _, _, s.CallTime, s.ReturnTime = s.Labels(); unit != Order {
		s.CallTime, s.ReturnTime = "", ""
	}
	if s.Call = clock(s.Call); s.Return > 0 {
		s.Return = clock(s.Return)
	}
	return s
}

// recorded converts operation x of history h into the form that the HTML report displays.
func recorded(h *contract.History, x *operation.Op, unit Unit, clock func(int64) int64) Operation {
	outcome, code := x.Outcome, x.Answer.Code
	o := Operation{
		Process: x.Process, Partition: int(x.Partition), Name: x.F, Line: x.Line, Start: x.Call, End: x.Return,
		Request: x.DescribeRequest(), Reply: x.DescribeAnswer(), Purges: x.F == operation.DeleteRecords, removal: removalOf(x, &x.Answer),
	}
	o.Generation, o.ProcessName, o.PartitionName = -1, h.ProcessName(o.Process), h.PartitionName(op.Partition(o.Partition))
	if o.File, o.Line = h.Locate(o.Line); o.File == h.Path {
		o.File = ""
	}
	if unit == Order {
		o.CallTime, o.ReturnTime = h.TimeText(o.Start), h.TimeText(o.End)
	}
	if o.End == operation.Never {
		o.End, o.ReturnTime = o.Start, "never"
	}
	o.Start, o.End = clock(o.Start), clock(o.End)
	switch {
	case outcome == operation.Unknown:
		o.Outcome = "info"
	case outcome == operation.NoEffect:
		o.Outcome = "fail"
	case code != op.OK:
		o.Outcome = "error"
	default:
		o.Outcome = "ok"
	}
	return o
}
