package play

import (
	"cmp"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/fill"
	"purgelab/traces/vectors/driver/judge"
)

// This file writes the steps of the cases on several segments. TLC cannot, because their offsets depend on the log. A
// checkpoint follows each removal, so their outcomes are those that Outcomes.tla gives to a single removal.

// A stepWriter builds a case that begins with some messages.
type stepWriter struct {
	suite string
	steps []vectors.Step
	// now is the view after the steps so far.
	now vectors.Outcome
}

func newStepWriter(suite string, messages []string) *stepWriter {
	w := &stepWriter{suite: suite, now: vectors.Outcome{End: vectors.Int(len(messages)), Messages: slices.Clip(messages), Bookmark: judge.NoBookmark}}
	w.add(vectors.Step{Action: vectors.Init, Ops: []vectors.Op{{Kind: vectors.Append, Messages: messages, Incarnation: 1}}})
	return w
}

// add adds a step that leads to the current view.
func (w *stepWriter) add(s vectors.Step) {
	s.Reply = cmp.Or(s.Reply, vectors.Reply{Result: string(adapter.OK), Start: -1})
	if s.Action != vectors.Crash {
		s.Outcomes = []vectors.Outcome{w.now}
	}
	w.steps = append(w.steps, s)
}

// from returns the current view with any start from first to last.
func (w *stepWriter) from(first, last vectors.Int) vectors.Outcome {
	o := w.now
	o.Start, o.MaxStart, o.Messages = first, last, o.Messages[first-o.Start:]
	return o
}

// remove adds a removal of the messages below an offset, a checkpoint and a restart. A purge removes all messages. The
// removal and the checkpoint get the given number of faults.
func (w *stepWriter) remove(offset int, faults vectors.Int) {
	cut := min(max(vectors.Int(offset), w.now.Start+1), w.now.End)
	op := vectors.Op{Kind: vectors.DeleteRecords, Messages: []string{}, Incarnation: 1, Offset: cut}
	before, after, reply, lastPartial := w.now, w.from(cut, cut), vectors.Reply{Result: string(adapter.OK), Start: cut}, cut-1
	if w.suite == vectors.PurgeSuite {
		op.Kind, op.Offset, op.Generation = vectors.Purge, 0, 1
		after, reply, lastPartial = vectors.Outcome{Bookmark: judge.NoBookmark}, vectors.Reply{}, before.End
	}
	// interrupted lists what a crash can leave. A removal that has not happened needs the given guarantees.
	interrupted := func(undone ...vectors.Guarantee) []vectors.Outcome {
		outcomes := []vectors.Outcome{after, before}
		outcomes[1].Needs = undone
		if before.Start < lastPartial {
			partial := w.from(before.Start+1, lastPartial)
			partial.Needs = append([]vectors.Guarantee{vectors.AtomicRemoval}, undone...)
			outcomes = append(outcomes, partial)
		}
		for i := range outcomes {
			outcomes[i].Redo = []vectors.Int{0}
		}
		return outcomes
	}
	ops, inRemoval, inCheckpoint := []vectors.Op{op}, interrupted(), interrupted(vectors.DurableRemoval)
	w.now = after
	w.add(vectors.Step{Action: vectors.Apply, Ops: ops, Reply: reply, Faults: faults, Interrupted: inRemoval, Resend: ops, Retry: []vectors.Int{0}})
	w.add(vectors.Step{Action: vectors.Checkpoint, Faults: faults, Interrupted: inCheckpoint, Resend: ops})
	w.restart()
}

func (w *stepWriter) restart() {
	w.add(vectors.Step{Action: vectors.Crash})
	w.add(vectors.Step{Action: vectors.Recover})
	w.add(vectors.Step{Action: vectors.Replay})
}

// append adds the append of one batch.
func (w *stepWriter) append(messages ...string) {
	op := vectors.Op{Kind: vectors.Append, Messages: messages, Incarnation: 1}
	w.now.End, w.now.Messages = w.now.End+vectors.Int(len(messages)), append(w.now.Messages, messages...)
	w.add(vectors.Step{Action: vectors.Apply, Ops: []vectors.Op{op}})
}

// keep adds some appends, a checkpoint and a restart.
func (w *stepWriter) keep(batches ...[]string) {
	for _, batch := range batches {
		w.append(batch...)
	}
	w.add(vectors.Step{Action: vectors.Checkpoint})
	w.restart()
}

// segmentSteps returns the steps of a case on a log. Each begins with a restart, and with a view of all messages. One
// removal and its checkpoint get the given number of faults.
func segmentSteps(c Case, log *fill.Segments, faults vectors.Int) []vectors.Step {
	w := newStepWriter(c.Suite, log.Names)
	full := len(log.Rolls)
	if full < minSegments-1 {
		return w.steps
	}
	bounds := slices.Concat([]int{0}, log.Rolls)
	middleOf := func(segment int) int { return (bounds[segment] + bounds[segment+1]) / 2 }
	switch purges := c.Suite == vectors.PurgeSuite; {
	case purges && c.segments == intoTheFirst:
		w.keep([]string{"m0"})
		return w.steps
	case c.segments == toTheBoundary:
		// The message that has rolled is the first of its segment in some logs, and the last in others.
		for offset := log.Rolls[0] - 1; offset <= log.Rolls[0]+1; offset++ {
			w.remove(offset, 0)
		}
		w.keep(log.Refill()...)
		return w.steps
	case purges:
		w.remove(len(log.Names), faults)
	case c.segments == intoTheFirst:
		w.remove(middleOf(0), faults)
		w.remove(middleOf(1), 0)
	case c.segments == acrossTwo:
		w.remove(len(log.Names)-2, faults)
	default:
		w.remove(middleOf(min(2, full-1)), 0)
		w.remove(len(log.Names)-2, faults)
	}
	w.append("m0")
	return w.steps
}
