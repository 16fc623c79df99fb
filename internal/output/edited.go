package output

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
)

// purgelab tells an edited file by the checksum that it has stored with the file: in a comment on the last line, or, if
// the format has no comments, in the directory's ChecksumsFile. A file without one, such as an earlier release has
// written, is judged only by Kind.Matches.

// forcing counts the commands that have the flag --force.
var forcing atomic.Int32

// Force allows edited files to be replaced, until release is called.
func Force() (release func()) {
	forcing.Add(1)
	return func() { forcing.Add(-1) }
}

// ErrEdited marks the refusal of a file that the user has edited.
var ErrEdited = errors.New("has been edited, so it is not replaced; move it, or pass --force")

// RefuseEdited returns the error for a file that the user has edited, or nil after Force.
func RefuseEdited(path string) error {
	if forcing.Load() > 0 {
		return nil
	}
	return Refuse("%s %w", path, ErrEdited)
}

// Forceable returns the kind of files that a command may replace if its flag --force also gives up foreign files: any
// file if the flag is set, and otherwise only the given kind.
func Forceable(kind Kind, force bool) Kind {
	if force {
		kind.Matches = Claimed.Matches
	}
	kind.Remedy = "choose another path, or pass --force"
	return kind
}

// Checksum returns the hash of a file, or "" if it cannot be read.
func Checksum(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	h := xxhash.New()
	if _, err := io.Copy(h, f); err != nil {
		return ""
	}
	return hexadecimal(h.Sum64())
}

func hexadecimal(checksum uint64) string { return fmt.Sprintf("%016x", checksum) }

// isEdited reports whether a regular file of this kind differs from what purgelab wrote.
func (k Kind) isEdited(path string) (bool, error) {
	switch {
	case k.comment != "":
		text, err := os.ReadFile(path)
		return k.contradictsItsComment(text), err
	case k.listed:
		want, err := listedChecksum(path)
		return want != "" && Checksum(path) != want, err
	}
	return false, nil
}

const checksumSentence = "purgelab replaces this file only while it has the checksum "

func (k Kind) checksumComment(checksum uint64) string {
	return fmt.Sprintf(k.comment, checksumSentence+hexadecimal(checksum)+".") + "\n"
}

func (k Kind) contradictsItsComment(text []byte) bool {
	text = withoutCarriageReturns(text)
	if !bytes.Contains(text, []byte(checksumSentence)) {
		return !bytes.HasSuffix(bytes.TrimSpace(text), []byte(k.ending))
	}
	body := TrimChecksum(text)
	return string(text[len(body):]) != k.checksumComment(xxhash.Sum64(body))
}

// TrimChecksum returns a text without its last line, if that is the comment with its checksum.
func TrimChecksum(text []byte) []byte {
	lastLine := bytes.LastIndexByte(bytes.TrimSuffix(text, []byte("\n")), '\n') + 1
	if bytes.Contains(text[lastLine:], []byte(checksumSentence)) {
		return text[:lastLine]
	}
	return text
}

// withComment returns a function that also writes the comment with the checksum, if the kind has one.
func (k Kind) withComment(write func(io.Writer) error) func(io.Writer) error {
	if k.comment == "" {
		return write
	}
	return func(w io.Writer) error {
		text := &summingWriter{to: w, hash: xxhash.New()}
		err := write(text)
		if err == nil && text.inLine {
			_, err = text.Write([]byte("\n"))
		}
		if err != nil {
			return err
		}
		return Bytes(k.checksumComment(text.hash.Sum64()))(w)
	}
}

// withoutCarriageReturns keeps a checksum valid when Git converts the line ends.
func withoutCarriageReturns(text []byte) []byte { return bytes.ReplaceAll(text, []byte("\r"), nil) }

// summingWriter hashes the text that passes through it.
type summingWriter struct {
	to     io.Writer
	hash   *xxhash.Digest
	inLine bool // the last line has no line end yet
}

func (w *summingWriter) Write(p []byte) (int, error) {
	if len(p) > 0 {
		w.inLine = p[len(p)-1] != '\n'
	}
	_, _ = w.hash.Write(withoutCarriageReturns(p)) // a hash cannot fail
	return w.to.Write(p)
}
