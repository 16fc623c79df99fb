package manual

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// This file knows the little Markdown that the manual uses.

var (
	heading = regexp.MustCompile(`^(#+) (.*)`)
	link    = regexp.MustCompile(`\[([^\]]*)\]\(([^)\s]*)\)`)
	item    = regexp.MustCompile(`(?m)^\* .*(\n  .*)*`)
	bold    = regexp.MustCompile(`\*\*([^*]+)\*\*`)
	table   = regexp.MustCompile(`(?m)^(\|.*)\n\|[-:| ]+\n((?:\|.*(?:\n|$))+)`)
	literal = regexp.MustCompile("`([^`]+)`|\"([^\"]+)\"")
)

const fence, glossary = "```", "glossary.md"

// sections divides a page at its headings.
func sections(page, text string) (all []Entry) {
	inCode := false
	for line := range strings.Lines(text) {
		inCode = inCode != strings.HasPrefix(line, fence)
		if h := heading.FindStringSubmatch(line); h != nil && !inCode {
			all = append(all, Entry{Page: page, Heading: h[2], Names: []string{strings.ReplaceAll(h[2], "`", "")}, Level: len(h[1])})
		} else if len(all) > 0 {
			all[len(all)-1].Text += line
		}
	}
	return all
}

// terms returns the items of a section of the glossary.
func terms(section Entry) (all []Entry) {
	if section.Page != glossary {
		return nil
	}
	for _, text := range item.FindAllString(section.Text, -1) {
		e := Entry{Page: section.Page, Heading: section.Heading, Text: strings.ReplaceAll(text[len("* "):], "\n  ", "\n")}
		for _, term := range bold.FindAllStringSubmatch(text, -1) {
			e.Names = append(e.Names, strings.Trim(term[1], "`"))
		}
		all = append(all, e)
	}
	return all
}

// outputColumns are the titles of the columns that quote output. Such a column names the row, wherever it stands.
var outputColumns = []string{"Words", "The output says"}

// rows returns the rows of a section's tables. The text of each has a line for each cell, which begins with its column's title.
func rows(section Entry) (all []Entry) {
	for _, t := range table.FindAllStringSubmatch(section.Text, -1) {
		titles := cells(t[1])
		quoting := slices.IndexFunc(titles, func(title string) bool { return slices.Contains(outputColumns, title) })
		naming := max(0, quoting)
		for line := range strings.Lines(t[2]) {
			e, row := Entry{Page: section.Page, Heading: section.Heading, Quotes: quoting >= 0}, cells(line)
			for n, cell := range row[:min(len(row), len(titles))] {
				if n == naming {
					e.Names = namesIn(cell)
				}
				if cell != "" {
					e.Text += strings.TrimPrefix(titles[n]+": ", ": ") + cell + "\n"
				}
			}
			all = append(all, e)
		}
	}
	return all
}

func cells(line string) []string {
	const escaped = "\x00" // stands for \| while the line is split
	all := strings.Split(strings.Trim(strings.TrimSpace(strings.ReplaceAll(line, `\|`, escaped)), "|"), "|")
	for n := range all {
		all[n] = strings.ReplaceAll(strings.TrimSpace(all[n]), escaped, "|")
	}
	return all
}

// namesIn returns the code spans and quotations with which a cell begins, or else its text.
func namesIn(cell string) (names []string) {
	cell = strings.Trim(link.ReplaceAllString(cell, "$1"), "*")
	if at := literal.FindStringIndex(cell); at == nil || at[0] > 0 {
		return slices.DeleteFunc([]string{cell}, func(name string) bool { return name == "" })
	}
	for _, m := range literal.FindAllStringSubmatch(cell, -1) {
		names = append(names, m[1]+m[2])
	}
	return names
}

// diffLegend precedes an example in a terminal. On a page, the introduction says the same.
const diffLegend = "Example (- marks what is wrong, and + what passes in its place):\n"

// String formats an entry for a terminal. It indents code, and ends with the entry's Location.
func (e Entry) String() string {
	var b strings.Builder
	if e.Level > 0 {
		b.WriteString(e.Names[0] + "\n\n")
	}
	inCode := false
	for line := range strings.Lines(strings.TrimSpace(e.Text) + "\n") {
		switch {
		case strings.HasPrefix(line, fence):
			inCode = !inCode
			if strings.HasPrefix(line, fence+"diff") {
				b.WriteString(diffLegend + "\n")
			}
		case inCode:
			b.WriteString("    " + line)
		default:
			b.WriteString(link.ReplaceAllStringFunc(bold.ReplaceAllString(line, "$1"), e.plainLink))
		}
	}
	return b.String() + "\n(" + e.Location() + ")\n"
}

// plainLink returns the text of a link, and its target unless the text is the target's heading.
func (e Entry) plainLink(markdown string) string {
	m := link.FindStringSubmatch(markdown)
	text, target := m[1], m[2]
	switch page, section, _ := strings.Cut(target, "#"); {
	case strings.Contains(target, "://"):
	case section == anchor(text):
		return text
	case page == "":
		target = "docs/" + e.Page + target
	default:
		target = path.Join("docs", path.Dir(e.Page), target)
	}
	return text + " (" + target + ")"
}
