package foreign

import (
	"slices"
	"strconv"

	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/internal/form"
	"purgelab/model/operation"
)

// synonymColumn is a column of a table whose name may stand for a known field.
type synonymColumn struct {
	index int
	name  form.Value
	means operation.Fields
	// unrelated says that an append has a number here although the table has a position column.
	unrelated bool
	// counted is the number of rows so far if each had the successor of the number above it, and otherwise -1.
	counted, previous int
}

// tableSynonyms is what a table's reader knows of its synonym columns.
type tableSynonyms struct {
	synonyms []synonymColumn
	absent   operation.Fields // the fields without a column
	read     operation.Fields // the fields that some synonym has filled
	// blankPolls are the polls without a cell in a synonym of records. They were empty only if another
	// poll has such a cell, because the column may hold the payloads of appends alone.
	blankPolls []int
}

// mayHave reports whether a synonym column may hold a field.
func (t *tableSynonyms) mayHave(field operation.Fields) bool {
	return slices.ContainsFunc(t.synonyms, func(c synonymColumn) bool { return c.means.Has(field) })
}

// readSynonyms decodes the cells that a row has in the synonym columns. Replied says that the row has a reply.
func (t *table) readSynonyms(cells []form.Value, v *fields.Values, replied bool) error {
	var extras []fields.Extra
	for i := range t.synonyms {
		c := &t.synonyms[i]
		cell := &cells[c.index]
		n, err := strconv.Atoi(cell.Text)
		if err != nil || c.counted > 0 && n != c.previous+1 {
			c.counted = -1
		} else if c.counted >= 0 {
			c.counted, c.previous = c.counted+1, n
		}
		if cell.Text == "" {
			continue
		}
		c.unrelated = c.unrelated || err == nil && v.Op.F == operation.Append && c.means.Has(operation.FieldPosition&^t.absent)
		if c.unrelated && v.Op.F == operation.Purge {
			t.notes.leaveUnused(c.name.Text, v.Op.F)
			continue
		}
		extras = append(extras, fields.Extra{Name: &form.Value{Text: c.name.Text, Line: cell.Line, Column: cell.Column}, Value: cell})
	}
	missing, blank, unsure := t.absent, ^t.absent&^v.Written, operation.Fields(0)
	if !replied {
		missing, blank = missing&operation.RequestFields, blank&operation.RequestFields
	}
	if v.Op.F == operation.Purge {
		blank, unsure = 0, operation.FieldAt|operation.FieldKey // either would make the purge a partial one
	}
	return t.decoder.ReadSynonyms(extras, v, missing, blank, unsure, func(field operation.Fields, cell *form.Value) error {
		t.read |= field
		return t.set(v, field.String(), cell)
	})
}

// finishSynonyms settles what only the whole table shows about its synonym columns.
func (t *table) finishSynonyms(rows []operation.Op) error {
	if !t.read.Has(operation.FieldRecords) {
		for _, i := range t.blankPolls {
			t.ops[i].Answer.Position, t.ops[i].Answer.Records = nil, nil
		}
	}
	// An append's position may well follow the one above it, but that of every read too is a row number.
	reads := slices.ContainsFunc(rows, func(o operation.Op) bool { return o.F != operation.Append })
	placed := slices.ContainsFunc(rows, func(o operation.Op) bool { return o.Answer.Position != nil })
	for _, c := range t.synonyms {
		if c.unrelated && !placed && !fields.NamesPosition(c.name.Text) {
			return c.name.Errorf(`unknown field %q may mean "position", whose own column is empty: remove one of the two`, c.name.Text)
		}
		if c.counted > 2 && reads && c.means.Has(t.read&operation.FieldPosition) && t.notes.isRenamed(c.name.Text) {
			return c.name.Errorf(`unknown field %q may mean "position" or number the rows: rename it to that, or to something unrelated to have it ignored`, c.name.Text)
		}
	}
	return nil
}
