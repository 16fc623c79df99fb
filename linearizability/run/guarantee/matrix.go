package guarantee

import (
	"slices"

	"purgelab/linearizability/run/faults"
)

// Matrix holds all results of the guarantee matrix. A given build of the program always computes
// the same matrix, even if the computation is interrupted and resumed.
type Matrix struct {
	Runs   int // per block
	Blocks []*Block
}

// Block holds the results of one configuration under one class of faults.
type Block struct {
	Subject
	Class faults.Class `json:"class"`
	// Simulated is nil if the class is not run; see Unasked.
	Simulated *Simulated `json:"simulated,omitempty"`
	// Shown holds the violations that the plans of known weaknesses reproduce, by
	// property.
	Shown map[string]Directed `json:"shown,omitempty"`
	// Models holds the results of TLC. They omit properties that are violated without
	// faults.
	Models []*Model `json:"-"`
}

// Directed is a violation that was found by running a stored fault plan instead of random faults,
// with the command that reproduces it.
type Directed struct {
	Command string `json:"command"`
	Reason  string `json:"reason"`
}

// Block returns the results of configuration s under fault class c, or nil.
func (m *Matrix) Block(s Subject, c faults.Class) *Block {
	for _, b := range m.Blocks {
		if b.Subject == s && b.Class == c {
			return b
		}
	}
	return nil
}

// Cell returns the result for one property under the purge design and fault class that b covers. A
// violation found without any fault counts under every fault class, because a fault-free run is a
// valid run of every class.
func (m *Matrix) Cell(b *Block, property string) Cell {
	c := Cell{Subject: b.Subject, Class: b.Class, Property: property}
	if c.Why = Unasked(b.Subject, b.Class); c.Why != "" {
		c.TLC.Outcome, c.Simulation.Outcome = NotAsked, NotAsked
		return c
	}
	c.TLC, c.Simulation = b.model(property), b.simulation(property)
	plain := m.Block(b.Subject, faults.None)
	if plain == nil || plain == b {
		return c
	}
	if f := plain.model(property); f.Outcome == Violated {
		c.TLC = f
	}
	if f := plain.simulation(property); f.Outcome == Violated {
		c.Simulation = f
	}
	return c
}

// Cells returns all cells, in the order of the tables.
func (m *Matrix) Cells() []Cell {
	var out []Cell
	for _, b := range m.Blocks {
		for _, p := range b.Properties() {
			out = append(out, m.Cell(b, p))
		}
	}
	return out
}

func (b *Block) simulation(property string) Finding {
	f := Finding{Outcome: NotAsked}
	if b.Simulated != nil {
		f = b.Simulated.finding(b.Subject, b.Class, property)
	}
	if d, ok := b.Shown[property]; ok && f.Outcome != Violated {
		f.Outcome, f.Text, f.Evidence = Violated, d.Reason, d.Command
	}
	return f
}

// prune removes redundant counterexamples from the matrix. It drops a counterexample that uses
// faults if the property also fails without faults. It drops one from a saved fault schedule if
// random faults also violated the property.
func (m *Matrix) prune() {
	for _, b := range m.Blocks {
		plain := m.Block(b.Subject, faults.None)
		known := func(p string) bool {
			return plain != nil && plain != b && plain.simulation(p).Outcome == Violated
		}
		if b.Simulated != nil {
			for _, p := range b.Properties() {
				if known(p) {
					delete(b.Simulated.Red, p)
				}
			}
		}
		for _, p := range b.Properties() {
			_, drawn := Sighting{}, false
			if b.Simulated != nil {
				_, drawn = b.Simulated.Red[p]
			}
			if drawn || known(p) {
				delete(b.Shown, p)
			}
		}
	}
}

// subjects returns the distinct configurations in the matrix, in order.
func (m *Matrix) subjects() []Subject {
	var out []Subject
	for _, b := range m.Blocks {
		if !slices.Contains(out, b.Subject) {
			out = append(out, b.Subject)
		}
	}
	return out
}

func (m *Matrix) classes() []faults.Class {
	var out []faults.Class
	for _, b := range m.Blocks {
		if !slices.Contains(out, b.Class) {
			out = append(out, b.Class)
		}
	}
	return out
}
