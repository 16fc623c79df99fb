package strictjson

import (
	"bytes"
	"regexp"
	"slices"

	"purgelab/internal/textfile"
)

// versionField matches the format version, which is the first field of an object if it is given.
var versionField = regexp.MustCompile(`^\s*\{(\s*"` + textfile.VersionField + `"\s*:\s*([^,}\s]+)\s*,?)`)

// withoutVersion checks that this program can read the file format version that a JSON text
// declares, if any. It replaces that field with spaces, so that the decoder does not see it and
// errors keep their line numbers.
func withoutVersion(text []byte) ([]byte, error) {
	m := versionField.FindSubmatchIndex(text)
	if m == nil {
		return text, nil
	}
	if err := textfile.CheckVersion(withoutZeroFraction(string(text[m[4]:m[5]]))); err != nil {
		return nil, err
	}
	blank := bytes.Map(func(r rune) rune {
		if r == '\n' {
			return r // errors keep their line numbers
		}
		return ' '
	}, text[m[2]:m[3]])
	return slices.Concat(text[:m[2]], blank, text[m[3]:]), nil
}
