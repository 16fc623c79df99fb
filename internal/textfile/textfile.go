// Package textfile reads text files as editors and shells save them: UTF-8 with
// or without a byte order mark (BOM), or UTF-16 with one. Whole-file reads take a
// size limit, so that passing the wrong file fails quickly.
package textfile

import (
	"fmt"
	"io"
	"os"
	"strings"
)

// ReadAll decodes r as NewReader does. It stops with an error as soon as the text
// exceeds limitMiB mebibytes; a file of a larger size is refused without reading it.
func ReadAll(r io.Reader, limitMiB int) ([]byte, error) {
	limit := int64(limitMiB) << 20
	tooLarge := fmt.Errorf("file exceeds the size limit of %d MiB", limitMiB)
	if f, ok := r.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Size() > limit {
			return nil, tooLarge
		}
	}
	text, err := io.ReadAll(io.LimitReader(NewReader(r), limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(text)) > limit {
		return nil, tooLarge
	}
	return text, nil
}

// ReadFile is ReadAll for a named file. Errors include the name.
func ReadFile(name string, limitMiB int) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := ReadAll(f, limitMiB)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// Lines splits a text at each LF, CRLF or CR.
func Lines(text string) []string {
	return strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), "\n")
}
