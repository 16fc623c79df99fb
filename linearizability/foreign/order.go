package foreign

import (
	"cmp"
	"slices"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/history"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// mark holds the data of an event that is needed to sort events and to pair calls with returns, in
// any file format.
type mark struct {
	time         stamp
	instant      int64 // set by rank
	process      int   // index in Reader.processes
	item         int   // index of the event's other data in Reader.ops or Reader.jepsen
	line, column int
	labels       labelSet
	kind         history.Type

	// The remaining fields are used for JSON lines.
	f               uint8 // index in jsonl.Functions
	accepted, again bool
	partition       op.Partition
	intent          op.Generation
	request         operation.Fields // the request fields present in the event
}

func (m *mark) returns() bool { return m.kind == history.OK || m.kind == history.Fail }

// byTime orders events by time, and those of equal time as they were written.
func byTime(a, b *mark) int {
	if c := a.time.compare(b.time); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(a.line, b.line), cmp.Compare(a.column, b.column))
}

// noProcess is a process index that stands for "no process".
const noProcess = -1

// rank assigns the logical times 1, 2, ... to events that are already sorted with byTime.
//
// Among events with equal timestamps, calls come before returns, so that their operations count as
// concurrent.
//
// Setting processOrder makes an exception for a process that returns and calls again at one
// timestamp. Its events stay in file order, between the other processes' calls and their returns.
// Only one process per timestamp gets this exception. With two, one's return would have to precede
// the other's call, an order that the file does not imply.
func (r *Reader) rank(marks []*mark, processOrder bool) {
	times := make([]stamp, 0, len(marks))
	for len(marks) > 0 {
		n := 1
		for n < len(marks) && marks[n].time.compare(marks[0].time) == 0 {
			n++
		}
		tied, ordered := marks[:n], noProcess
		if processOrder && n > 1 {
			ordered = r.firstToCallAgain(tied)
		}
		number := func(selected func(*mark) bool) {
			for _, m := range tied {
				if selected(m) {
					times = append(times, m.time)
					m.instant = int64(len(times))
				}
			}
		}
		number(func(m *mark) bool { return m.process != ordered && m.kind == history.Invoke })
		number(func(m *mark) bool { return m.process == ordered })
		number(func(m *mark) bool { return m.process != ordered && m.kind != history.Invoke })
		marks = marks[n:]
	}
	r.source.times, r.source.clock = times, r.clock
}

// firstToCallAgain takes events with equal timestamps, and returns the first process that both finishes
// an operation and starts its next one among them. Only one such process can keep its two operations in
// order. For any others they count as concurrent, and a note tells the user how often.
func (r *Reader) firstToCallAgain(tied []*mark) int {
	first, returned := noProcess, map[int]bool{}
	for _, m := range tied {
		if m.returns() {
			returned[m.process] = true
		}
		if m.kind != history.Invoke || !returned[m.process] {
			continue
		}
		if first == noProcess {
			first = m.process
		} else if m.process != first {
			r.notes.count(unorderedCalls)
		}
	}
	return first
}

// useTimesAsInstants tries to use the file's timestamps unchanged as the logical times that order the
// events, instead of numbering the events 1, 2, .... It reports whether it could, which requires distinct
// positive integers. The times then match those from the parser of purgelab's own format.
func useTimesAsInstants(marks []*mark) bool {
	var last int64
	for _, m := range marks {
		if m.time.text != 0 || m.time.whole <= last || m.time.whole == operation.Never {
			return false
		}
		m.instant, last = m.time.whole, m.time.whole
	}
	return true
}

// span pairs an invocation with its completion. end is nil if there is no completion.
type span struct{ call, end *mark }

// pair matches invocations with completions, and returns them in call order. The argument function
// returns an event's operation name (its field f).
func (r *Reader) pair(marks []*mark, function func(*mark) string) ([]span, error) {
	spans := make([]span, 0, len(marks)/2)
	open := make([]int, len(r.processes.all)) // by process: 1 + index in spans, or 0 if idle
	for i, m := range marks {
		at := open[m.process]
		switch {
		case at == 0 && m.kind == history.Invoke:
			spans = append(spans, span{call: m})
			open[m.process] = len(spans)
			continue
		case at == 0:
			return nil, r.notInvoked(m, marks[i+1:], function(m))
		}
		call := spans[at-1].call
		if m.kind == history.Invoke {
			return nil, r.errorAt(m.line, m.column, "process %s invokes again before its %s of line %d has completed",
				r.processOf(m), function(call), r.fileLine(call.line))
		}
		if function(call) != function(m) {
			return nil, r.errorAt(m.line, m.column, "f: expected %s as invoked at line %d, got %s",
				function(call), r.fileLine(call.line), function(m))
		}
		spans[at-1].end, open[m.process] = m, 0
	}
	slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(a.call.instant, b.call.instant) })
	return spans, nil
}

// notInvoked explains a completion that has no invocation before it in time.
func (r *Reader) notInvoked(end *mark, later []*mark, f string) error {
	for _, m := range later {
		if m.process == end.process && m.kind == history.Invoke && m.line < end.line && m.time.compare(end.time) > 0 {
			return r.errorAt(end.line, end.column, "time: %[3]s is earlier than the invoke at line %[1]d, which has time %[2]s",
				r.fileLine(m.line), r.clock.text(m.time), r.clock.text(end.time))
		}
	}
	return r.errorAt(end.line, end.column, "process %s: the %s event of %s has no matching invoke", r.processOf(end), end.kind, f)
}

func (r *Reader) processOf(m *mark) string { return excerpt.Value(r.processes.all[m.process].text) }
