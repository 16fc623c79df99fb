// Package guards is the mutation test of the specification. It changes one guard (a condition, such
// as the precondition of an action) at a time in a copy of the specification, and looks for a check
// that then fails. A failure counts only if the check passes without the mutation.
//
//	find.go        finds the guards in the text of a module
//	checks.go      the list of all checks, and the checks that run TLC on a model
//	ties.go        cross-checks against the implementation and the Go model
//	samples.go     cross-checks against sample traces
//	workspace.go   the copy of the specification
//	ask.go         runs one check on one mutation, with a cache
//	walk.go        the order of mutations and checks
//	page.go        the report
//	listed.go      mutations that no check is expected to detect
//
// It also mutates effects, the values that actions store, and requires a model to violate a property.
//
//	effects.go     finds the effects in the text of a module
//	draw.go        the random sample
//	violation.go   runs the models on one mutated effect
package guards

import "fmt"

// Change is a way to mutate a condition of the specification.
type Change string

const (
	// Dropped replaces a conjunct or a set filter with TRUE.
	Dropped Change = "dropped"
	// Turned negates the condition of an IF.
	Turned Change = "turned round"
	// Always replaces a property with TRUE.
	Always Change = "always true"
)

// Guard is a condition in a TLA+ module, together with the mutation that tests whether any check
// depends on it.
type Guard struct {
	Module string `json:"module"` // without .tla
	Name   string `json:"name"`   // the enclosing definition
	Text   string `json:"text"`   // on one line, without comments
	Change Change `json:"change"`
	// The mutation replaces the bytes [from, to) of the module with instead.
	from, to int
	instead  string
}

// String identifies a mutation of the TLA+ specification, as "Module!Definition: condition: change".
func (g *Guard) String() string {
	return fmt.Sprintf("%s!%s: %s: %s", g.Module, g.Name, g.Text, g.Change)
}

// mutate takes the source text of the TLA+ module that contains condition g. It returns that text
// with the condition negated or replaced by TRUE, as g.Change says.
func (g *Guard) mutate(text string) string { return text[:g.from] + g.instead + text[g.to:] }
