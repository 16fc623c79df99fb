package main

import (
	"fmt"
	"io"
	"sync"
	"unicode"
	"unicode/utf8"
)

// escapingWriter keeps text quoted from input files from controlling the terminal.
// It writes control characters other than newline and tab as \uXXXX, which leaves
// the value of a JSON string unchanged, and invalid UTF-8 bytes as \xXX. It is safe
// for concurrent use.
type escapingWriter struct {
	raw io.Writer

	mu      sync.Mutex
	pending []byte // an incomplete UTF-8 sequence at the end of the last write
}

func (w *escapingWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := append(w.pending, p...)
	out := make([]byte, 0, len(text))
	for utf8.FullRune(text) {
		r, size := utf8.DecodeRune(text)
		switch {
		case r == utf8.RuneError && size == 1:
			out = fmt.Appendf(out, `\x%02x`, text[0])
		case r != '\n' && r != '\t' && unicode.In(r, unicode.Cc, unicode.Bidi_Control):
			out = fmt.Appendf(out, `\u%04x`, r)
		default:
			out = append(out, text[:size]...)
		}
		text = text[size:]
	}
	w.pending = text
	if _, err := w.raw.Write(out); err != nil {
		return 0, err
	}
	return len(p), nil
}
