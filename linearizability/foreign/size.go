package foreign

import (
	"github.com/dustin/go-humanize"

	"purgelab/linearizability/internal/form"
	"purgelab/model/operation"
)

// A check's memory grows with the operations and the messages, which compression hides from the limits on bytes. A
// history at either limit needs about 3 GiB.
const (
	maxOperations = 2_000_000
	maxMessages   = 20_000_000 // each mention in a request or a reply counts
)

// size is how much of a history has been read.
type size struct {
	halves   int // of operations, because a Jepsen history has each twice
	messages int
	items    int // the operations and events of the test that halves includes
}

// countEvent checks the limits after an event or a row, at whose position it reports an excess.
func (r *Reader) countEvent(at *form.Value, o *operation.Op) error {
	items := len(r.ops) + len(r.nemesis)
	r.size.halves += 2 * (items - r.size.items)
	r.size.items = items
	r.size.messages += len(o.Ask.Payloads) + len(o.Answer.Records)
	return r.size.check(at)
}

// countJepsenEvent is countEvent for a Jepsen history, in which each send, and each key of a poll, is an operation.
func (r *Reader) countJepsenEvent(at *form.Value, e *jepsenEvent) error {
	halves := len(e.assigned) + len(e.rebalanced)
	for _, step := range e.steps {
		halves += max(1, len(step.batches))
		for _, b := range step.batches {
			r.size.messages += len(b.records)
		}
	}
	r.size.halves += max(1, halves)
	return r.size.check(at)
}

func (s size) check(at *form.Value) error {
	const remedy = "check each partition or topic from a file of its own"
	switch {
	case s.halves > 2*maxOperations:
		return at.Errorf("the history has more than %s operations; %s", humanize.Comma(maxOperations), remedy)
	case s.messages > maxMessages:
		return at.Errorf("the history's requests and replies have more than %s messages; %s", humanize.Comma(maxMessages), remedy)
	}
	return nil
}
