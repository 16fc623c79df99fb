package run

import (
	"purgelab/impl/observe"
	"purgelab/linearizability/run/invariant"
	"purgelab/model/op"
	"purgelab/traces"
)

// tracer passes events to the invariant checker and records them for the trace. The commit of an op
// is reported many times: by every replica, and again after each restart. tracer records the first
// report, and a later one only if it disagrees with the first.
type tracer struct {
	check    *invariant.Checker
	coverage *coverageCounter
	keep     bool
	events   []observe.Event
	first    [][]committed       // the first commit seen, by partition and op number
	in       []int               // current incarnation, by partition
	replies  []traces.ReplyIndex // by partition
}

// committed holds the fields of a committed log entry on which all replicas must agree.
type committed struct {
	term      uint64
	kind, key string
	offset    op.Offset
	count     int
}

// Observe implements observe.Sink. It passes a replica's event to the invariant checker and, if
// t.keep is set, records the run's trace.
func (t *tracer) Observe(e observe.Event) {
	t.check.Observe(e)
	t.coverage.observe(&e)
	if !t.keep {
		return
	}
	if i := &t.in[e.Partition]; e.Action == observe.NewIncarnation && e.Count > *i {
		// The new incarnation reuses the op numbers from here on.
		of := &t.first[e.Partition]
		*i, *of = e.Count, (*of)[:min(len(*of), int(e.Op)+1)]
	}
	if e.Action == observe.Commit {
		of := &t.first[e.Partition]
		for int(e.Op) >= len(*of) {
			*of = append(*of, committed{})
		}
		said := committed{e.Term, e.Kind, e.Key, e.Offset, e.Count}
		if (*of)[e.Op] == said {
			return
		}
		if (*of)[e.Op].term == 0 {
			(*of)[e.Op] = said
		}
	}
	t.replies[e.Partition].Follow(&e)
	t.events = append(t.events, e)
}

// ObserveJournal implements observe.JournalSink. Only the trace needs these events.
func (t *tracer) ObserveJournal(e observe.Event) {
	if t.keep {
		t.events = append(t.events, e)
	}
}
