// Package tabular renders tables for terminals and Markdown pages, and reads the latter.
package tabular

import (
	"fmt"
	"io"
	"strings"
	"unicode/utf8"
)

// Table is a header and rows of the same length.
type Table struct {
	Header []string
	Rows   [][]string
}

// Add appends a row. It formats the cells as fmt.Sprint does.
func (t *Table) Add(cells ...any) {
	row := make([]string, len(cells))
	for i, c := range cells {
		row[i] = fmt.Sprint(c)
	}
	t.Rows = append(t.Rows, row)
}

// Text renders the table for a terminal. Columns of numbers are right-aligned.
func (t *Table) Text() string {
	width := make([]int, len(t.Header))
	numeric := make([]bool, len(t.Header))
	for i, h := range t.Header {
		width[i], numeric[i] = utf8.RuneCountInString(h), len(t.Rows) > 0
	}
	for _, row := range t.Rows {
		for i, cell := range row {
			width[i] = max(width[i], utf8.RuneCountInString(cell))
			numeric[i] = numeric[i] && strings.Trim(cell, "0123456789.,-") == ""
		}
	}
	var b strings.Builder
	for _, row := range append([][]string{t.Header}, t.Rows...) {
		var line strings.Builder
		for i, cell := range row {
			pad := strings.Repeat(" ", width[i]-utf8.RuneCountInString(cell))
			if numeric[i] {
				line.WriteString(pad + cell + "  ")
			} else {
				line.WriteString(cell + pad + "  ")
			}
		}
		b.WriteString(strings.TrimRight(line.String(), " ") + "\n")
	}
	return b.String()
}

// Write writes the result of Text.
func (t *Table) Write(w io.Writer) error {
	_, err := io.WriteString(w, t.Text())
	return err
}

// Markdown renders the table as Markdown. Cells may themselves contain Markdown.
func (t *Table) Markdown() string {
	var b strings.Builder
	b.WriteString(MarkdownRow(t.Header) + "\n")
	b.WriteString(strings.Repeat("|---", len(t.Header)) + "|\n")
	for _, row := range t.Rows {
		b.WriteString(MarkdownRow(row) + "\n")
	}
	return b.String()
}

// cellEscaper replaces the characters that would end a cell or a row of a Markdown table.
var cellEscaper = strings.NewReplacer("|", `\|`, "\n", " ")

// MarkdownRow renders one row, without a line break.
func MarkdownRow(cells []string) string {
	line := "|"
	for _, c := range cells {
		line += " " + cellEscaper.Replace(c) + " |"
	}
	return line
}

// ParseTables returns the tables of a Markdown page. It skips rows whose length differs from the
// header's. A caller that recomputes only some rows of a page uses it to keep the others.
func ParseTables(page string) []Table {
	var tables []Table
	inTable := false
	for line := range strings.Lines(page) {
		line = strings.TrimSpace(line)
		if !strings.HasPrefix(line, "|") {
			inTable = false
			continue
		}
		cells := splitRow(line)
		if !inTable {
			tables, inTable = append(tables, Table{Header: cells}), true
			continue
		}
		rule := strings.Contains(line, "---") && strings.Trim(line, "|-: ") == ""
		if t := &tables[len(tables)-1]; !rule && len(cells) == len(t.Header) {
			t.Rows = append(t.Rows, cells)
		}
	}
	return tables
}

// splitRow is the inverse of MarkdownRow.
func splitRow(line string) []string {
	var cells []string
	start := 1
	for i := start; i < len(line); i++ {
		if line[i] == '|' && line[i-1] != '\\' {
			cells = append(cells, strings.ReplaceAll(strings.TrimSpace(line[start:i]), `\|`, "|"))
			start = i + 1
		}
	}
	return cells
}
