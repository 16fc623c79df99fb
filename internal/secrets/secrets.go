// Package secrets keeps a user's login, commands and environment out of reports, which are meant to be shared.
//
// purgelab writes no command there, but the programs that it starts may print their arguments. Any argument may be a
// password, so this package removes all but the names of programs, flags, variables and existing files. It also removes
// each run of letters and digits in an argument, because a program may print only a part of a URL, or escape it. It knows the
// credentials in the environment and in the files that a command names, and the common encodings of all these.
//
// No filter knows every password, so whole logs stay out of reports; see output.Private. The short texts that a report needs,
// such as a version or the error in a reply, pass a Quoter, which also leaves out every word that is not common.
package secrets

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// minLength is the length below which a text is too common to remove, except together with its flag.
const minLength = 4

var (
	flag   = regexp.MustCompile(`^(--[a-zA-Z][\w.-]*|-[a-zA-Z])$`)
	goFlag = regexp.MustCompile(`^-[a-z][a-z-]+$`)
	// named matches a word such as --flag=value or VARIABLE=value.
	named       = regexp.MustCompile(`(?s)^[\w.-]+=([^=].*)$`)
	placeholder = regexp.MustCompile(`\{[a-z][a-z0-9_-]*\}`)
	// part also matches the name of a flag within a word, so that its group does not.
	part   = regexp.MustCompile(`(?:^|\s)--[\w-]+|([\pL\pN]+)`)
	common = regexp.MustCompile(`^(\pL+|\PL+)$`)
)

// Sources holds what a user has given to purgelab.
type Sources struct {
	// Login holds the password and the token.
	Login []string
	// Commands are shell commands, and Arguments the arguments of a program.
	Commands, Arguments []string
	// Program is the program that takes Arguments. Its name is no secret, but a script may hold one.
	Program string
	// Environment is what those programs inherit, as os.Environ returns it.
	Environment []string
	// GoFlags spares the word "segment" if an argument is -segment. It may also be a flag with its value, so "egment" is removed.
	GoFlags bool
	// OwnNames is a regular expression for the names that purgelab invents, which stay in the name of a file. It may be empty.
	OwnNames string
}

// A Replacer returns a text without the secrets.
type Replacer interface{ Replace(text string) string }

// replacer removes known texts, and then whatever has the form of a credential.
type replacer struct {
	known *strings.Replacer
	// words holds the passwords that count only as whole words, in lower case.
	words map[string]bool
}

func (r replacer) Replace(text string) string {
	text = r.known.Replace(text)
	if len(r.words) > 0 {
		text = word.ReplaceAllStringFunc(text, func(w string) string {
			if r.words[strings.ToLower(w)] {
				return login
			}
			return w
		})
	}
	return withoutCredentials(text)
}

// Filter removes secrets from texts.
type Filter struct {
	// Foreign is for what another program has written.
	Foreign Replacer
	// Own is for purgelab's messages, which have already had Foreign applied to their quotations. It spares plain words and
	// numbers, so that the argument "broker" does not garble them.
	Own Replacer

	known set
	names *names
}

// latest holds the last filter that New has built, because a search asks for the same one for each of its scripts.
var latest struct {
	sync.Mutex
	sources string
	filter  Filter
}

// New returns the filter for some sources.
func New(s Sources) Filter {
	dir, _ := os.Getwd() // the names of files are relative to it
	sources := fmt.Sprintf("%q %#v", dir, s)
	latest.Lock()
	defer latest.Unlock()
	if latest.sources != sources {
		latest.sources, latest.filter = sources, build(s)
	}
	return latest.filter
}

