package foreign

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"regexp"
	"slices"

	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/internal/form"
	"purgelab/linearizability/internal/jsonl"
	"purgelab/model/operation"
)

// Format is the file format of a history.
type Format string

const (
	// Auto detects the format from the first bytes of the file.
	Auto     Format = "auto"
	Purgelab Format = "purgelab"
	Jepsen   Format = "jepsen"
	CSV      Format = "csv"
)

// Formats lists the names of the formats.
var Formats = []string{string(Auto), string(Purgelab), string(Jepsen), string(CSV)}

const (
	byteOrderMark = "\ufeff"
	headSize      = 64 << 10 // bytes that decide the format
)

var (
	ednStart = regexp.MustCompile(`^([\s,\[(]|;.*\n)*(\{\s*:|#jepsen|#_)`)
	// jsonComments matches the comment lines before the first JSON value.
	jsonComments = regexp.MustCompile(`^((#|//).*\s*)*`)
	jsonStart    = regexp.MustCompile(`^(\{|\[\s*[{\]])`)
)

// Detect returns the format of a stream, and a reader that starts again at its beginning.
func Detect(r io.Reader) (Format, *bufio.Reader) {
	b := bufio.NewReaderSize(r, headSize)
	switch text := head(b); {
	case ednStart.Match(text):
		return Jepsen, b
	case len(text) == 0:
		return Purgelab, b
	case isJSON(text):
		return detectJSON(afterComments(text)), b
	}
	return CSV, b
}

// otherFiles maps the field format in the header of purgelab's other JSON-lines files to the command that reads them.
var otherFiles = map[string]string{
	"purgelab-trace":     "this is a trace, not a client history: check it with 'purgelab trace validate'",
	"purgelab-behaviour": "this is a behaviour of the specification, not a client history: replay it with 'purgelab trace replay'",
}

// checkIsHistory returns an error if the first bytes of a stream are the header of one of otherFiles.
func checkIsHistory(text []byte) error {
	if !isJSON(text) {
		return nil
	}
	header, err := form.NewJSON(bytes.NewReader(afterComments(text))).Next()
	if other := otherFiles[fields.Where(&header, "format").Text]; err == nil && other != "" {
		return errors.New(other)
	}
	return nil
}

// isJSON reports whether the first bytes of a stream are JSON, and neither EDN nor a table.
func isJSON(text []byte) bool { return !ednStart.Match(text) && jsonStart.Match(afterComments(text)) }

func afterComments(text []byte) []byte { return text[len(jsonComments.Find(text)):] }

// head returns the first bytes of a stream, without leading white space.
func head(b *bufio.Reader) []byte {
	text, _ := b.Peek(headSize)
	return bytes.TrimLeft(text, " \t\r\n"+byteOrderMark)
}

// detectJSON inspects JSON events until one shows whether the file is in purgelab's or Jepsen's
// format.
func detectJSON(text []byte) Format {
	guess := Purgelab
	if text[0] == '[' {
		guess = Jepsen
	}
	for in := form.NewJSON(bytes.NewReader(text)); ; {
		v, err := in.Next()
		if err != nil {
			return guess
		}
		switch f := fields.Where(&v, "f").Text; {
		case fields.Where(&v, "process").Text == nemesis && (f == contractEvent || f == settledEvent || f == fenceEvent):
			return Purgelab
		case fields.Where(&v, "process").Text == nemesis:
			guess = Jepsen
		case f == operation.Poll && fields.Where(&v, "value").Kind == form.Seq:
			return Jepsen
		case slices.Contains(jsonl.Functions, f), fields.KafkaRequest(f) != "":
			return Purgelab
		case slices.Contains(jepsenFunctions, f):
			return Jepsen
		case v.Get("index") != nil:
			guess = Jepsen
		}
	}
}
