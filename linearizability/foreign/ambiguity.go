package foreign

import (
	"cmp"
	"slices"
	"strings"

	"purgelab/linearizability/internal/fields"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Ambiguity is a part of a file that has a second reading.
type Ambiguity struct {
	// Taken and Otherwise state the two readings as conditions, and Remedy says how to rule one out.
	Taken, Otherwise, Remedy string
	// Reread returns a copy of some of the file's operations under the second reading, or nil if that changes none.
	Reread func([]operation.Op) []operation.Op
}

// noteUnendedRow records that the row just read, which has no newline, may be cut off within its last cell. Only a
// number or a list of records can be cut and still be valid.
func (t *table) noteUnendedRow() {
	last, row := len(t.columns)-1, &t.ops[len(t.ops)-1]
	text, field := t.rows.cells[last].Text, cmp.Or(fields.Named(t.columns[last]), fields.MayMean(t.columns[last]))
	var weaken func(o *operation.Op, all []operation.Op)
	switch {
	case !row.HasAnswer() || strings.HasSuffix(t.rows.text, `"`) || !strings.HasSuffix(t.rows.text, text):
	case field.Has(operation.FieldRecords) && row.F == operation.Poll && row.Answer.Code == op.OK:
		weaken = keepCertainRecords
	case field == 0 || field == operation.FieldNote || text == "" || !allDigits(text):
	case field == operation.FieldMax:
		weaken = func(o *operation.Op, _ []operation.Op) { o.Ask.Max = nil }
	default:
		weaken = func(o *operation.Op, _ []operation.Op) {
			o.Outcome, o.Return, o.Answer = operation.Unknown, operation.Never, operation.Answer{}
		}
	}
	if weaken == nil {
		return
	}
	line, f := row.Line, row.F
	t.ambiguities = append(t.ambiguities, Ambiguity{
		Taken: "if its last row is complete", Otherwise: "if the last cell is cut off", Remedy: "end the file with a newline if it is complete",
		Reread: func(ops []operation.Op) []operation.Op {
			i := slices.IndexFunc(ops, func(o operation.Op) bool { return o.Line == line && o.F == f })
			if i < 0 {
				return nil
			}
			ops = slices.Clone(ops)
			weaken(&ops[i], ops)
			return ops
		},
	})
}

// keepCertainRecords changes a poll so that it may have returned more records than it lists. It drops the last one if
// that may be the beginning of a position, or of a payload that one of all appends.
func keepCertainRecords(poll *operation.Op, all []operation.Op) {
	a := &poll.Answer
	if n := len(a.Records) - 1; n >= 0 {
		text := string(a.Records[n].Payload)
		extends := func(p op.Payload) bool { return len(p) > len(text) && strings.HasPrefix(string(p), text) }
		inPosition := a.Records[n].At == nil && strings.Trim(text, "0123456789:") == ""
		if inPosition || slices.ContainsFunc(all, func(o operation.Op) bool { return slices.ContainsFunc(o.Ask.Payloads, extends) }) {
			a.Records = a.Records[:n]
		}
	}
	if len(a.Records) == 0 {
		a.Position, a.Records = nil, nil
	} else if limit := poll.Ask.Max; limit != nil && len(a.Records) <= int(*limit) {
		poll.Ask.Max = nil
	}
}
