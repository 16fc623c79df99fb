package output

import (
	"bytes"
	"fmt"
	"io"

	"github.com/cespare/xxhash/v2"
)

// Forceable returns the kind of files that a command with the flag --force may replace: any file if the flag
// is set, and otherwise only the given kind.
func Forceable(kind Kind, force bool) Kind {
	if force {
		return Claimed
	}
	kind.Remedy = "choose another path, or pass --force"
	return kind
}

const sealFormat = "# purgelab replaces this file only while it has the checksum %016x.\n"

// Seal adds a comment to a text that users may edit, so that Sealed can tell whether they have.
func Seal(text string) string { return text + fmt.Sprintf(sealFormat, xxhash.Sum64String(text)) }

// Sealed returns the kind of files that are as Seal has returned them.
func Sealed(name string) Kind {
	return Kind{Name: name, Matches: func(r io.Reader) bool {
		text, err := io.ReadAll(io.LimitReader(r, maxMatched))
		lastLine := bytes.LastIndexByte(bytes.TrimSuffix(text, []byte("\n")), '\n') + 1
		return err == nil && string(text) == Seal(string(text[:lastLine]))
	}}
}
