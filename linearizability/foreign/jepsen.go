package foreign

import (
	"cmp"
	"maps"
	"slices"

	"purgelab/linearizability/history"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// workload converts the operations of Jepsen's kafka workload into Ops. Each send, and each key of
// a poll, becomes one Op with the call and return times of the whole Jepsen operation. It tracks
// consumers as the checker in jepsen.tests.kafka does.
type workload struct {
	*Reader
	ops       []operation.Op
	consumers []consumer // by process index
	failed    map[message]bool
	// sends holds the key of each send, by its index in ops.
	sends map[int]topicKey
	// lastEmpty holds the call of the last poll that returned nothing for an assigned key, and lastBlank that of the last
	// wholly empty poll of a consumer that may have had any key.
	lastEmpty map[topicKey]int64
	lastBlank int64
}

// consumer maps each key (a partition, in Jepsen's terms) to the position at which the consumer's
// next poll of that key must begin. It is nil for a consumer that subscribed instead of assigning
// its keys: a rebalance can move such a consumer at any time, so its positions are unknown.
type consumer map[topicKey]cursor

// topicKey identifies a partition by the topic of its operation, which is usually empty, and by its key.
type topicKey struct {
	topic string
	key   int
}

func (w *workload) keyOf(s span, key int) topicKey {
	return topicKey{w.topics.name(w.topics.ofSpan(s)), key}
}

// cursor is where a consumer's next poll of a key must begin. The zero value allows any position.
type cursor struct {
	after   *operation.Position
	atStart bool
}

type message struct {
	key     topicKey
	payload op.Payload
}

func (r *Reader) finishJepsen() ([]operation.Op, error) {
	w := &workload{Reader: r, consumers: make([]consumer, len(r.processes.all)), failed: map[message]bool{}}
	w.sends, w.lastEmpty = map[int]topicKey{}, map[topicKey]int64{}
	marks := r.marks.pointers()
	if err := w.order(marks); err != nil {
		return nil, err
	}
	spans, err := r.pair(marks, func(m *mark) string { return w.event(m).f })
	if err != nil {
		return nil, err
	}
	w.findFailedSends(spans)
	w.ops = make([]operation.Op, 0, len(spans))
	for _, s := range spans {
		switch w.event(s.call).f {
		case "send", "poll", "txn":
			if err := w.transaction(s); err != nil {
				return nil, err
			}
		case "assign":
			w.assign(s)
		case "subscribe":
			if s.outcome() != history.Fail {
				w.consumers[s.call.process] = nil
			}
		case "crash":
			w.consumers[s.call.process] = nil
		default:
			r.notes.count(adminOperations)
		}
	}
	for i, key := range w.sends {
		w.ops[i].Missed = w.ops[i].Return < max(w.lastEmpty[key], w.lastBlank)
	}
	return w.ops, nil
}

func (w *workload) event(m *mark) *jepsenEvent { return w.jepsen.at(m.item) }

func (s span) outcome() history.Type {
	if s.end == nil {
		return history.Info
	}
	return s.end.kind
}

// order sorts the events of a Jepsen history and assigns their logical times. Jepsen logs events in
// real-time order, so they are normally sorted by :index, or left in file order. They are sorted by
// timestamp only if several files are merged, or if there is no usable :index and the timestamps go
// backwards.
func (w *workload) order(marks []*mark) error {
	untimed := slices.IndexFunc(marks, func(m *mark) bool { return !w.event(m).timed })
	merged := len(w.source.files) > 1
	if merged && untimed >= 0 {
		return w.errorAt(marks[untimed].line, marks[untimed].column, "time: required on every event of merged files")
	}
	indexed := !merged && w.sortByIndex(marks)
	monotonic := slices.IsSortedFunc(marks, func(a, b *mark) int { return a.time.compare(b.time) })
	if merged || !indexed && untimed < 0 && !monotonic {
		slices.SortFunc(marks, byTime)
		w.rank(marks, true)
		return nil
	}
	w.source.clock, w.source.untimed = w.clock, untimed >= 0 || !monotonic
	for i, m := range marks {
		m.instant = int64(i + 1)
		if untimed < 0 {
			w.source.times = append(w.source.times, m.time)
		}
	}
	return nil
}

// sortByIndex sorts the events by their :index, and returns false if they do not all have a
// distinct one.
func (w *workload) sortByIndex(marks []*mark) bool {
	if slices.ContainsFunc(marks, func(m *mark) bool { return w.event(m).index == nil }) {
		return false
	}
	byIndex := func(a, b *mark) int { return cmp.Compare(*w.event(a).index, *w.event(b).index) }
	sorted := slices.SortedFunc(slices.Values(marks), byIndex)
	for i := 1; i < len(sorted); i++ {
		if byIndex(sorted[i-1], sorted[i]) == 0 {
			return false
		}
	}
	copy(marks, sorted)
	return true
}

func (w *workload) findFailedSends(spans []span) {
	for _, s := range spans {
		for _, step := range w.event(s.call).steps {
			if step.send && s.outcome() == history.Fail {
				w.failed[message{w.keyOf(s, step.batches[0].key), step.batches[0].records[0].Payload}] = true
			}
		}
	}
}

// assign handles Jepsen's assign operation. Keys that stay assigned keep their position, unless
// the operation seeks to the beginning.
func (w *workload) assign(s span) {
	e, old := w.event(s.call), w.consumers[s.call.process]
	done := s.outcome() == history.OK
	if s.outcome() == history.Fail || !done && old == nil {
		return
	}
	rewinds := e.rewinds || s.end != nil && w.event(s.end).rewinds
	next := consumer{}
	for _, assigned := range e.assigned {
		if key := w.keyOf(s, assigned); rewinds {
			next[key] = cursor{atStart: done}
		} else {
			next[key] = old[key]
		}
	}
	w.consumers[s.call.process] = next
}

// transaction adds the sends and polls of one Jepsen operation to the history.
func (w *workload) transaction(s span) error {
	invoked, completed := w.event(s.call), &jepsenEvent{}
	if s.end != nil {
		completed = w.event(s.end)
	}
	committed := s.outcome() == history.OK
	if committed && len(completed.steps) != len(invoked.steps) {
		return w.errorAt(s.end.line, s.end.column, "value: expected %d micro-operations as invoked at line %d, got %d",
			len(invoked.steps), w.fileLine(s.call.line), len(completed.steps))
	}
	if invoked.f == "txn" {
		w.notes.count(transactions)
	}
	sent, moved := map[int]bool{}, consumer{}
	for i, step := range invoked.steps {
		var result microOp
		if i < len(completed.steps) {
			result = completed.steps[i]
		}
		if committed {
			step = result
		}
		if committed && !step.send {
			w.addEmptyKeys(s, step)
		}
		switch {
		case step.send:
			b := step.batches[0]
			w.send(s, b, sent[b.key])
			sent[b.key] = true
		case result.send || len(result.batches) == 0:
			w.notes.count(emptyPolls)
		default:
			for _, b := range result.batches {
				w.poll(s, b, moved)
			}
		}
	}
	// The consumer of an operation that did not commit must return to where it was.
	if c := w.consumers[s.call.process]; c != nil && committed {
		maps.Copy(c, moved)
	}
	return nil
}

// addEmptyKeys records the keys for which a successful poll returned nothing.
func (w *workload) addEmptyKeys(s span, poll microOp) {
	assigned := w.consumers[s.call.process]
	if assigned == nil && len(poll.batches) == 0 {
		w.lastBlank = max(w.lastBlank, s.call.instant)
	}
	for key := range assigned {
		if !slices.ContainsFunc(poll.batches, func(b batch) bool { return b.key == key.key }) {
			w.lastEmpty[key] = max(w.lastEmpty[key], s.call.instant)
		}
	}
}

func (w *workload) add(s span, f string, key int) *operation.Op {
	w.topics.assign(len(w.ops), w.topics.ofSpan(s))
	w.ops = append(w.ops, operation.Op{
		Process: w.processes.number(s.call.process), F: f, Partition: op.Partition(w.partitions.number(key)),
		Call: s.call.instant, Return: operation.Never, Line: s.call.line, Column: s.call.column,
	})
	return &w.ops[len(w.ops)-1]
}

func (w *workload) send(s span, b batch, follows bool) {
	w.sends[len(w.ops)] = w.keyOf(s, b.key)
	o := w.add(s, operation.Append, b.key)
	o.Ask.Payloads, o.Follows = []op.Payload{b.records[0].Payload}, follows
	switch s.outcome() {
	case history.OK:
		o.Outcome, o.Return, o.Answer.Position = operation.Answered, s.end.instant, b.records[0].At
	case history.Fail:
		o.Outcome, o.Return = operation.NoEffect, s.end.instant
	}
}

// poll adds to the history the records that a Jepsen poll returned for one partition. The last
// argument tracks the consumer's positions within the current transaction, and is updated.
//
// Polls of uncommitted transactions are added too. Such a poll is skipped if it read the record of
// a failed send, because an uncommitted transaction is allowed to do that.
func (w *workload) poll(s span, b batch, moved consumer) {
	key := w.keyOf(s, b.key)
	from, ok := moved[key]
	if !ok {
		from = w.consumers[s.call.process][key]
	}
	moved[key] = cursor{after: b.records[len(b.records)-1].At}
	failed := func(r operation.Record) bool { return w.failed[message{key, r.Payload}] }
	if s.outcome() != history.OK && slices.ContainsFunc(b.records, failed) {
		w.notes.count(abortedReads)
		return
	}
	contiguous := len(b.records)
	if slices.Contains(w.event(s.end).rebalanced, b.key) {
		from, contiguous = cursor{}, 1
	}
	for records := range slices.Chunk(b.records, contiguous) {
		o := w.add(s, operation.Poll, b.key)
		o.Outcome, o.Return, o.Before, o.FromStart = operation.Answered, s.end.instant, from.after, from.atStart
		o.Ask = operation.Ask{Strategy: op.AtOffset, At: records[0].At, Max: new(uint32(len(records)))}
		o.Answer = operation.Answer{Position: records[0].At, Records: records}
	}
}
