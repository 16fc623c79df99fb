package output

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
)

// purgelab tells an edited file by the checksum that it has stored with the file: in a comment on the last line, or, if
// the format has no comments, in the directory's ChecksumsFile. A file without one, such as an earlier release has
// written, may have been edited, and is treated so.

// forcing counts the commands that have the flag --force.
var forcing atomic.Int32

// Force allows edited files to be replaced, until release is called.
func Force() (release func()) {
	forcing.Add(1)
	return func() { forcing.Add(-1) }
}

// ErrEdited marks the refusal of a file that the user has edited, or may have edited.
var ErrEdited = errors.New("been edited")

// The formats of the two refusals. Their arguments are the subject of the sentence, ErrEdited and the remedy.
const (
	edited     = "%s has %w, so it is not replaced; %s"
	unverified = "%s has no checksum, like a copy or an output of an earlier release, and may have %w, so it is not replaced; %s"
)

// refuse returns nil after Force.
func (k Kind) refuse(format, subject string) error {
	switch {
	case forcing.Load() > 0:
		return nil
	case k.Unforceable:
		return Refuse(format, subject, ErrEdited, "move or remove it")
	}
	return Refuse(format, subject, ErrEdited, "move it, or pass --force")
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

// checksumOf returns the hash of a file that further bytes follow, or "" if it cannot be read.
func checksumOf(path string, further []byte) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	h := xxhash.New()
	if _, err := io.Copy(h, io.MultiReader(f, bytes.NewReader(further))); err != nil {
		return ""
	}
	return hexadecimal(h.Sum64())
}

func hexadecimal(checksum uint64) string { return fmt.Sprintf("%016x", checksum) }

// lists reports whether a file of this kind gets a line in ChecksumsFile. A device or a pipe does not.
func (k Kind) lists(path string) bool {
	info, err := os.Stat(path)
	return k.listed && err == nil && info.Mode().IsRegular()
}

// checkUnedited returns an *Error unless a regular file of this kind is as purgelab wrote it.
func (k Kind) checkUnedited(path string) error {
	switch {
	case k.comment != "":
		text, err := os.ReadFile(path)
		if err != nil {
			return &Error{err}
		}
		return k.CheckText(path, text)
	case !k.listed:
		return nil
	}
	switch listed, err := listedChecksums(path); {
	case err != nil:
		return &Error{err}
	case len(listed) == 0:
		return k.refuse(unverified, path)
	case !slices.Contains(listed, checksumOf(path, nil)):
		return k.refuse(edited, path)
	}
	return nil
}

const checksumSentence = "purgelab replaces this text only while it has the checksum "

func (k Kind) checksumComment(checksum uint64) string {
	return fmt.Sprintf(k.comment, checksumSentence+hexadecimal(checksum)+".") + "\n"
}

// Seal returns a text with the comment of a Commented kind. It is for a part of a file; Write seals a whole one.
func (k Kind) Seal(text string) string {
	var sealed strings.Builder
	_ = k.withComment(Bytes(text))(&sealed) // a Builder does not fail
	return sealed.String()
}

// CheckText returns an *Error unless a text is a result of Seal, or Force allows to replace it. The error begins with subject.
func (k Kind) CheckText(subject string, text []byte) error {
	text = withoutCarriageReturns(text)
	if !bytes.Contains(text, []byte(checksumSentence)) {
		return k.refuse(unverified, subject)
	}
	if body := TrimChecksum(text); string(text[len(body):]) != k.checksumComment(xxhash.Sum64(body)) {
		return k.refuse(edited, subject)
	}
	return nil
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
