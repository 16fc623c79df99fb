package models

import (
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

func (m Model) checkSubjects() error {
	for _, s := range strings.Fields(m.Subjects) {
		if !slices.Contains(Subjects, s) {
			return fmt.Errorf("subject %q: must be one of %s", s, strings.Join(Subjects, ", "))
		}
	}
	return nil
}
