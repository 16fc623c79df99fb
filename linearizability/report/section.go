package report

import (
	"slices"
	"strings"
)

// Section is a part of a page that needs no script. Its parts appear in the order of the fields, and empty ones are
// left out. In Paragraphs, Notes and the cells of Rows, the text between two backticks is code.
type Section struct {
	// Title is the heading. With a Verdict, the section is a card of that colour.
	Title, Verdict string
	Paragraphs     []string
	Columns        []string
	Rows           []Row
	// Listing is preformatted text, and Command a command line.
	Listing, Command string
	Links            []Link
	Notes            []string
}

// Row is a row of a Section's table. A Wrong one is highlighted.
type Row struct {
	Cells []Cell
	Wrong bool
}

// TextRow returns a row whose cells have no verdicts.
func TextRow(texts ...string) (r Row) {
	for _, text := range texts {
		r.Cells = append(r.Cells, Cell{Text: text})
	}
	return r
}

// Link refers to a file by its URL relative to the page.
type Link struct{ Text, URL string }

// span is a part of a text that is either code or prose.
type span struct {
	Text string
	Code bool
}

func spans(text string) (all []span) {
	for i, part := range strings.Split(text, "`") {
		all = append(all, span{part, i%2 == 1})
	}
	return all
}

// within returns the section cut down to the limits. A long table keeps its end, where a failure shows.
func (s Section) within(l limits, omitted *[]string) Section {
	s.Rows = slices.Clone(s.Rows)
	slices.Reverse(s.Rows)
	s.Rows = head(s.Rows, l.rows, "rows", omitted)
	slices.Reverse(s.Rows)
	s.Paragraphs, s.Notes = head(s.Paragraphs, l.rows, "paragraphs", omitted), head(s.Notes, l.rows, "notes", omitted)
	s.Links = head(s.Links, l.rows, "links", omitted)
	return s
}
