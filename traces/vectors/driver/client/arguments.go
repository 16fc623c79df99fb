package client

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"
)

// Reports are meant to be shared, and any argument of an adapter may be a password. The driver never prints one, but it
// quotes the adapter's errors, which may. This file removes the arguments from those texts.

const (
	withheld = "[argument]"
	// minSecret is the length below which a text is too common to remove, except together with its flag.
	minSecret = 4
)

var (
	flagName = regexp.MustCompile(`^(--[a-zA-Z][\w.-]*|-[a-zA-Z])$`)
	// goFlag matches a word that is either a flag such as -segment, or a flag with its value, as in mysql's -pPASSWORD.
	goFlag       = regexp.MustCompile(`^-[a-z][a-z-]+$`)
	assignment   = regexp.MustCompile(`(?s)^[\w.-]+=([^=].*)$`)
	alphanumeric = regexp.MustCompile(`[\pL\pN]+`)
	plainWord    = regexp.MustCompile(`^(\pL+|\PL+)$`)
)

// A Redactor removes the arguments of a command from what that program has written. Its zero value removes nothing.
type Redactor struct{ inText, inCall *regexp.Regexp }

// NewRedactor returns the Redactor for a command. It spares the program, and the names of flags and of existing files.
func NewRedactor(command []string) Redactor {
	var inText, inCall []string
	for i := 1; i < len(command); i++ {
		word, value := command[i], command[i]
		if match := assignment.FindStringSubmatch(word); match != nil {
			value = match[1]
		}
		switch _, missing := os.Stat(value); {
		case missing == nil, flagName.MatchString(word):
		case goFlag.MatchString(word) && len(word[2:]) >= minSecret:
			inText = append(inText, word, `\b`+word[2:]+`\b`)
		case len(value) >= minSecret:
			inText = append(inText, partsOf(value)...)
			if !plainWord.MatchString(value) {
				inCall = append(inCall, quote(value))
			}
		case value != word:
			inText = append(inText, quote(word))
		case value != "" && strings.HasPrefix(command[i-1], "-"):
			inText = append(inText, quote(command[i-1]+" "+word))
		}
	}
	return Redactor{anyOf(inText), anyOf(inCall)}
}

// partsOf returns patterns for a value and for each run of its letters and digits, because a program may escape a value,
// or print only a part of a URL.
func partsOf(value string) (patterns []string) {
	parts := append(alphanumeric.FindAllString(value, -1), value)
	if value[0] == '-' {
		parts = append(parts, value[2:])
	}
	for _, part := range parts {
		if len(part) >= minSecret {
			patterns = append(patterns, quote(part))
		}
	}
	return patterns
}

// quote returns the pattern for a text, which need not be UTF-8.
func quote(text string) string { return regexp.QuoteMeta(string([]rune(text))) }

// anyOf returns nil if there is no pattern. It prefers the longest.
func anyOf(patterns []string) *regexp.Regexp {
	if len(patterns) == 0 {
		return nil
	}
	slices.SortFunc(patterns, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	return regexp.MustCompile(strings.Join(patterns, "|"))
}

// Text removes the arguments and their parts from an error or a diagnostic.
func (r Redactor) Text(text string) string { return withhold(r.inText, text) }

// Call removes the arguments from the name of a call. Lists of known failures must match that name whatever the other
// arguments are, so plain words and numbers stay.
func (r Redactor) Call(name string) string { return withhold(r.inCall, name) }

func withhold(secrets *regexp.Regexp, text string) string {
	if secrets == nil || text == "" {
		return text
	}
	return secrets.ReplaceAllLiteralString(text, withheld)
}
