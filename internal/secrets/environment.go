package secrets

import (
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Most variables hold no secret, and reports would be unreadable without their words. So a value must be this long,
// and a part of it this long, unless it is known to be a credential.
const minVariable, minVariablePart = 6, 8

var (
	credentialName = regexp.MustCompile(`(?i)pass|[^d]_?pwd|_pw$|secret|token|key|cred|auth`)
	// systemName matches the variables with which a shell, a CI service or a toolchain describes itself.
	systemName = regexp.MustCompile(`^(_|(OLD)?PWD|HOME|PATH|USER|LOGNAME|SHELL|LANG|LANGUAGE|(COLOR)?TERM|TZ|MAKEFLAGS|` +
		`GO(OS|ARCH|FLAGS|TOOLCHAIN)|(LC|XDG|GITHUB|RUNNER|PURGELAB)_\w+)$`)
	release = regexp.MustCompile(`^v?\d+(\.\d+)+$`)
	word    = regexp.MustCompile(`[\pL\pN]+`)

	// These match a credential by its place in a text. The last group is the credential.
	urlLogin   = regexp.MustCompile(`(://)([^\s/]*|[^\s/:@]*:[^\s\d/]\S*)@`)
	assignment = regexp.MustCompile(`(?i)((?:password|passwd|pwd|secret|token|(?:api|access|secret)[_-]?key)\\?["']?(?:=|\\?["']: ?)\\?["']?)([^\s"'\\&;,\[][^\s"'\\&;,]*)`)
)

// addVariable adds the value of a variable of the environment, which every child process inherits.
func (s set) addVariable(name, value string) {
	for _, match := range urlLogin.FindAllStringSubmatch(value, -1) {
		user, password, found := strings.Cut(match[2], ":")
		if !found { // a token in place of the user
			password = user
		}
		s.addCredential(password)
	}
	for _, match := range assignment.FindAllStringSubmatch(value, -1) {
		s.addCredential(match[2])
	}
	switch {
	case slices.ContainsFunc(filepath.SplitList(value), isAbsolutePath):
	case credentialName.MatchString(name):
		s.addCredential(value)
	case systemName.MatchString(name), release.MatchString(value), len(value) < minVariable:
	default:
		s[value] = variable
		for _, text := range word.FindAllString(value, -1) {
			if len(text) >= minVariablePart && !common.MatchString(text) {
				s[text] = variable
			}
		}
	}
}

func isAbsolutePath(text string) bool {
	_, err := os.Stat(text)
	return err == nil && filepath.IsAbs(text) && text != "/"
}

// addCredential adds a credential and its parts, both as it is and without the escapes of a URL.
func (s set) addCredential(value string) {
	unescaped, _ := url.PathUnescape(value) // "" unless it is valid
	for _, text := range slices.Concat([]string{value, unescaped}, word.FindAllString(value+" "+unescaped, -1)) {
		if len(text) >= minLength {
			s[text] = variable
		}
	}
}

// withoutCredentials removes the logins of URLs and values such as password=x. It covers what a program has read from a file.
func withoutCredentials(text string) string {
	if !strings.ContainsAny(text, "=:") {
		return text
	}
	return assignment.ReplaceAllString(urlLogin.ReplaceAllString(text, "${1}"+login+"@"), "${1}"+login)
}
