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

// credentialWord ends the name of a setting that holds a credential.
const credentialWord = `(?:pass(?:word|wd|phrase)?|pwd|secret|token|(?:api|access|secret)[_-]?key)`

var (
	credentialName = regexp.MustCompile(`(?i)pass|[^d]_?pwd|_pw$|secret|token|key|cred|auth`)
	passwordName   = regexp.MustCompile(`(?i)` + credentialWord + `$`)
	// systemName matches the variables with which a shell, a CI service or a toolchain describes itself.
	systemName = regexp.MustCompile(`^(_|(OLD)?PWD|HOME|PATH|USER|LOGNAME|SHELL|LANG|LANGUAGE|(COLOR)?TERM|TZ|MAKEFLAGS|` +
		`GO(OS|ARCH|FLAGS|TOOLCHAIN)|(LC|XDG|GITHUB|RUNNER|PURGELAB)_\w+)$`)
	release = regexp.MustCompile(`^v?\d+(\.\d+)+$`)
	word    = regexp.MustCompile(`[\pL\pN]+`)

	// plainLogin matches a login outside a URL: a whole "user:password", or the one in MySQL's "user:password@tcp(host)".
	plainLogin = regexp.MustCompile(`^[\w.-]+:([^\s/:@]*\pL[^\s/:@]*)$|(?:^|[\s"'=])[\w.-]+:([^\s/]\S*)@(?:tcp|unix)?[(/]`)
	// quotedAssignment matches a credential in JSON, or in the call of a function.
	quotedAssignment = regexp.MustCompile(`(?i)` + credentialWord + `["']?\s*[=:]\s*(?:"([^"\n]+)"|'([^'\n]+)')`)

	// These match a credential by its place in a text. The last group is the credential.
	urlLogin   = regexp.MustCompile(`(://)([^\s/]*|[^\s/:@]*:[^\s\d/]\S*)@`)
	assignment = regexp.MustCompile(`(?i)((?:password|passwd|pwd|secret|token|(?:api|access|secret)[_-]?key)\\?["']?(?:=|\\?["']: ?)\\?["']?)([^\s"'\\&;,\[][^\s"'\\&;,]*)`)
	// mention is a password in a sentence: after a colon, in quotes, or with a digit.
	mention = regexp.MustCompile(`(?i)(\b(?:password|passwd|passphrase)(?: is| was)?)(?:(: ?)[^\s\[]\S*|( )(?:\\?["'][^"'\[]+["']|[^\s\[\d]*\d\S*))`)
)

// addVariable adds the value of a variable of the environment, which every child process inherits.
func (s set) addVariable(name, value string) {
	if !systemName.MatchString(name) {
		s.addFile(value)
	}
	s.addEmbedded(value)
	switch {
	case slices.ContainsFunc(filepath.SplitList(value), isAbsolutePath):
	case credentialName.MatchString(name):
		s.addCredential(value)
		if passwordName.MatchString(name) {
			s.addShortPassword(value)
		}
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

// addEmbedded adds the credentials within a variable or an argument.
func (s set) addEmbedded(value string) {
	s.addLogins(value)
	for _, match := range assignment.FindAllStringSubmatch(value, -1) {
		s.addCredential(match[2])
	}
	for _, match := range quotedAssignment.FindAllStringSubmatch(value, -1) {
		s.addCredential(match[1] + match[2])
	}
	s.addCredential(decodedBase64(value))
}

// addLogins adds the passwords of the URLs and logins in a text.
func (s set) addLogins(text string) {
	for _, match := range urlLogin.FindAllStringSubmatch(text, -1) {
		user, password, found := strings.Cut(match[2], ":")
		if !found { // a token in place of the user
			password = user
		}
		s.addCredential(password)
		s.addShortPassword(password)
	}
	for _, match := range plainLogin.FindAllStringSubmatch(text, -1) {
		s.addCredential(match[1] + match[2])
	}
}

func isAbsolutePath(text string) bool {
	_, err := os.Stat(text)
	return err == nil && filepath.IsAbs(text) && text != "/"
}

// addCredential adds a credential and its parts, as it is, without the escapes of a URL, and decoded from base64.
func (s set) addCredential(value string) {
	unescaped, _ := url.PathUnescape(value) // "" unless it is valid
	forms := []string{value, unescaped, decodedBase64(value)}
	for _, text := range slices.Concat(forms, word.FindAllString(strings.Join(forms, " "), -1)) {
		if len(text) >= minLength && !placeholder.MatchString(text) {
			s[text] = credential
		}
	}
}

// addShortPassword adds a value that is certainly a password, and just too short for addCredential.
func (s set) addShortPassword(value string) {
	if len(value) == minLength-1 && !isCommonWord(value) {
		s[value] = credential
	}
}

// withoutCredentials removes the logins of URLs and values such as password=x, whatever their source.
func withoutCredentials(text string) string {
	if strings.Contains(strings.ToLower(text), "pass") {
		text = mention.ReplaceAllString(text, "${1}${2}${3}"+login)
	}
	if !strings.ContainsAny(text, "=:") {
		return text
	}
	return assignment.ReplaceAllString(urlLogin.ReplaceAllString(text, "${1}"+login+"@"), "${1}"+login)
}
