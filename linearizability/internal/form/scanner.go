package form

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

const (
	byteOrderMark = "\ufeff"
	windowSize    = 64 << 10 // bytes
)

type byteSet [256]bool

var (
	maySkip       = setOf(" \t\n\r\f,;#/" + byteOrderMark[:1])
	endsLine      = setOf("\n")
	endsWord      = setOf(" \t\n\r\f,;\"()[]{}")
	endsJSONWord  = setOf(" \t\n\r\f,;\"()[]{}:")
	endsPlainText = setOf(`"\`).withControls()
)

func setOf(members string) *byteSet {
	var s byteSet
	for _, c := range []byte(members) {
		s[c] = true
	}
	return &s
}

func (s *byteSet) withControls() *byteSet {
	for c := range ' ' {
		s[c] = true
	}
	return s
}

// scanner buffers part of a stream. The buffer is a string, so each token is a substring of it and
// needs no allocation.
type scanner struct {
	in     io.Reader
	err    error // the read error or EOF that follows text
	buffer []byte
	text   string
	at     int // index of the next byte in text
	line   int // line number of the next byte

	// Offsets in the stream.
	textStart, lineStart, formStart int
}

func (s *scanner) offset() int { return s.textStart + s.at }
func (s *scanner) column() int { return s.offset() - s.lineStart + 1 }

// fill drops the consumed text, reads more of the stream, and reports whether it got any.
func (s *scanner) fill() bool {
	room := MaxBytes - (s.textStart + len(s.text) - s.formStart)
	if s.err == nil && room <= 0 {
		s.err = fmt.Errorf("one event is longer than the limit of %d MiB", MaxBytes>>20)
	}
	if s.err != nil {
		return false
	}
	rest := s.text[s.at:]
	size := min(max(windowSize, len(rest)), room)       // doubling keeps a long token linear
	if short, ok := s.in.(interface{ Len() int }); ok { // a text in memory
		size = min(size, short.Len()+1)
	}
	s.buffer = slices.Grow(s.buffer[:0], size)[:size]
	filled := 0
	for filled < size && s.err == nil {
		var n int
		n, s.err = s.in.Read(s.buffer[filled:])
		filled += n
	}
	s.textStart += s.at
	var text strings.Builder
	text.Grow(len(rest) + filled)
	text.WriteString(rest)
	text.Write(s.buffer[:filled])
	s.text, s.at = text.String(), 0
	return filled > 0
}

// peek returns the next byte without consuming it.
func (s *scanner) peek() (byte, error) {
	if s.at == len(s.text) && !s.fill() {
		return 0, s.err
	}
	return s.text[s.at], nil
}

// take consumes a byte that was peeked.
func (s *scanner) take() {
	s.at++
	if s.text[s.at-1] == '\n' {
		s.line, s.lineStart = s.line+1, s.offset()
	}
}

// accept consumes token, which has no newline, if it is next.
func (s *scanner) accept(token string) bool {
	if len(s.text)-s.at < len(token) {
		s.fill()
	}
	if !strings.HasPrefix(s.text[s.at:], token) {
		return false
	}
	s.at += len(token)
	return true
}

// until consumes and returns the text before the first byte that is in the set stop. The set must
// include the newline.
func (s *scanner) until(stop *byteSet) string {
	for n := 0; ; {
		rest := s.text[s.at:]
		for n < len(rest) && !stop[rest[n]] {
			n++
		}
		if n < len(rest) || !s.fill() {
			s.at += n
			return rest[:n]
		}
	}
}
