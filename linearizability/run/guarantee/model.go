package guarantee

import (
	"fmt"
	"slices"
	"strings"
)

// Model is the result of TLC for one bounded model.
type Model struct {
	Name string `json:"name"`
	// States counts the distinct states of the final check, which covers Rest.
	States   int                 `json:"states,omitempty"`
	Violated map[string]Shortest `json:"violated,omitempty"`
	// Rest lists the other properties. They hold, unless Open explains why they are undecided.
	Rest []string `json:"rest,omitempty"`
	Open string   `json:"open,omitempty"`
}

// Shortest summarizes a shortest counterexample that TLC found.
type Shortest struct {
	Steps  int    `json:"steps"`
	States int    `json:"states"` // distinct states explored before it was found
	Way    string `json:"way"`
}

// finding returns the result for one property; ok is false if the model does not check it.
func (m *Model) finding(property string) (f Finding, ok bool) {
	if w, violated := m.Violated[property]; violated {
		return Finding{Outcome: Violated, Runs: w.States, Evidence: fmt.Sprintf("%s, %d steps", m.Name, w.Steps), Text: w.Way}, true
	}
	switch {
	case !slices.Contains(m.Rest, property):
		return f, false
	case m.Open != "":
		return Finding{Outcome: Undecided, Evidence: m.Name, Text: m.Open}, true
	}
	return Finding{Outcome: Holds, Runs: m.States, Evidence: m.Name}, true
}

// model returns TLC's overall result for a property, across all models checked for b's purge design
// and fault class. Violated takes precedence over undecided, and undecided over holds.
func (b *Block) model(property string) Finding {
	out := Finding{Outcome: NotAsked}
	for _, m := range b.Models {
		f, ok := m.finding(property)
		switch {
		case !ok || out.Outcome == Violated:
		case f.Outcome == Violated, out.Outcome == NotAsked, f.Outcome == Undecided && out.Outcome == Holds:
			out = f
		case f.Outcome == Holds && out.Outcome == Holds:
			out.Runs += f.Runs
			if !strings.Contains(out.Evidence, f.Evidence) {
				out.Evidence += ", " + f.Evidence
			}
		}
	}
	return out
}
