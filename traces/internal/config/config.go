// Package config reads and edits TLC configurations.
//
// A configuration is a list of sections, each after a keyword. The section Constant holds assignments, and the others
// hold names:
//
//	SPECIFICATION Spec
//	CONSTANTS     Max = 3   Ops <- FewOps   Nat <- [Log] Small
//	INVARIANTS    TypeOK Safety
//
// A File keeps its text, so an edit changes only the entries that it names. Parse accepts any text: TLC reports the errors.
package config

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"purgelab/traces/internal/comments"
)

// The sections, each named by the singular of its keyword.
const (
	Specification    = "SPECIFICATION"
	Init             = "INIT"
	Next             = "NEXT"
	Constant         = "CONSTANT"
	Invariant        = "INVARIANT"
	Property         = "PROPERTY"
	Constraint       = "CONSTRAINT"
	ActionConstraint = "ACTION_CONSTRAINT"
	Symmetry         = "SYMMETRY"
	View             = "VIEW"
	Alias            = "ALIAS"
	CheckDeadlock    = "CHECK_DEADLOCK"
	Postcondition    = "POSTCONDITION"
)

var sectionOf = map[string]string{
	Specification: Specification, Init: Init, Next: Next, Symmetry: Symmetry, View: View, Alias: Alias, CheckDeadlock: CheckDeadlock,
	Constant: Constant, "CONSTANTS": Constant,
	Invariant: Invariant, "INVARIANTS": Invariant,
	Property: Property, "PROPERTIES": Property,
	Constraint: Constraint, "CONSTRAINTS": Constraint,
	ActionConstraint: ActionConstraint, "ACTION_CONSTRAINTS": ActionConstraint,
	Postcondition: Postcondition, "POSTCONDITIONS": Postcondition,
}

// File is a parsed configuration. The zero value is an empty one. Edits return a new File.
type File struct {
	text    string
	entries []entry
}

// Assignment is an entry of the section Constant.
type Assignment struct {
	Name     string
	Operator string // "=" before a value, or "<-" before the name of an operator
	Module   string // set if the assignment applies only within that module
	Value    string
}

// An entry is a keyword, a name or an assignment, at text[from:to].
type entry struct {
	Assignment // a name has no Operator, and a keyword has no Name either
	section    string
	from, to   int
}

var (
	reWord       = regexp.MustCompile(`\w+(?:!\w+)*`)
	reAssignment = regexp.MustCompile(`^\s*(?:\([^()]*\)\s*)?(=|<-)\s*(?:\[\s*(\w+)\s*\]\s*)?`)
	reScalar     = regexp.MustCompile(`^(?:"(?:[^"\\\n]|\\.)*"|-?\w+(?:!\w+)*)`)
)

// Read parses the configuration in a file.
func Read(path string) (File, error) {
	text, err := os.ReadFile(path)
	return Parse(string(text)), err
}

// Parse parses the text of a configuration.
func Parse(text string) File {
	f, code := File{text: text}, comments.Blank(text)
	for at, section := 0, ""; ; {
		word := reWord.FindStringIndex(code[at:])
		if word == nil {
			return f
		}
		e := entry{from: at + word[0], to: at + word[1]}
		if name := code[e.from:e.to]; sectionOf[name] != "" {
			section = sectionOf[name]
		} else {
			e.Name = name
		}
		if match := reAssignment.FindStringSubmatch(code[e.to:]); match != nil && e.Name != "" {
			value := e.to + len(match[0])
			e.to = value + valueLength(code[value:])
			e.Operator, e.Module, e.Value = match[1], match[2], code[value:e.to]
		}
		e.section, at = section, e.to
		f.entries = append(f.entries, e)
	}
}

// IsValue reports whether s is a number, a name, a string, or a set of such values.
func IsValue(s string) bool { return s != "" && valueLength(s) == len(s) }

// valueLength returns the length of the value at the start of s, or 0 if there is none.
func valueLength(s string) int {
	if !strings.HasPrefix(s, "{") {
		return len(reScalar.FindString(s))
	}
	skip := func(rest string) string { return strings.TrimLeft(rest, " \t\r\n") }
	rest := skip(s[1:])
	for first := true; !strings.HasPrefix(rest, "}"); first = false {
		if !first {
			after, ok := strings.CutPrefix(rest, ",")
			if !ok {
				return 0
			}
			rest = skip(after)
		}
		n := valueLength(rest)
		if n == 0 {
			return 0
		}
		rest = skip(rest[n:])
	}
	return len(s) - len(rest) + 1
}

// String returns the text.
func (f File) String() string { return f.text }

// Names returns the names in the given sections, or in all if none is given, in the order of the text.
func (f File) Names(sections ...string) (names []string) {
	for _, e := range f.entries {
		if e.Name != "" && e.Operator == "" && (sections == nil || slices.Contains(sections, e.section)) {
			names = append(names, e.Name)
		}
	}
	return names
}

// Name returns the name in a section that has only one, or "".
func (f File) Name(section string) string { return strings.Join(f.Names(section), " ") }

// Behaviour returns the names that define the initial states and the steps.
func (f File) Behaviour() []string { return f.Names(Specification, Init, Next) }

// Properties returns the names of the invariants and the temporal properties.
func (f File) Properties() []string { return f.Names(Invariant, Property) }

// Constraints returns the names of the constraints on states and on actions.
func (f File) Constraints() []string { return f.Names(Constraint, ActionConstraint) }

// Constants returns the assignments, in the order of the text.
func (f File) Constants() (list []Assignment) {
	for _, e := range f.entries {
		if e.Operator != "" {
			list = append(list, e.Assignment)
		}
	}
	return list
}

// Constant returns the first assignment to a name, and whether there is one.
func (f File) Constant(name string) (Assignment, bool) {
	if i := f.indexOf(name); i >= 0 {
		return f.entries[i].Assignment, true
	}
	return Assignment{}, false
}

// Value returns the value or the operator that is assigned to a name, or "".
func (f File) Value(name string) string {
	a, _ := f.Constant(name)
	return a.Value
}

func (f File) indexOf(constant string) int {
	return slices.IndexFunc(f.entries, func(e entry) bool { return e.Operator != "" && e.Name == constant })
}
