package config

import (
	"regexp"
	"slices"
	"strings"
)

// With returns the configuration with further text, which must begin with a keyword.
func (f File) With(text string) File {
	if text == "" {
		return f
	}
	return Parse(f.text + "\n" + text + "\n")
}

var reLineComment = regexp.MustCompile(`^[ \t]*\\\*[^\r\n]*`)

// Set replaces what follows a constant or the keyword of a section, or adds that entry:
//
//	f.Set("Ops", "<- FewOps").Set(View, "Counted")
//
// A comment at the end of a constant's line describes the old value, so Set removes it.
func (f File) Set(name, to string) File {
	if section := sectionOf[name]; section != "" {
		return f.Without(section).With(section + " " + to)
	}
	i := f.indexOf(name)
	if i < 0 {
		return f.With(Constant + " " + name + " " + to)
	}
	e := f.entries[i]
	return Parse(f.text[:e.from] + name + " " + to + reLineComment.ReplaceAllString(f.text[e.to:], ""))
}

// Without returns the configuration without the given sections.
func (f File) Without(sections ...string) File {
	return f.without(func(e entry) bool { return slices.Contains(sections, e.section) })
}

// WithoutProperties returns the configuration without its invariants and temporal properties.
func (f File) WithoutProperties() File { return f.Without(Invariant, Property) }

// Unlist returns the configuration without the given invariants and temporal properties.
func (f File) Unlist(names ...string) File {
	return f.without(func(e entry) bool {
		return (e.section == Invariant || e.section == Property) && slices.Contains(names, e.Name)
	})
}

// WithoutConstants returns the configuration without its assignments to the given names.
func (f File) WithoutConstants(names ...string) File {
	return f.without(func(e entry) bool { return e.Operator != "" && slices.Contains(names, e.Name) })
}

// without removes entries, and the lines that this leaves blank.
func (f File) without(drop func(entry) bool) File {
	text := f.text
	for _, e := range slices.Backward(f.entries) {
		if !drop(e) {
			continue
		}
		before, after := text[:e.from], text[e.to:]
		start := strings.LastIndexByte(before, '\n') + 1
		if line, next, _ := strings.Cut(after, "\n"); strings.TrimSpace(before[start:]+line) == "" {
			before, after = before[:start], next
		}
		text = before + after
	}
	return Parse(text)
}
