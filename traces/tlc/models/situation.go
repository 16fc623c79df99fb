package models

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// A situation is an action of a model's module that describes steps which a sample must contain. A sample that
// rarely takes such a step says little about it, however many others it checks.
type situation struct {
	name string
	rate int // the fewest such steps per 100 behaviours
}

var reSituation = regexp.MustCompile(`^([A-Za-z_]\w*):(\d{1,6})$`)

// situations parses Model.Situations.
func (m Model) situations() ([]situation, error) {
	var list []situation
	for field := range strings.FieldsSeq(m.Situations) {
		match := reSituation.FindStringSubmatch(field)
		if match == nil {
			return nil, fmt.Errorf("situation %q: must be NAME:N, where N is the fewest such steps per 100 behaviours", field)
		}
		if !m.Samples() {
			return nil, fmt.Errorf("situation %q: only a simulation has situations", field)
		}
		rate, _ := strconv.Atoi(match[2])
		list = append(list, situation{match[1], rate})
	}
	return list, nil
}

func (m Model) situationNames() (names []string) {
	list, _ := m.situations() // Load has checked them
	for _, s := range list {
		names = append(names, s.name)
	}
	return names
}

// countingSituations returns e with a constraint that prints the situations of each step, and allows every step.
func (m Model) countingSituations(e extension) extension {
	if m.Situations == "" {
		return e
	}
	e.definitions += "LOCAL INSTANCE TLC\nCountedSituations ==\n"
	for _, name := range m.situationNames() {
		e.definitions += fmt.Sprintf("    /\\ %s => PrintT(<<\"situation\", %q>>)\n", name, name)
	}
	e.config += "\nACTION_CONSTRAINT CountedSituations"
	return e
}

// countSituation adds the situation that a line of TLC's output names, and reports whether it names one.
func (s *Sample) countSituation(line string) bool {
	var name string
	if _, err := fmt.Sscanf(line, `<<"situation", %q>>`, &name); err != nil {
		return false
	}
	s.Situations[name]++
	return true
}

// rareSituation says which situation of model m the sample has reached too rarely, or returns "".
func (s *Sample) rareSituation(m Model) string {
	list, _ := m.situations()
	for _, wanted := range list {
		if have, need := s.Situations[wanted.name], wanted.rate*s.Behaviours/100; have < need {
			problem := fmt.Sprintf("the situation %s is too rare: %d behaviours reached it in %d steps, and the manifest requires %d", wanted.name, s.Behaviours, have, need)
			if have == 0 {
				problem += fmt.Sprintf("; if your design rules it out, remove it from the situations of %s in %s", m.Name, Manifest)
			}
			return problem
		}
	}
	return ""
}