func build(s Sources) Filter {
	found := set{}
	found.addFile(dotEnv)
	found.addFile(s.Program)
	for _, entry := range s.Environment {
		name, value, _ := strings.Cut(entry, "=")
		found.addVariable(name, value)
	}
	for _, command := range s.Commands {
		found.addCommand(command)
	}
	found.addArguments(s.Arguments)
	for _, word := range s.Arguments {
		if s.GoFlags && goFlag.MatchString(word) {
			for name := range strings.SplitSeq(word[1:], "-") {
				found[name] = name
			}
		}
	}
	for _, text := range s.Login {
		found[text] = login
	}
	delete(found, "")
	found.addEncodings()
	var foreign, own []string
	longestFirst := func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) }
	texts, words := slices.SortedFunc(maps.Keys(found), longestFirst), map[string]bool{}
	for _, text := range texts {
		if found[text] == credential && len(text) < minLength {
			words[strings.ToLower(text)] = true
			continue
		}
		foreign = append(foreign, text, found.mark(text))
		if found[text] == login || !common.MatchString(text) {
			own = append(own, text, found.mark(text))
		}
	}
	return Filter{
		Foreign: replacer{strings.NewReplacer(foreign...), words}, Own: replacer{known: strings.NewReplacer(own...)},
		known: found, names: newNames(found, texts, s.OwnNames),
	}
}

// set maps each secret to its replacement, which is one of the constants below, and a spared word to itself.
type set map[string]string

const login, argument, variable = "[secret]", "[argument]", "[variable]"

// credential marks what only seems to be a password. It is shown as login, but Filter.Own spares it if it is a plain word.
const credential = "[credential]"

// mark returns the replacement of a secret.
func (s set) mark(text string) string {
	if s[text] == credential {
		return login
	}
	return s[text]
}

// addEncodings adds the encoded forms of each secret.
func (s set) addEncodings() {
	for _, text := range slices.Sorted(maps.Keys(s)) {
		if s[text] == text || len(text) < minLength {
			continue
		}
		for _, form := range encodings(text) {
			if s[form] == "" && len(form) >= minEncoded {
				s[form] = s[text]
			}
		}
	}
}

// addCommand adds the words of a shell command, with the values of the variables that they name. It runs nothing.
func (s set) addCommand(command string) {
	file, err := syntax.NewParser().Parse(strings.NewReader(command), "")
	if err != nil {
		s.addArguments(strings.Fields(command))
		return
	}
	config, programs := &expand.Config{Env: expand.FuncEnviron(os.Getenv)}, map[*syntax.Word]bool{}
	var words []string
	for node := range syntax.Preorder(file) {
		switch node := node.(type) {
		case *syntax.CallExpr:
			if len(node.Args) > 0 {
				programs[node.Args[0]] = true
			}
		case *syntax.Word:
			if programs[node] {
				s.addFile(literal(config, node, command))
			} else {
				words = append(words, literal(config, node, command))
			}
		}
	}
	s.addArguments(words)
}

// literal returns the value of a word of a command, or its source if that value depends on running something.
func literal(config *expand.Config, word *syntax.Word, command string) string {
	source := command[word.Pos().Offset():word.End().Offset()]
	if strings.ContainsAny(source, "(`") && !strings.HasPrefix(source, "'") {
		return source
	}
	text, err := expand.Literal(config, word)
	if err != nil {
		return source
	}
	return text
}

func (s set) addArguments(words []string) {
	for i, word := range words {
		value := word
		if match := named.FindStringSubmatch(word); match != nil {
			value = match[1]
		}
		switch _, missing := os.Stat(value); {
		case missing == nil:
			s.addFile(value)
		case flag.MatchString(word):
		case len(value) >= minLength:
			s.addEmbedded(value)
			s.addValue(value)
		case value != word:
			s[word] = argument
		case i > 0 && flag.MatchString(words[i-1]):
			s[words[i-1]+" "+word] = argument
		}
	}
}

func (s set) addValue(value string) {
	texts := []string{value}
	if value[0] == '-' { // as in mysql's -pPASSWORD
		texts = append(texts, value[2:])
	}
	for _, text := range texts {
		if len(text) >= minLength && !placeholder.MatchString(text) {
			s[text] = argument
		}
		for _, match := range part.FindAllStringSubmatch(placeholder.ReplaceAllString(text, " "), -1) {
			if len(match[1]) >= minLength && s[match[1]] != credential {
				s[match[1]] = argument
			}
		}
	}
}
