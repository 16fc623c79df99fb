package strictjson

import (
	"bufio"
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"

	"purgelab/internal/textfile"
)

// maxLineMiB limits one line, including its line ending.
const maxLineMiB = 1

// Lines iterates over a file with one JSON object per line. It accepts a byte
// order mark, CRLF, blank lines and a missing final newline.
type Lines struct {
	in     *bufio.Scanner
	text   []byte
	number int
}

// NewLines reads lines from r.
func NewLines(r io.Reader) *Lines {
	in := bufio.NewScanner(textfile.NewReader(r))
	in.Buffer(make([]byte, 64<<10), maxLineMiB<<20)
	return &Lines{in: in}
}

// Scan advances to the next non-blank line. It returns false at the end of the
// input or on an error, which Err then reports.
func (l *Lines) Scan() bool {
	for l.in.Scan() {
		l.number++
		// Concatenating files leaves byte order marks on later lines too.
		l.text = bytes.TrimSpace(bytes.TrimPrefix(l.in.Bytes(), []byte(textfile.BOM)))
		if len(l.text) > 0 {
			return true
		}
	}
	if l.in.Err() != nil {
		l.number++
	}
	return false
}

// Bytes returns the current line without surrounding white space. The next call
// to Scan may overwrite it.
func (l *Lines) Bytes() []byte { return l.text }

// Number returns the line number of the current line, or of the line that could
// not be read. It counts from 1 and includes blank lines.
func (l *Lines) Number() int { return l.number }

// Err returns the error that ended the scan, or nil at the end of the input.
func (l *Lines) Err() error {
	if errors.Is(l.in.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("line exceeds the size limit of %d MiB", maxLineMiB)
	}
	return l.in.Err()
}

// Decode is the function Decode for the current line. Its error lacks the line number.
func (l *Lines) Decode(v any) error { return errors.Unwrap(Decode(l.text, v)) }

// DecodeOwn is the function DecodeOwn for the current line. Its error lacks the line number.
func (l *Lines) DecodeOwn(v any) error { return errors.Unwrap(DecodeOwn(l.text, v)) }

// Explain rewords an error from decoding the current line if the line does not hold exactly one
// value. It returns other errors unchanged.
func (l *Lines) Explain(err error) error {
	if _, e := jsontext.NewDecoder(bytes.NewReader(l.text), common).ReadValue(); errors.Is(e, io.ErrUnexpectedEOF) {
		return errors.New("not a whole JSON object: the line is cut off, or the object spans several lines")
	}
	if errors.Is(err, ErrTrailing) {
		return fmt.Errorf("%w; each line holds one object, and ends in LF or CRLF", err)
	}
	return err
}
