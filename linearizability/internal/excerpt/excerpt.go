// Package excerpt makes text from a history file safe to quote in a message.
package excerpt

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// Lengths in bytes beyond which the middle of a text is left out.
const (
	maxValue   = 80
	maxMessage = 400
)

// Value shortens one name or value. It does not escape it.
func Value(s string) string { return shorten(s, maxValue) }

// Name shortens one name or payload and escapes it.
func Name(s string) string { return Escape(Value(s)) }

// Message shortens a message and escapes it.
func Message(s string) string { return Escape(shorten(s, maxMessage)) }

// Escape replaces unprintable characters and invalid UTF-8 with Go escapes.
func Escape(s string) string {
	var b strings.Builder
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		if r != utf8.RuneError && strconv.IsPrint(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.Quote(s[:size]), `"`))
		}
		s = s[size:]
	}
	return b.String()
}

func shorten(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	return strings.ToValidUTF8(s[:limit/2]+"..."+s[len(s)-limit/2:], "")
}
