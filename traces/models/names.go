package models

import (
	"fmt"
	"slices"
	"strings"
)

const maxSuggestions = 5

// allNames returns the model's name and its aliases.
func (m Model) allNames() []string { return append([]string{m.Name}, strings.Fields(m.Aliases)...) }

// unknownModel returns the error for an unknown model name. It suggests the closest of the names that
// contain it, are contained in it, or differ from it in at most a third of its letters.
func unknownModel(list []Model, name string) error {
	typed, distance := strings.ToLower(name), map[string]int{}
	var similar []string
	for _, m := range list {
		for _, other := range m.allNames() {
			distance[other] = editDistance(typed, other)
			if name != "" && (strings.Contains(other, typed) || strings.Contains(typed, other) || distance[other] <= (len(name)+1)/3) {
				similar = append(similar, other)
			}
		}
	}
	slices.SortStableFunc(similar, func(a, b string) int { return distance[a] - distance[b] })
	hint := ""
	if len(similar) > 0 {
		hint = " (similar: " + strings.Join(similar[:min(len(similar), maxSuggestions)], ", ") + ")"
	}
	return fmt.Errorf("unknown model %q%s; 'purgelab spec list' shows all models", name, hint)
}

// editDistance returns the Levenshtein distance of two strings, in bytes.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		substituted := row[0]
		row[0]++
		for j := range len(b) {
			if a[i] != b[j] {
				substituted++
			}
			substituted, row[j+1] = row[j+1], min(substituted, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
