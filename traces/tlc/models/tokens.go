package models

import (
	"regexp"
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

// The syntax trees of definitions omit parts of a module, such as its imports. Tokens omit nothing, so
// they show whether the changed definitions are the whole edit.

var reToken = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"|\w+|\S`)

// A token is a word, a string or another character of a module, outside its comments.
type token struct {
	text   string
	offset int // in bytes
	at     tlc.Position
}

func tokensOf(text string) []token {
	var list []token
	at, from := tlc.Position{Line: 1, Column: 1}, 0
	for _, match := range reToken.FindAllStringIndex(blankComments(text), -1) {
		for _, c := range text[from:match[0]] {
			at = positionAfter(at, c)
		}
		from = match[0]
		list = append(list, token{text[from:match[1]], from, at})
	}
	return list
}

// positionAfter returns the position that follows character c at position at, as SANY counts it.
func positionAfter(at tlc.Position, c rune) tlc.Position {
	const tabWidth = 8
	switch {
	case c == '\n':
		return tlc.Position{Line: at.Line + 1, Column: 1}
	case c == '\t':
		at.Column += tabWidth - 1 - (at.Column-1)%tabWidth
	case c > 0xffff: // two characters in Java
		at.Column++
	}
	at.Column++
	return at
}

// tokensOutside returns the tokens of a module that belong to none of the changed definitions.
func (r *revision) tokensOutside(module string, changes []Change) string {
	var rest strings.Builder
	for _, t := range tokensOf(r.modules[module]) {
		if !slices.ContainsFunc(changes, func(c Change) bool {
			u := r.outline.Units[c.Name]
			return u != nil && u.Text.Contains(tlc.Span{Module: module, From: t.at, To: t.at})
		}) {
			rest.WriteString(t.text + "\n")
		}
	}
	return rest.String()
}

// unexplained returns a Change for each module whose tokens differ outside the changed definitions. A
// removal explains nothing by itself, because a configuration may still name the definition.
func (e *Edit) unexplained(changes []Change) []Change {
	if !slices.ContainsFunc(changes, func(c Change) bool { return c.How != "removed" }) {
		changes = nil
	}
	var modules []Change
	for _, name := range e.Modules {
		if e.after.modules[name] != "" && e.before.tokensOutside(name, changes) != e.after.tokensOutside(name, changes) {
			modules = append(modules, Change{name, "changed"})
		}
	}
	return modules
}
