// Package manual finds the parts of a Markdown manual that define some words.
//
// Three kinds of part define words: a section defines its heading, an item of the glossary its bold terms, and a row
// of a table the words in its first column. A section of the directory reference hides the others. Otherwise the glossary comes first,
// and the rows that quote output next.
package manual

import (
	"cmp"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"purgelab/internal/spelling"
)

// Entry is a part of a page.
type Entry struct {
	// Page is the path below the manual's root, and Heading that of the section which holds the entry.
	Page, Heading string
	// Names are the words that the entry defines.
	Names []string
	// Text is Markdown. That of a section lacks the heading.
	Text string
	// Level is the number of # before the heading of a section, and 0 for a term or a row.
	Level int
	// Quotes is set for a row whose names are words of the output.
	Quotes bool
}

// InReference reports whether the entry is a section of the reference that explains printed words.
func (e Entry) InReference() bool { return e.Level == 3 && strings.HasPrefix(e.Page, "reference/") }

var punctuation = regexp.MustCompile(`[^\pL\pN _-]`)

func anchor(heading string) string {
	return strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}

// Anchors returns the anchors of the headings of a Markdown text, as GitHub derives them.
func Anchors(text string) (anchors []string) {
	for _, section := range sections("", text) {
		anchors = append(anchors, anchor(section.Heading))
	}
	return anchors
}

// Location returns the page and the anchor of the entry, as a link from the root of the project has them.
func (e Entry) Location() string { return "docs/" + e.Page + "#" + anchor(e.Heading) }

// Manual holds the entries of all pages, in the order of the pages.
type Manual []Entry

// Read reads each Markdown file of a directory tree.
func Read(root fs.FS) (m Manual, _ error) {
	err := fs.WalkDir(root, ".", func(page string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(page, ".md") {
			return err
		}
		text, err := fs.ReadFile(root, page)
		for _, section := range sections(page, string(text)) {
			m = append(m, slices.Concat(Manual{section}, terms(section), rows(section))...)
		}
		return err
	})
	return m, err
}

// Find returns the entries that define the words. Letter case, quotes and a final colon do not matter, and a hyphen
// equals a space. A plural finds its singular if it has no entry. The words may also be the Location of a section, or its page.
func (m Manual) Find(words string) []Entry {
	located := m.where(func(e Entry) bool { return e.Level > 0 && (words == e.Location() || words == "docs/"+e.Page) })
	if located != nil {
		return located
	}
	found := m.defining(normalized(words))
	if found == nil {
		found = m.defining(strings.TrimSuffix(normalized(words), "s"))
	}
	if reference := found.where(Entry.InReference); reference != nil {
		return reference
	}
	slices.SortStableFunc(found, func(a, b Entry) int { return cmp.Compare(a.rank(), b.rank()) })
	return found
}

// defining takes normalized words.
func (m Manual) defining(wanted string) Manual {
	return m.where(func(e Entry) bool {
		return wanted != "" && slices.ContainsFunc(e.Names, func(name string) bool { return normalized(name) == wanted })
	})
}

// rank orders the entries that define the same words.
func (e Entry) rank() int {
	switch {
	case e.Page == glossary:
		return 0
	case e.Quotes:
		return 1
	}
	return 2
}

// Names returns the words that the entries define, each once.
func (m Manual) Names() (names []string) {
	for _, e := range m {
		names = append(names, e.Names...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// maxMentions is the number of entries beyond which a phrase is too common to identify one.
const maxMentions = 5

// Suggest returns what a user may have meant by words that no entry defines: the entries of the reference that
// quote them, or else similar names. others are further names to choose from.
func (m Manual) Suggest(words string, others []string) []string {
	wanted := normalized(words)
	mentions := m.where(func(e Entry) bool { return e.InReference() && strings.Contains(normalized(e.Text), wanted) })
	if strings.Contains(wanted, " ") && len(mentions) > 0 && len(mentions) <= maxMentions {
		return mentions.Names()
	}
	if similar := spelling.Similar(words, slices.Concat(others, m.where(Entry.InReference).Names())); similar != nil {
		return similar
	}
	return spelling.Similar(words, m.Names())
}

func (m Manual) where(selects func(Entry) bool) (selected Manual) {
	for _, e := range m {
		if selects(e) {
			selected = append(selected, e)
		}
	}
	return selected
}

// normalized keeps only the words of a text, in lower case.
func normalized(text string) string {
	separates := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	return strings.Join(strings.FieldsFunc(strings.ToLower(text), separates), " ")
}
