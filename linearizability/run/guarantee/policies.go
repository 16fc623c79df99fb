package guarantee

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/internal/tabular"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/invariant"
)

// This file renders the tables by policy. Subjects that differ only in their durability
// policies become columns, and a cell lists the classes under which a property is
// violated.

// policy is the durability policy of messages and bookmarks.
type policy struct{ Messages, Bookmarks string }

var policies = []policy{{persisted, persisted}, {replicated, persisted}, {persisted, replicated}, {replicated, replicated}}

func (p policy) String() string {
	if p.Messages == p.Bookmarks {
		return "both " + p.Messages
	}
	return fmt.Sprintf("messages %s, bookmarks %s", p.Messages, p.Bookmarks)
}

// mayLose describes the acknowledged operations that a power loss may lose under policy p.
func (p policy) mayLose() string {
	switch p {
	case policies[0]:
		return "nothing"
	case policies[1]:
		return "recent appends and delete-records"
	case policies[2]:
		return "recent bookmark changes"
	}
	return "any recent operation, including a purge"
}

// family returns a key for grouping design configurations that differ only in durability policy. The key
// is a copy of s in which messages and consumer offsets are both fsynced before acknowledgement.
func (s Subject) family() Subject {
	s.Messages, s.Bookmarks = persisted, persisted
	return s
}

func (s Subject) under(p policy) Subject {
	s.Messages, s.Bookmarks = p.Messages, p.Bookmarks
	return s
}

// byPolicy renders a table for each set of configurations that differ only in durability policy.
func (p *page) byPolicy() {
	p.line("\n## Policies\n")
	p.line("%s", readingPolicies)
	var done []Subject
	for _, s := range p.m.subjects() {
		of := s.family()
		if slices.Contains(done, of) {
			continue
		}
		done = append(done, of)
		var columns []policy
		for _, x := range policies {
			if slices.Contains(p.m.subjects(), of.under(x)) {
				columns = append(columns, x)
			}
		}
		if len(columns) > 1 {
			p.policiesOf(of, columns)
		}
	}
}

const readingPolicies = `These tables merge all fault classes and have one column per durability policy.
**violated** is followed by the classes in which it occurs, unless it occurs in all.
Losing operations that the policy does not protect is no violation of AckDurable; a row
counts them. If one is a purge or a delete-records, its messages may return, which violates
AckedRemovalStays; two rows count the runs in which a client read such a message.
`

func (p *page) policiesOf(of Subject, columns []policy) {
	p.line("\n### %s, by policy\n", of.Name())
	table := tabular.Table{Header: []string{"property"}}
	for _, x := range columns {
		table.Header = append(table.Header, fmt.Sprintf("[%s](#%s)", x, anchor(of.under(x).Name())))
	}
	row := func(name string, cell func(Subject) string) {
		cells := []string{name}
		for _, x := range columns {
			cells = append(cells, cell(of.under(x)))
		}
		table.Rows = append(table.Rows, cells)
	}
	for _, property := range of.Properties() {
		row(property, func(s Subject) string { return p.m.underAll(s, property) })
	}
	row("*what may be lost*", func(s Subject) string { return policy{s.Messages, s.Bookmarks}.mayLose() })
	if of.Design != "reset-record" {
		row("*acknowledged operations lost*", func(s Subject) string { return p.m.lost(s) })
		row("*runs with a purge undone*", func(s Subject) string { return p.m.byClass(s, waivedRuns(invariant.PurgeLost)) })
		row("*runs with a delete-records undone*", func(s Subject) string { return p.m.byClass(s, waivedRuns(invariant.DeletionLost)) })
	}
	p.b.WriteString(table.Markdown())
}

// underAll summarizes one property of a configuration over all fault classes.
func (m *Matrix) underAll(s Subject, property string) string {
	var violated []string
	words := map[string]bool{}
	for _, b := range m.Blocks {
		if b.Subject != s || Unasked(s, b.Class) != "" {
			continue
		}
		c := m.Cell(b, property)
		w := c.word()
		words[w] = true
		if w == string(Violated) {
			violated = append(violated, string(b.Class))
		}
	}
	switch {
	case len(violated) > 0 && len(words) == 1:
		return "**violated**"
	case len(violated) > 0:
		return "**violated**: " + strings.Join(violated, ", ")
	}
	for _, w := range []string{string(Undecided), string(NotMet), "runs", "holds", "model"} {
		if words[w] {
			return w
		}
	}
	return "–"
}

func lostOperations(x *Simulated) int { return x.Lost }

func waivedRuns(check string) func(*Simulated) int {
	return func(x *Simulated) int { return x.Waived[check] }
}

// lost renders, by fault class, the number of acknowledged operations that configuration s lost.
func (m *Matrix) lost(s Subject) string { return m.byClass(s, lostOperations) }

// byClass renders a count of the runs of configuration s for each fault class in which it is not 0.
func (m *Matrix) byClass(s Subject, count func(*Simulated) int) string {
	var out []string
	for _, b := range m.Blocks {
		if b.Subject == s && b.Simulated != nil && count(b.Simulated) > 0 {
			out = append(out, fmt.Sprintf("%s %d", b.Class, count(b.Simulated)))
		}
	}
	if out == nil {
		return "none"
	}
	return strings.Join(out, ", ")
}

// lostIn counts the acknowledged operations that configuration s lost under the given fault classes.
func (m *Matrix) lostIn(s Subject, classes []faults.Class) int {
	return m.sum(s, classes, lostOperations)
}

// waivedIn counts the runs of s under those classes in which the policy excused a failed check.
func (m *Matrix) waivedIn(s Subject, classes []faults.Class, check string) int {
	return m.sum(s, classes, waivedRuns(check))
}

// sum adds up a count of the runs of configuration s under the given fault classes, or under all if classes is nil.
func (m *Matrix) sum(s Subject, classes []faults.Class, count func(*Simulated) int) int {
	n := 0
	for _, b := range m.Blocks {
		if b.Subject == s && b.Simulated != nil && (classes == nil || slices.Contains(classes, b.Class)) {
			n += count(b.Simulated)
		}
	}
	return n
}
