// Package excerpt shortens text from a file or a client, and makes it safe to quote in a message.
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

// Head returns the first n characters of s, followed by an ellipsis if s has more. It does not
// escape them.
func Head(s string, n int) string {
	for i := range s {
		if n == 0 {
			return s[:i] + "…"
		}
		n--
	}
	return s
}

// Line is Head for a text whose line breaks and runs of white space become single spaces.
func Line(s string, n int) string { return Head(strings.Join(strings.Fields(s), " "), n) }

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
