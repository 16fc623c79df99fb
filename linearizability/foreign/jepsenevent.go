package foreign

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/internal/form"
	"purgelab/linearizability/internal/jsonl"
	"purgelab/model/op"
	"purgelab/model/operation"
)

var (
	jepsenFunctions = []string{"send", "poll", "txn", "assign", "subscribe", "crash", "debug-topic-partitions", "await-topics"}
	// The first requiredJepsenFields of jepsenFields must be present.
	jepsenFields = [...]string{"process", "type", "f", "time", "value", "index", "seek_to_beginning", "rebalance_log"}
)

const requiredJepsenFields = 3

// jepsenEvent is an event of Jepsen's kafka workload. Its keys (Jepsen's word for partitions) are
// stored as indexes into Reader.partitions.
type jepsenEvent struct {
	f          string
	index      *int64
	timed      bool
	steps      []microOp // micro-operations of a send, poll or txn
	rebalanced []int     // keys that were reassigned during the operation
	assigned   []int     // keys of an assign
	rewinds    bool      // the assign seeks to the beginning
}

// microOp is one step of a Jepsen transaction: a poll, or a send of a single record.
type microOp struct {
	send    bool
	batches []batch
}

// batch holds one or more records of one Jepsen key (a partition).
type batch struct {
	key     int
	records []operation.Record
}

// isNemesis reports whether a Jepsen event comes from the nemesis (the fault injector). That is
// the process named nemesis, or any named process that logs an info event with a function that
// clients do not have.
func isNemesis(event *form.Value) bool {
	name, named := fields.Where(event, "process").Name()
	return name == nemesis ||
		named && fields.Where(event, "type").Text == "info" && !slices.Contains(jepsenFunctions, fields.Where(event, "f").Text)
}

func (r *Reader) jepsenEvent(v *form.Value) error {
	if v.Kind != form.Map {
		return v.Errorf("expected the map of an operation, got %s", v.Kind)
	}
	if isNemesis(v) {
		r.notes.count(nemesisRows)
		return nil
	}
	var values [len(jepsenFields)]*form.Value
	if _, err := r.decoder.Pick(v, jepsenFields[:], values[:]); err != nil {
		return err
	}
	if i := slices.Index(values[:requiredJepsenFields], nil); i >= 0 {
		return v.Errorf("%s: required on every event", jepsenFields[i])
	}
	process, kind, f, time := values[0], values[1], values[2], values[3]
	value, index, seek, rebalances := values[4], values[5], values[6], values[7]
	eventType, err := fields.OneOf("type", kind, jsonl.Types)
	if err != nil {
		return err
	}
	m, err := r.addMark(v, process, history.Type(eventType), time)
	if err != nil {
		return err
	}
	m.labels = r.eventLabels(v, "value", "rebalance_log")
	function, err := fields.OneOf("f", f, jepsenFunctions)
	if err != nil {
		return err
	}
	m.item = r.jepsen.len
	e := r.jepsen.add()
	e.f, e.timed, e.rebalanced = jepsenFunctions[function], time != nil, r.rebalancedKeys(rebalances)
	if index != nil {
		e.index = new(int64)
		if err := fields.Signed(index, e.index); err != nil {
			return fields.About("index", err)
		}
	}
	return cmp.Or(r.jepsenValue(e, m.kind, v, value, seek), r.countJepsenEvent(v, e))
}

// jepsenValue reads the fields of the event v that depend on its function. Either of them may be nil.
func (r *Reader) jepsenValue(e *jepsenEvent, kind history.Type, v, value, seek *form.Value) error {
	switch e.f {
	case "assign":
		e.assigned = r.keys(value)
		if seek != nil {
			return fields.About("seek-to-beginning?", fields.Truth(seek, &e.rewinds))
		}
	case "send", "poll", "txn":
		if value != nil && value.Kind == form.Seq {
			return r.microOps(value, &e.steps)
		}
		if kind == history.Invoke || kind == history.OK {
			return fields.Where(v, "value").Errorf("value: expected a list of [:send k v] and [:poll]")
		}
	}
	return nil
}

