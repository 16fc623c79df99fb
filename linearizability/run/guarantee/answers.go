package guarantee

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/invariant"
)

// Question is a design question, with an answer whose claims are checked against the guarantee matrix.
type Question struct {
	Asks   string
	Claims []Claim
}

// Claim is one sentence of the answer to a design question, with the cells of the guarantee matrix
// that support it.
type Claim struct {
	Says  string
	Cells []Ref
}

// Ref ties a claim in the documentation to results in the guarantee matrix, so that the claim can
// be checked. It says that, for the configuration Subject, the given Properties have the given
// Outcome under the given fault Classes. A nil list stands for all that were checked.
//
// If the Somewhere field is true, one of the fault classes is enough for each property. The Lost
// field says whether the simulated runs must have lost acknowledged operations, and PurgeUndone
// whether purged messages must have returned with such a loss.
type Ref struct {
	Subject     Subject
	Classes     []faults.Class
	Properties  []string
	Except      []string // left out of a nil Properties
	Outcome     Outcome
	Somewhere   bool
	Lost        Loss
	PurgeUndone Loss
}

// Loss is what the documentation claims about acknowledged operations in simulated runs: that some
// were lost, that none were, or neither.
type Loss string

const (
	Any     Loss = "" // no claim
	Some    Loss = "some"
	Nothing Loss = "nothing"
)

// checkLost verifies a claim from the documentation that some, or no, acknowledged operations are lost.
// It returns an error if the simulated runs of r's configuration and fault classes contradict it.
func (m *Matrix) checkLost(r Ref) error {
	if n := m.lostIn(r.Subject, r.Classes); r.Lost != Any && (n > 0) != (r.Lost == Some) {
		return fmt.Errorf("%s, %v: %d acknowledged operations were lost, but the answer claims %s", r.Subject.Name(), r.Classes, n, r.Lost)
	}
	if n := m.waivedIn(r.Subject, r.Classes, invariant.PurgeLost); r.PurgeUndone != Any && (n > 0) != (r.PurgeUndone == Some) {
		return fmt.Errorf("%s, %v: purged messages returned in %d runs, but the answer claims %s", r.Subject.Name(), r.Classes, n, r.PurgeUndone)
	}
	return nil
}

// check verifies r, a claim from the documentation, against the guarantee matrix. It returns an
// error if a property's result under a fault class differs from the claimed one.
func (m *Matrix) check(r Ref) error {
	properties := r.Properties
	if properties == nil {
		properties = slices.DeleteFunc(r.Subject.Properties(), func(p string) bool { return slices.Contains(r.Except, p) })
	}
	all := 0
	for _, property := range properties {
		met, asked := 0, 0
		for _, b := range m.Blocks {
			if b.Subject != r.Subject || r.Classes != nil && !slices.Contains(r.Classes, b.Class) {
				continue
			}
			c := m.Cell(b, property)
			word := c.word()
			if word != "–" {
				asked++
			}
			switch {
			case word == string(r.Outcome) || r.Outcome == Holds && (word == "runs" || word == "model"):
				met++
			case r.Somewhere || word == "–" && (r.Classes == nil || r.Properties == nil):
			default:
				return fmt.Errorf("%s, %s, %s: the cell says %s, but the answer claims %s", b.Name(), b.Class, property, word, r.Outcome)
			}
		}
		all += met
		if r.Properties == nil && asked == 0 {
			continue // no method checked this property
		}
		if met == 0 {
			return fmt.Errorf("%s, %v, %s: no cell says %s", r.Subject.Name(), r.Classes, property, r.Outcome)
		}
	}
	if all == 0 {
		return fmt.Errorf("%s, %v: no cell says %s", r.Subject.Name(), r.Classes, r.Outcome)
	}
	return nil
}

func (r Ref) String() string {
	property, class := "every property", "every class"
	if r.Properties != nil {
		property = strings.Join(r.Properties, ", ")
	}
	if r.Except != nil {
		property += " but " + strings.Join(r.Except, ", ")
	}
	switch {
	case r.Classes != nil:
		var names []string
		for _, c := range r.Classes {
			names = append(names, string(c))
		}
		class = strings.Join(names, ", ")
	case r.Somewhere:
		class = "some class"
	}
	out := fmt.Sprintf("[%s](#%s): %s, %s: %s", r.Subject.Name(), anchor(r.Subject.Name()), property, class, r.Outcome)
	amount := map[Loss]string{Some: "some", Nothing: "none"}
	if r.Lost != Any {
		out += "; acknowledged operations lost: " + amount[r.Lost]
	}
	if r.PurgeUndone != Any {
		out += "; purges undone: " + amount[r.PurgeUndone]
	}
	return out
}

// anchor returns the link target of a Markdown heading.
func anchor(heading string) string {
	return strings.ReplaceAll(strings.ReplaceAll(heading, ",", ""), " ", "-")
}

// answers renders the answers to the design questions in list. It fails at the first claim that the
// guarantee matrix contradicts.
func (p *page) answers(list []Question) error {
	p.line("\n## Answers\n")
	for _, q := range list {
		p.line("### %s\n", q.Asks)
		for _, c := range q.Claims {
			var where []string
			for _, r := range c.Cells {
				if err := errors.Join(p.m.check(r), p.m.checkLost(r)); err != nil {
					return fmt.Errorf("the matrix does not support the answer %q: %w", c.Says, err)
				}
				where = append(where, r.String())
			}
			p.line("* %s\n  * %s", c.Says, strings.Join(where, "\n  * "))
		}
		p.line("")
	}
	return nil
}
