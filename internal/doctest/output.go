package doctest

import (
	"regexp"
	"strings"
)

var (
	number = regexp.MustCompile(`[0-9][0-9.,]*(e[+-]?[0-9]+)?`)
	hex    = regexp.MustCompile(`\b[0-9a-f]{12,}\b`)
	spaces = regexp.MustCompile(` +`)
)

// byTLC matches the TLC version in a command's output.
var byTLC = regexp.MustCompile(`TLC \S+ of \d+ \w+ \d+ \(.*\)`)

// masked removes the parts of a line that may vary: numbers, the list of faults, the details of a
// violation and the TLC version.
func masked(l string) string {
	if strings.HasPrefix(l, "faults ") {
		return "faults"
	}
	if strings.HasPrefix(l, "fail ") {
		l, _, _ = strings.Cut(l, ":")
	}
	l = byTLC.ReplaceAllString(l, "TLC")
	l = number.ReplaceAllString(hex.ReplaceAllString(l, "#"), "#")
	return spaces.ReplaceAllString(strings.TrimSpace(l), " ")
}

// measured matches a line with a duration or a version, whose numbers vary.
var measured = regexp.MustCompile(`\d\.\d`)

// maskedIfMeasured keeps the numbers of all other lines, because a guide's text explains them.
func maskedIfMeasured(line string) string {
	if measured.MatchString(line) {
		return masked(line)
	}
	return singleSpaced(line)
}

func singleSpaced(line string) string { return strings.Join(strings.Fields(line), " ") }

const anyLines = "…"

// Agree reports whether a command's output matches what the document shows.
func Agree(shown, printed []string) bool { return agreeAfter(masked, shown, printed) }

// agreeAfter is Agree with another function that removes what may vary in a line.
func agreeAfter(mask func(string) string, shown, printed []string) bool {
	for i, s := range shown {
		if s == anyLines {
			for k := range len(printed) - i + 1 {
				if agreeAfter(mask, shown[i+1:], printed[i+k:]) {
					return true
				}
			}
			return false
		}
		if i >= len(printed) || mask(s) != mask(printed[i]) {
			return false
		}
	}
	return len(shown) == len(printed)
}

// Shorten abbreviates a command's new output as the document abbreviates the old: it keeps the same
// number of lines before and after the "…".
func Shorten(shown, printed []string) []string {
	for i, s := range shown {
		if s == anyLines {
			after := len(shown) - i - 1
			if i+after >= len(printed) {
				return printed
			}
			out := append(append([]string{}, printed[:i]...), anyLines)
			return append(out, printed[len(printed)-after:]...)
		}
	}
	return printed
}
