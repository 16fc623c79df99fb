package models

import (
	"regexp"
	"slices"
	"strings"
)

// reKeyword matches a word that begins a section of a TLC configuration.
var reKeyword = regexp.MustCompile(`^(?:SPECIFICATION|INIT|NEXT|INVARIANTS?|PROPERTY|PROPERTIES|CONSTANTS?|` +
	`(?:ACTION_)?CONSTRAINTS?|SYMMETRY|VIEW|ALIAS|CHECK_DEADLOCK|POSTCONDITIONS?)$`)

func hasAnyPrefix(word string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(word, prefix) })
}

// section returns the names in the sections of a configuration whose keywords begin with one of the prefixes.
func section(cfg string, prefixes ...string) (names []string) {
	wanted := false
	for _, word := range formulas(cfg) {
		if reKeyword.MatchString(word) {
			wanted = hasAnyPrefix(word, prefixes)
		} else if wanted {
			names = append(names, word)
		}
	}
	return names
}

// without returns a configuration without comments, without the sections whose keywords begin with one of the prefixes,
// and without the given invariants and properties.
func without(cfg string, prefixes, properties []string) string {
	keyword := ""
	return reToken.ReplaceAllStringFunc(blankComments(cfg), func(word string) string {
		if reKeyword.MatchString(word) {
			keyword = word
		}
		if hasAnyPrefix(keyword, prefixes) || hasAnyPrefix(keyword, propertySections) && slices.Contains(properties, word) {
			return ""
		}
		return word
	})
}

// propertySections holds the prefixes of the keywords under which a configuration lists what TLC checks.
var propertySections = []string{"INVARIANT", "PROPERT"}

func checksProperties(cfg string) bool { return len(section(cfg, propertySections...)) > 0 }

// constantsOf returns a configuration's assignments of the forms Name <- Operator and Name = value.
func constantsOf(cfg string) (replaced, values map[string]string) {
	replaced, values = map[string]string{}, map[string]string{}
	for _, a := range assignments(cfg) {
		if a.operator == "<-" {
			replaced[a.name] = a.value
		} else {
			values[a.name] = a.value
		}
	}
	return replaced, values
}
