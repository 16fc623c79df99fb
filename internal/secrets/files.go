package secrets

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"purgelab/internal/textfile"
)

// This file finds the credentials in the files that a program may read, because it may print one without its name.

// maxFileBytes excludes programs and data, which are larger than a configuration or a script.
const maxFileBytes = 256 << 10

// dotEnv is the file that many programs load without being told to.
const dotEnv = ".env"

var (
	// setting matches a line that sets a credential in a configuration or a program. The value is in the group that matches.
	setting = regexp.MustCompile(`(?im)^[\t -]*(?:\w+ )*["']?[\w.-]*` + credentialWord + `["']?(?:\s*:?=\s*|:\s*|[\t ]+)` +
		`(?:"([^"\n]+)"|'([^'\n]+)'|([^\s"'(){}\[\]]+))[,;]?[\t ]*(?:(?:#|//).*)?$`)
	// element matches a credential in XML.
	element = regexp.MustCompile(`(?i)<[\w.-]*` + credentialWord + `>([^<\n]+)<`)
	// pgpass matches a line of Postgres's password file.
	pgpass = regexp.MustCompile(`(?m)^[^\s:]+:(?:\d+|\*):[^\s:]+:[^\s:]+:(.+)$`)
	// fileName matches a word of a script or a configuration that may name another file.
	fileName = regexp.MustCompile(`["'=\s]([\w./-]*[./][\w.-]+)|["']([\w-]+)["']`)
)

// addFile adds the credentials in a file that a command or a variable names, and in the files that this one names.
func (s set) addFile(path string) {
	text := smallText(path)
	s.addFileText(text)
	seen := map[string]bool{}
	for _, match := range fileName.FindAllStringSubmatch(text, -1) {
		name := match[1] + match[2]
		for _, named := range []string{filepath.Clean(name), filepath.Join(filepath.Dir(path), name)} {
			if !seen[named] {
				seen[named] = true
				s.addFileText(smallText(named))
			}
		}
	}
}

func (s set) addFileText(text string) {
	text = strings.TrimSpace(text)
	if !strings.Contains(text, "\n") && !strings.ContainsAny(text, " \t") && !release.MatchString(text) { // a password alone
		s.addCredential(text)
	}
	s.addLogins(text)
	for _, pattern := range []*regexp.Regexp{setting, element, pgpass, quotedAssignment} {
		for _, match := range pattern.FindAllStringSubmatch(text, -1) {
			s.addCredential(strings.Join(match[1:], ""))
		}
	}
}

// smallText returns "" unless the path names a small regular file with text. Those of /proc have no size, and may block.
// It leaves out the body of a certificate or a key, which is slow to search and has no setting.
func smallText(path string) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() == 0 || info.Size() > maxFileBytes {
		return ""
	}
	text, err := textfile.ReadFile(path, 1)
	if err != nil || bytes.ContainsRune(text, 0) {
		return ""
	}
	lines := textfile.Lines(string(text))
	if bytes.Contains(text, []byte("-----BEGIN ")) {
		lines = slices.DeleteFunc(lines, func(line string) bool { return !strings.ContainsAny(line, " :=") })
	}
	return strings.Join(lines, "\n")
}
