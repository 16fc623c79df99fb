package foreign

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/internal/form"
	"purgelab/linearizability/internal/jsonl"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// unknownCell in the records column says that a poll's result was not recorded.
// An empty cell says that the poll returned nothing.
const unknownCell = "?"

// readOperation reads one operation from a CSV row that has a cell for every column.
func (t *table) readOperation(cells []form.Value) error {
	values := fields.Values{Op: operation.Op{Return: operation.Never, Line: t.line(cells[0].Line), Column: cells[0].Column}}
	if _, err := t.decoder.Function(&cells[t.f], tableFunctions, &values); err != nil {
		return err
	}
	var outcome *form.Value
	recorded := t.hasRecords
	for i, column := range t.columns {
		switch cell := &cells[i]; {
		case cell.Text == "":
		case column == "":
			t.notes.ignore(unnamedColumn(i))
		case column == "outcome":
			outcome = cell
		case column == "records" && cell.Text == unknownCell:
			recorded = false
		default:
			if err := t.set(&values, column, cell); err != nil {
				return fields.About(column, err)
			}
		}
	}
	end := &cells[t.end]
	if t.synonyms != nil {
		replied := outcome == nil && end.Text != "" || outcome != nil && strings.EqualFold(outcome.Text, jsonl.Types[jsonl.OK])
		if err := t.readSynonyms(cells, &values, replied); err != nil {
			return err
		}
	}
	if err := values.FinishRow(); err != nil {
		return cells[0].Errorf("%w", err)
	}
	t.decoder.ReportUnused(&values)
	t.noteKafkaWords(&values, values.Op.Line, values.Op.Column)
	kind, err := t.rowOutcome(&values.Op, outcome, end)
	if err != nil {
		return err
	}
	kind = t.completionType(kind, &values)
	item, failure := t.addOp(), failureOf(&values)
	e := &t.ops[item]
	*e = values.Op
	for _, i := range t.labelColumns {
		t.topics.add(t.written[i], &cells[i])
	}
	t.topics.assign(item, t.topics.endEvent())
	if err := t.complete(e, kind, values.Accepted); err != nil {
		return cells[0].Errorf("%w", err)
	}
	if failure.text != "" {
		if err := t.errorRow(e, kind, failure, end); err != nil {
			return err
		}
	}
	if e.HasAnswer() && end.Text == "" {
		return end.Errorf("return: the time of the reply is missing; if there was no reply, set outcome to info")
	}
	if e.F == operation.Poll && !t.hasRecords && t.mayHave(operation.FieldRecords) {
		records := e.Answer.Records
		if recorded = len(records) != 1 || records[0].Payload != unknownCell; records == nil {
			t.blankPolls = append(t.blankPolls, item)
		}
	}
	if a := &e.Answer; e.F == operation.Poll && !recorded {
		a.Position, a.Records = nil, nil
	} else if e.F == operation.Poll && a.Records == nil {
		a.Records = []operation.Record{}
	}
	return t.addMarks(e, cells, kind)
}

func unnamedColumn(index int) string { return fmt.Sprintf("unnamed column %d", index+1) }

// errorRow records the error of a row, whose return cell is end.
func (t *table) errorRow(e *operation.Op, kind history.Type, failure loggedError, end *form.Value) error {
	if time, err := t.time(end); err == nil { // addMarks reports a return that must be a time
		failure.time = &time
	}
	if err := t.addErrorReply(e, kind, failure); err != nil {
		return end.Errorf("%w", err)
	}
	return nil
}

// rowOutcome reads the outcome cell, or infers the outcome if that is nil.
func (t *table) rowOutcome(e *operation.Op, outcome, end *form.Value) (history.Type, error) {
	switch a := &e.Answer; {
	case outcome != nil:
		i, err := fields.OneOf(t.outcomeName, outcome, jsonl.Types[history.OK:])
		return history.OK + history.Type(i), err
	case end.Text != "", hasData(a), a.Code != op.OK && history.Judged(a.Code):
		return history.OK, nil
	}
	return history.Info, nil
}

// addMarks records the call event and the return event of the operation in the current CSV row. The
// events of all rows are later sorted by timestamp, to find the operations' real-time order.
func (t *table) addMarks(e *operation.Op, cells []form.Value, kind history.Type) (err error) {
	call := mark{item: len(t.ops) - 1, line: e.Line, kind: history.Invoke}
	if call.process, err = t.Reader.process(&cells[t.process]); err != nil {
		return err
	}
	if call.time, err = t.time(&cells[t.call]); err != nil {
		return fields.About("call", err)
	}
	*t.marks.add() = call
	cell := &cells[t.end]
	if cell.Text == "" {
		return nil
	}
	if kind == history.Info {
		if time, err := t.time(cell); err == nil && time.compare(call.time) >= 0 { // the cell may hold anything, such as "never"
			t.timeouts = append(t.timeouts, timeout{e.Line, time})
		}
		return nil
	}
	end := call
	end.kind = kind
	if end.time, err = t.time(cell); err != nil {
		return fields.About("return", err)
	}
	if end.time.compare(call.time) < 0 {
		return cmp.Or(t.points.ambiguity(), cell.Errorf("return: %[2]s is earlier than the call, %[1]s", cells[t.call].Text, cell.Text))
	}
	*t.marks.add() = end
	return nil
}

