package models

import (
	"fmt"
	"strings"

	"purgelab/internal/spelling"
)

const maxSuggestions = 5

// allNames returns the model's name and its aliases.
func (m Model) allNames() []string { return append([]string{m.Name}, strings.Fields(m.Aliases)...) }

// unknownModel returns the error for an unknown model name, which suggests similar ones.
func unknownModel(list []Model, name string) error {
	var names []string
	for _, m := range list {
		names = append(names, m.allNames()...)
	}
	return fmt.Errorf("unknown model %q%s; 'purgelab spec list' shows all models", name, spelling.Hint(name, names))
}
