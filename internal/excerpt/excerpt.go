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

// Value shortens a name or value from the input for quoting in an error message, by cutting out its
// middle if it is long. It does not escape it.
func Value(s string) string { return shorten(s, maxValue) }

// Name makes a name or payload safe to print: it cuts out the middle of a long one, and escapes
// unprintable characters.
func Name(s string) string { return Escape(Value(s)) }

// Message makes a longer text, such as an error message, safe to print: it cuts out the middle if
// the text exceeds maxMessage bytes, and escapes unprintable characters.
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
