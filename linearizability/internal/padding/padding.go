// Package padding shortens the messages of the simulated workload for display. Such a message is a
// unique name, as in m17, followed by dots that give it a random length.
package padding

import (
	"regexp"
	"strings"
)

// message also matches the ellipsis of a message that was cut short.
var message = regexp.MustCompile(`\bm[0-9]+\.*…?`)

func name(padded string) string { return strings.TrimRight(padded, ".…") }

// Trim removes the padding of the messages in texts that are shown together. A message that they quote
// with two different paddings keeps them, because that difference may be the violation.
func Trim(texts ...*string) {
	first, differs := map[string]string{}, map[string]bool{}
	for _, text := range texts {
		for _, padded := range message.FindAllString(*text, -1) {
			if seen, ok := first[name(padded)]; !ok {
				first[name(padded)] = padded
			} else if seen != padded {
				differs[name(padded)] = true
			}
		}
	}
	if len(first) == 0 {
		return
	}
	for _, text := range texts {
		*text = message.ReplaceAllStringFunc(*text, func(padded string) string {
			if differs[name(padded)] {
				return padded
			}
			return name(padded)
		})
	}
}