// key registers a Jepsen key (a partition) and returns its index. 5 and "5" are the same key,
// because JSON quotes the keys of maps.
func (r *Reader) key(v *form.Value) int {
	name, ok := v.Name()
	if !ok {
		name = v.String()
	}
	return r.partitions.index(name, 0, math.MaxUint32)
}

// keys reads a collection of Jepsen keys (partitions), which may be nil.
func (r *Reader) keys(v *form.Value) (keys []int) {
	for i := range orZero(v).Items {
		keys = append(keys, r.key(&v.Items[i]))
	}
	return keys
}

// rebalancedKeys reads the Jepsen keys (partitions) in a log of consumer rebalances. The log has the
// form [{:keys [k ...]} ...], or is nil.
func (r *Reader) rebalancedKeys(log *form.Value) (keys []int) {
	for i := range orZero(log).Items {
		keys = append(keys, r.keys(log.Items[i].Get("keys"))...)
	}
	return keys
}

// microOps reads a list of micro-operations, or a single one without the list.
func (r *Reader) microOps(v *form.Value, to *[]microOp) error {
	if len(v.Items) > 0 && v.Items[0].Kind != form.Seq {
		*to = make([]microOp, 1)
		return r.microOp(v, &(*to)[0])
	}
	return fields.List(v, to, r.microOp)
}

func (r *Reader) microOp(v *form.Value, to *microOp) (err error) {
	switch items := v.Items; {
	case len(items) > 0 && items[0].Text == "poll":
		return r.polled(v, to)
	case len(items) == 3 && items[0].Text == "send" && items[1].Kind != form.Nil:
		var sent operation.Record
		if items[2].Kind == form.Seq {
			err = offsetAndValue(&items[2], &sent)
		} else {
			sent.Payload = printed(&items[2])
		}
		*to = microOp{send: true, batches: []batch{{r.key(&items[1]), []operation.Record{sent}}}}
		return err
	}
	return v.Errorf("expected [:send k v] or [:poll], got %s", v)
}

// polled reads [:poll] or [:poll {k [[offset value] ...]}].
func (r *Reader) polled(v *form.Value, to *microOp) error {
	if len(v.Items) == 1 {
		return nil
	}
	byKey := &v.Items[1]
	if len(v.Items) != 2 || byKey.Kind != form.Map && byKey.Kind != form.Nil {
		return v.Errorf("expected [:poll {k [[offset value] ...]}], got %s", v)
	}
	for i := 0; i < len(byKey.Items); i += 2 {
		b, pairs := batch{key: r.key(&byKey.Items[i])}, &byKey.Items[i+1]
		if pairs.Kind != form.Seq {
			return pairs.Errorf("expected [[offset value] ...], got %s", pairs)
		}
		if err := fields.List(pairs, &b.records, offsetAndValue); err != nil {
			return err
		}
		if len(b.records) > 0 {
			to.batches = append(to.batches, b)
		}
	}
	return nil
}

// offsetAndValue reads [offset value]; the offset may be nil.
func offsetAndValue(v *form.Value, to *operation.Record) error {
	if v.Kind != form.Seq || len(v.Items) != 2 {
		return v.Errorf("expected [offset value], got %s", v)
	}
	to.Payload = printed(&v.Items[1])
	if v.Items[0].Kind == form.Nil {
		return nil
	}
	offset := new(int64)
	if err := fields.Signed(&v.Items[0], offset); err != nil {
		return err
	}
	to.At = operation.At(*offset)
	return nil
}

func printed(v *form.Value) op.Payload { return op.Payload(strings.Clone(v.String())) }

func orZero[T any](p *T) (value T) {
	if p != nil {
		return *p
	}
	return value
}
