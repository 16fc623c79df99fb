package models

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Subjects lists what the specification is about. spec/README.md has a row for each.
var Subjects = []string{"purge", "retry", "recovery", "transfer"}

// About reports whether the manifest lists the model under a subject.
func (m Model) About(subject string) bool {
	return slices.Contains(strings.Fields(m.Subjects), subject)
}

// Designs lists the designs that the specification describes. The variant in-place has modules of its own.
var Designs = []string{"ordered", "in-place", "advance", "reset-record"}

// Checks reports whether the manifest lists the model under a design.
func (m Model) Checks(design string) bool {
	return slices.Contains(strings.Fields(m.Designs), design)
}

// OfDesign returns those of the models that check a design, the cheapest first.
func OfDesign(list []Model, design string) []Model {
	list = slices.DeleteFunc(slices.Clone(list), func(m Model) bool { return !m.Checks(design) })
	slices.SortStableFunc(list, func(a, b Model) int { return cmp.Compare(a.Seconds, b.Seconds) })
	return list
}

func checkWords(kind, words string, allowed []string) error {
	for word := range strings.FieldsSeq(words) {
		if !slices.Contains(allowed, word) {
			return fmt.Errorf("%s %q: must be one of %s", kind, word, strings.Join(allowed, ", "))
		}
	}
	return nil
}