// time parses a time cell, and rejects values that a spreadsheet has damaged by reformatting.
func (t *table) time(cell *form.Value) (stamp, error) {
	if t.separator != ',' {
		t.points.add(cell)
	}
	switch {
	case allDigits(cell.Text):
		return t.clock.parse(cell)
	case cell.Text == "":
		return stamp{}, cell.Errorf("expected a time, got an empty cell")
	case cell.Text[0] == '-':
		return stamp{}, cell.Errorf("expected a time of 0 or more, got %s", cell.Text)
	}
	if whole, fraction, _ := strings.Cut(cell.Text, ","); allDigits(whole) && allDigits(fraction) {
		if mayGroupThousands(whole, fraction) {
			return stamp{}, cell.Errorf("the comma in %s may separate thousands or decimals: write %s%s or %[2]s.%[3]s0", cell, whole, fraction)
		}
		cell = new(*cell) // a cell may be read twice
		cell.Text = whole + "." + fraction
	}
	if digits, point, ok := splitDecimal(cell.Text); ok && point > len(digits) && len(digits) > 1 {
		return stamp{}, cell.Errorf("%s looks rounded by a spreadsheet: export all digits", cell)
	}
	return t.clock.parse(cell)
}

// set decodes one non-empty cell of a CSV row into v. It ignores unknown columns, and the columns
// "process", "call", "return" and "f", which are decoded elsewhere.
func (t *table) set(v *fields.Values, column string, cell *form.Value) (err error) {
	switch column {
	case "process", "call", "return", "f":
	case "partition":
		err = fields.Unsigned(cell, &v.Op.Partition)
	case "payloads":
		v.Written |= operation.FieldPayloads
		v.Op.Ask.Payloads, err = splitList(cell, func(part string) op.Payload { return op.Payload(part) })
	case "records":
		v.Written |= operation.FieldRecords
		v.Op.Answer.Records, err = splitList(cell, parseRecord)
	default:
		if field := fields.Named(column); field != 0 {
			err = t.decoder.Decode(field, cell, v)
		} else if operation.IsGauge(column) && v.Op.F == operation.Count {
			err = fields.Gauge(column, cell, &v.Op.Answer)
		} else if operation.IsGauge(column) {
			t.notes.leaveUnused(column, v.Op.F)
		} else if !t.mayHave(operation.FieldIsolation) {
			err = fields.RefuseByValue(column, cell, &v.Op, t.absent)
		}
	}
	return err
}

func splitList[T any](cell *form.Value, parse func(string) T) ([]T, error) {
	n := strings.Count(cell.Text, ";") + 1
	if n > form.MaxValues {
		return nil, cell.Errorf("one cell has more than the limit of %d values", form.MaxValues)
	}
	out := make([]T, 0, n)
	for part := range strings.SplitSeq(strings.Clone(cell.Text), ";") {
		out = append(out, parse(strings.TrimSpace(part)))
	}
	return out, nil
}

// parseRecord reads position=payload, or a payload, which may contain = itself.
func parseRecord(part string) operation.Record {
	if prefix, payload, ok := fields.CutRecord(part); ok {
		if at, ok := operation.TryPosition(prefix); ok {
			return operation.Record{At: &at, Payload: op.Payload(payload)}
		}
	}
	return operation.Record{Payload: op.Payload(part)}
}

// nemesisColumns are those that may have a cell in the row of an event of the test.
var nemesisColumns = slices.Concat(requiredColumns, []string{"outcome", "note"})

// nemesisRow reads a CSV row that records an event of the fault injector. The event's time is in
// the "call" column.
//
// A "fence" row declares that earlier requests can no longer take effect. It may give two times:
// requests sent before its "call" time cannot take effect after its "return" time.
func (t *table) nemesisRow(cells []form.Value) error {
	f, time := strings.ToLower(cells[t.f].Text), &cells[t.call]
	if f == fenceEvent && cells[t.end].Text != "" {
		time = &cells[t.end]
	}
	for i, column := range t.columns {
		if cells[i].Text != "" && !slices.Contains(nemesisColumns, column) {
			t.notes.leaveUnused(cmp.Or(t.written[i], unnamedColumn(i)), nemesis)
		}
	}
	if f == settledEvent || f == fenceEvent || f == faultFreeEvent {
		for _, cell := range []*form.Value{&cells[t.call], time} {
			if _, err := t.time(cell); err != nil {
				return fields.About(f, err)
			}
		}
	}
	return t.addNemesis(f, &cells[t.call], time)
}
