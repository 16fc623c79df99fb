// Package spelling finds the names that a user may have meant by an unknown one.
package spelling

import (
	"slices"
	"strings"

	"github.com/hbollon/go-edlib"
)

const (
	maxSuggestions = 5
	// minPart is the length below which a name that is part of another says nothing.
	minPart = 3
	// maxTyped is the length beyond which a text is no mistyped name.
	maxTyped = 200
)

// Similar returns at most five of the names, the closest first. A name is similar if it contains each word of the typed
// one, is contained in it, or differs from it in at most a third of its letters. Case does not matter, and a name that
// differs in nothing else is the only result.
func Similar(typed string, names []string) (similar []string) {
	if len(typed) > maxTyped {
		return nil
	}
	typed = strings.ToLower(typed)
	distances := map[string]int{}
	for _, name := range names {
		lower := strings.ToLower(name)
		if lower == typed {
			return []string{name}
		}
		distances[name] = edlib.OSADamerauLevenshteinDistance(typed, lower)
		isClose := distances[name] <= (len(typed)+1)/3
		if (isClose || hasWords(lower, typed) || len(lower) >= minPart && strings.Contains(typed, lower)) && !slices.Contains(similar, name) {
			similar = append(similar, name)
		}
	}
	slices.SortStableFunc(similar, func(a, b string) int { return distances[a] - distances[b] })
	return similar[:min(len(similar), maxSuggestions)]
}

// Hint returns the text that follows an unknown name in an error, such as " (similar: sweep)", or "".
func Hint(typed string, names []string) string {
	if similar := Similar(typed, names); len(similar) > 0 {
		return " (similar: " + strings.Join(similar, ", ") + ")"
	}
	return ""
}

// hasWords reports whether a name contains each of the words that hyphens, underscores or spaces separate in typed.
func hasWords(name, typed string) bool {
	words := strings.FieldsFunc(typed, func(r rune) bool { return strings.ContainsRune("-_ ", r) })
	return len(strings.Join(words, "")) >= minPart && !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(name, word) })
}
