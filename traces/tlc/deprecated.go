package tlc

import (
	"regexp"
	"strings"
)

// reConfigWord matches a comment, a string or a word of a configuration.
var reConfigWord = regexp.MustCompile(`(?s)\(\*.*?\*\)|\\\*[^\n]*|"[^"]*"|\w+`)

// WithoutProperties returns the text of a configuration without its invariants and temporal properties.
//
// Deprecated: purgelab no longer uses it.
func WithoutProperties(text string) string {
	drop := false
	return reConfigWord.ReplaceAllStringFunc(text, func(word string) string {
		if configSections[word] {
			drop = strings.HasPrefix(word, "INVARIANT") || strings.HasPrefix(word, "PROPERT")
		}
		if drop {
			return ""
		}
		return word
	})
}
