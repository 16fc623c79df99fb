// Package comments finds the comments of TLA+, which modules and TLC configurations share.
package comments

import (
	"regexp"
	"strings"
)

var reString = regexp.MustCompile(`^"(?:[^"\\\n]|\\.)*"`)

// Blank replaces the comments of a text with spaces, so that all other text keeps its offset. Block comments nest.
func Blank(text string) string {
	out := []byte(text)
	depth := 0
	for i := 0; i < len(text); {
		rest, n, comment := text[i:], 1, depth > 0
		switch {
		case strings.HasPrefix(rest, "(*"):
			depth, n, comment = depth+1, 2, true
		case depth > 0 && strings.HasPrefix(rest, "*)"):
			depth, n = depth-1, 2
		case depth == 0 && strings.HasPrefix(rest, `\*`):
			line, _, _ := strings.Cut(rest, "\n")
			n, comment = len(line), true
		case depth == 0 && rest[0] == '"':
			n = max(1, len(reString.FindString(rest)))
		}
		for end := i + n; i < end; i++ {
			if comment && out[i] != '\n' {
				out[i] = ' '
			}
		}
	}
	return string(out)
}
