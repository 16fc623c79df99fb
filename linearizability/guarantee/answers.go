package guarantee

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"purgelab/linearizability/faults"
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

// Ref is the evidence for a documented claim: it selects results of one configuration in the
// guarantee matrix, and states the outcome that they must have. Nil Classes or Properties select
// all that were checked. If Somewhere is set, it is enough that each property has that outcome
// under one of the fault classes. Lost states whether the simulated runs lost acknowledged
// operations.
type Ref struct {
	Subject    Subject
	Classes    []faults.Class
	Properties []string
	Outcome    Outcome
	Somewhere  bool
	Lost       Loss
}

// Loss is a claim about the loss of acknowledged operations.
type Loss string

const (
	Any     Loss = "" // no claim
	Some    Loss = "some"
	Nothing Loss = "nothing"
)

// checkLost returns an error if the simulated runs contradict r.Lost, a claim about the loss of
// acknowledged operations.
func (m *Matrix) checkLost(r Ref) error {
	if n := m.lostIn(r.Subject, r.Classes); r.Lost != Any && (n > 0) != (r.Lost == Some) {
		return fmt.Errorf("%s, %v: %d acknowledged operations were lost, but the answer claims %s", r.Subject.Name(), r.Classes, n, r.Lost)
	}
	return nil
}

// check returns an error if the cells that r selects do not have the outcome that r states.
func (m *Matrix) check(r Ref) error {
	properties := r.Properties
	if properties == nil {
		properties = r.Subject.Properties()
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
		if all += met; r.Properties == nil && asked == 0 {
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
	if r.Lost != Any {
		out += "; acknowledged operations lost: " + map[Loss]string{Some: "some", Nothing: "none"}[r.Lost]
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
