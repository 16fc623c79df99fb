package foreign

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/internal/form"
	"purgelab/linearizability/internal/jsonl"
	"purgelab/model/operation"
)

const (
	separators   = ",;\t|"
	maxTitleRows = 100
)

var (
	requiredColumns = []string{"process", "call", "return", "f"}
	knownColumns    = slices.Concat(requiredColumns, []string{"outcome", "partition"}, operation.FieldNames)
	// tableFunctions lists the values of the column f.
	tableFunctions = operation.BrokerFunctions()
	// textColumns hold free text, which may begin with #.
	textColumns = []string{"payloads", "records", "key", "subject", "note", "error_reply"}
)

// table reads a CSV history: it finds the header, and separates the operations from other lines.
type table struct {
	*Reader
	rows      *rowScanner
	separator byte
	columns   []string // canonical names
	written   []string // the names as the header has them

	process, call, end, f int   // indexes of the required columns
	labelColumns          []int // indexes of the columns that name the topic, or may name the log
	hasRecords            bool
	outcomeName           string // "outcome", or its synonym in the header
	points                pointUsage
	tableSynonyms
}

func (r *Reader) readTable(in io.Reader) error {
	t := &table{Reader: r, rows: newRowScanner(in)}
	first := len(r.ops)
	err := t.findHeader()
	for err == nil {
		if err = t.rows.next(); err == nil {
			err = t.readLine()
		}
	}
	if err == io.EOF {
		return cmp.Or(t.points.ambiguity(), t.finishSynonyms(r.ops[first:]))
	}
	return err
}

// findHeader skips comments and titles up to the line with the required columns.
func (t *table) findHeader() error {
	const want = "expected a header with the columns process, call, return and f, separated by commas, semicolons or tabs"
	var cause error // the first hint at why no header was found
	for titles := 0; titles <= maxTitleRows; {
		if err := t.rows.next(); err == io.EOF {
			break
		} else if err != nil {
			return err
		}
		line := t.rows.text
		if strings.Trim(line, separators+` "`) == "" {
			continue
		}
		if event := []byte(line); jsonStart.Match(event) || ednStart.Match(event) {
			cause = cmp.Or(cause, t.rows.errorf("expected a table, got JSON or EDN: remove any text before the first event, or check the format"))
		}
		// A lone # is the name of a column of row numbers.
		if line[0] == '#' && strings.IndexAny(line, separators) != 1 {
			continue
		}
		for _, t.separator = range []byte(separators) {
			missing, err := t.tryHeader()
			switch {
			case err != nil && len(missing) < len(requiredColumns):
				cause = cmp.Or(cause, err)
			case len(missing) == 0:
				return t.checkHeader()
			case len(missing) <= 2:
				cause = cmp.Or(cause, t.rows.errorf("expected the columns process, call, return and f, got no %s", missing[0]))
			case t.resemblesOperation():
				return cmp.Or(cause, t.rows.errorf(want+", before the first operation"))
			}
		}
		titles++
		t.notes.count(titleRows)
	}
	return cmp.Or(cause, (&form.Value{Line: 1, Column: 1}).Errorf(want+", got none"))
}

// tryHeader takes the current line as the CSV header, and returns the required columns that it
// lacks.
func (t *table) tryHeader() (missing []string, err error) {
	t.columns, t.written = nil, nil
	var names []*form.Value
	if t.rows.split(t.separator, false) == nil {
		for i := range t.rows.cells {
			names, t.written = append(names, &t.rows.cells[i]), append(t.written, t.rows.cells[i].Text)
		}
	}
	err = fields.ColumnNames.Apply(names, func(_, _ string) {})
	for _, name := range names {
		t.columns = append(t.columns, fields.CanonicalName(name.Text))
	}
	return slices.DeleteFunc(slices.Clone(requiredColumns), t.hasColumn), err
}

func (t *table) hasColumn(name string) bool { return slices.Contains(t.columns, name) }

