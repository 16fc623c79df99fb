package foreign

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"

	"purgelab/linearizability/internal/form"
)

// maxColumns limits the columns of a CSV history. It is the limit of common spreadsheets.
const maxColumns = 16384

var errLongRow = fmt.Errorf("one row is longer than the limit of %d MiB", form.MaxBytes>>20)

// rowScanner splits a table into lines and cells, with the quoting of RFC 4180.
// encoding/csv does not fit: titles and comments need not be valid rows, the
// separator is not known before the header, and rows have a size limit.
type rowScanner struct {
	in      *bufio.Scanner
	text    string // the current line
	line    int
	unended bool // it is the last line and has no newline
	cells   []form.Value
}

func newRowScanner(r io.Reader) *rowScanner {
	s := &rowScanner{in: bufio.NewScanner(r)}
	s.in.Buffer(make([]byte, headSize), form.MaxBytes)
	s.in.Split(s.splitLines())
	return s
}

// splitLines ends a line at LF, CRLF or CR.
func (s *rowScanner) splitLines() bufio.SplitFunc {
	searched := 0 // bytes known to have no line end
	return func(data []byte, atEOF bool) (int, []byte, error) {
		end := searched
		for end < len(data) && data[end] != '\n' && data[end] != '\r' {
			end++
		}
		searched = 0
		switch {
		case len(data) == 0, end+1 >= len(data) && !atEOF:
			searched = end
			return 0, nil, nil
		case end == len(data):
			s.unended = true
			return end, data, nil
		case bytes.HasPrefix(data[end:], []byte("\r\n")):
			return end + 2, data[:end], nil
		}
		return end + 1, data[:end], nil
	}
}

// next reads a line; at the end the error is io.EOF.
func (s *rowScanner) next() error {
	more := s.in.Scan()
	s.line++
	switch err := s.in.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return s.errorf("%w", errLongRow)
	case err != nil:
		return s.errorf("%w", err)
	case !more:
		return io.EOF
	}
	s.text = strings.TrimPrefix(s.in.Text(), byteOrderMark)
	return nil
}

func (s *rowScanner) errorf(format string, args ...any) error {
	return (&form.Value{Line: s.line, Column: 1}).Errorf(format, args...)
}

// split fills s.cells from the current line. If multiline is set, a quoted cell may continue on the
// following lines. White space around a cell is dropped.
func (s *rowScanner) split(separator byte, multiline bool) error {
	s.cells = s.cells[:0]
	for at := 0; at <= len(s.text); at++ {
		if len(s.cells) == maxColumns {
			return s.errorf("one row has more than the limit of %d cells", maxColumns)
		}
		end := s.cellEnd(at, separator)
		content := strings.TrimLeftFunc(s.text[at:end], unicode.IsSpace)
		at = end - len(content)
		s.cells = append(s.cells, form.Value{Kind: form.String, Text: strings.TrimSpace(content), Line: s.line, Column: at + 1})
		if strings.HasPrefix(content, `"`) {
			cell := &s.cells[len(s.cells)-1]
			closed, err := s.quoted(cell, at+1, multiline)
			if err != nil {
				return err
			}
			if end = s.cellEnd(closed, separator); strings.TrimSpace(s.text[closed:end]) != "" {
				return cell.Errorf("expected %q after the closing quote, got %q", separator, s.text[closed:end])
			}
		}
		at = end
	}
	return nil
}

func (s *rowScanner) cellEnd(at int, separator byte) int {
	for at < len(s.text) && s.text[at] != separator {
		at++
	}
	return at
}

// quoted reads a quoted CSV cell, from after its opening quote to after its closing one.
func (s *rowScanner) quoted(cell *form.Value, at int, multiline bool) (end int, err error) {
	var b strings.Builder
	for err == nil {
		part, rest, found := strings.Cut(s.text[at:], `"`)
		b.WriteString(part)
		at += len(part) + 1
		switch {
		case b.Len() > form.MaxBytes:
			err = cell.Errorf("%w", errLongRow)
		case strings.HasPrefix(rest, `"`):
			b.WriteByte('"')
			at++
		case found:
			cell.Text = strings.TrimSpace(b.String())
			return at, nil
		case multiline:
			b.WriteByte('\n')
			at, err = 0, s.next()
		default:
			err = io.EOF
		}
	}
	if err == io.EOF {
		err = cell.Errorf("the quote that opens here is never closed: the file may be cut off")
	}
	return 0, err
}