func (t *table) checkHeader() error {
	t.absent = ^t.absent
	for i, name := range t.columns {
		t.absent &^= fields.Named(name)
		if fields.CanonicalName(t.written[i]) != name {
			t.notes.rename(t.written[i], name)
		}
		if !slices.Contains(knownColumns, name) && fields.RoleOf(t.written[i]) != fields.Unrelated {
			t.labelColumns = append(t.labelColumns, i)
		}
		switch cell := &t.rows.cells[i]; {
		case name == "": // an unnamed column is reported as ignored only if a row fills it
		case operation.IsGauge(name): // only a count reads it
		case !slices.Contains(knownColumns, name) && fields.MayMean(name) != 0:
			t.synonyms = append(t.synonyms, synonymColumn{index: i, name: *cell, means: fields.MayMean(name)})
		case !slices.Contains(knownColumns, name):
			if err := t.decoder.IgnoreField(cell, knownColumns, t.hasColumn); err != nil {
				return err
			}
		case slices.Index(t.columns, name) < i:
			return cell.Errorf("column %q is given twice", name)
		}
	}
	index := func(name string) int { return slices.Index(t.columns, name) }
	t.process, t.call, t.end, t.f = index("process"), index("call"), index("return"), index("f")
	t.hasRecords = t.hasColumn("records")
	if i := index("outcome"); i >= 0 {
		t.outcomeName = fields.CanonicalName(t.written[i])
	}
	if t.hasColumn("sequence") && !t.hasColumn("session") && !t.hasColumn("position") && !t.mayHave(operation.FieldPosition) {
		return t.rows.cells[index("sequence")].Errorf("sequence: name the column position if it holds the broker's numbers, or add the column session if it holds a producer's")
	}
	return nil
}

// resemblesOperation reports whether the cells include an operation's name and a time.
func (t *table) resemblesOperation() bool {
	var named, timed bool
	for i := range t.rows.cells {
		text := strings.TrimLeft(t.rows.cells[i].Text, "# ")
		_, number := parseDecimal(text)
		_, _, iso := parseISO(text)
		named, timed = named || isFunction(text), timed || number || iso
	}
	return named && timed && len(t.rows.cells) >= len(requiredColumns)
}

func isFunction(text string) bool {
	return slices.Contains(tableFunctions, strings.ToLower(text)) || fields.KafkaRequest(text) != ""
}

// readLine handles one line below the header.
func (t *table) readLine() error {
	if comment, err := t.isComment(); comment || err != nil {
		return err
	}
	if err := t.rows.split(t.separator, true); err != nil {
		return err
	}
	cells := t.rows.cells
	switch {
	case !slices.ContainsFunc(cells, func(c form.Value) bool { return c.Text != "" }):
		return nil
	case len(cells) != len(t.columns):
		return t.wrongWidth()
	case slices.EqualFunc(cells, t.written, namesColumn):
		t.notes.count(repeatedHeaders)
		return nil
	case cells[t.process].Text == nemesis && (!isFunction(cells[t.f].Text) || jsonl.IsNemesisEvent(strings.ToLower(cells[t.f].Text))):
		return cmp.Or(t.nemesisRow(cells), t.countEvent(&cells[0], &operation.Op{}))
	}
	if err := t.readOperation(cells); err != nil {
		return err
	}
	if t.rows.unended {
		t.noteUnendedRow()
	}
	return t.countEvent(&cells[0], &t.ops[len(t.ops)-1])
}

func namesColumn(cell form.Value, column string) bool {
	return len(cell.Text) == len(column) && fields.CanonicalName(cell.Text) == fields.CanonicalName(column)
}

// isComment reports whether the current line is a comment, and not a row whose first cell begins
// with #.
func (t *table) isComment() (bool, error) {
	if !strings.HasPrefix(t.rows.text, "#") {
		return false, nil
	}
	_ = t.rows.split(t.separator, false) // a comment may have stray quotes; the cells before them suffice
	spaced := strings.HasPrefix(t.rows.text, "# ")
	freeText := slices.Contains(textColumns, t.columns[0]) || !slices.Contains(knownColumns, t.columns[0])
	switch {
	case !t.resemblesOperation() && (spaced || len(t.rows.cells) != len(t.columns) || t.rows.cells[t.call].Text == ""):
		return true, nil
	case spaced:
		t.notes.count(commentedRows)
		return true, nil
	case freeText:
		return false, nil
	}
	return false, t.rows.errorf("%s: %q may be a value or start a comment: quote the cell, or put a space after # to skip the row",
		t.columns[0], t.rows.cells[0].Text)
}

func (t *table) wrongWidth() error {
	cells, cause := t.rows.cells, "the row is cut off or is not an operation"
	if len(cells) > len(t.columns) {
		cause = fmt.Sprintf("quote cells that contain %q", t.separator)
	}
	return cells[0].Errorf("wrong number of fields: expected %d as in the header, got %d; %s", len(t.columns), len(cells), cause)
}

func (r *Reader) finishTable() ([]operation.Op, error) {
	marks := r.marks.pointers()
	slices.SortFunc(marks, byTime)
	r.rank(marks, false) // rows may be in any order, and a process may pipeline requests
	for _, m := range marks {
		if e := &r.ops[m.item]; m.kind == history.Invoke {
			e.Process, e.Call = r.processes.number(m.process), m.instant
		} else {
			e.Return = m.instant
		}
	}
	return r.ops, nil
}
