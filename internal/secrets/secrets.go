// Package secrets keeps a user's login, commands and environment out of reports, which are meant to be shared.
//
// purgelab writes no command there, but the programs that it starts may print their arguments. Any argument may be a
// password, so this package removes all but the names of programs, flags, variables and existing files. It also removes
// each run of letters and digits in an argument, because a program may print only a part of a URL, or escape it.
//
// No filter knows every password, so whole logs stay out of reports; see output.Private. This one is for the short texts
// that a report needs, such as a version or the error in a reply.
package secrets

import (
	"cmp"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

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
	// Environment is what those programs inherit, as os.Environ returns it.
	Environment []string
	// GoFlags spares the word "segment" if an argument is -segment. It may also be a flag with its value, so "egment" is removed.
	GoFlags bool
}

// A Replacer returns a text without the secrets.
type Replacer interface{ Replace(text string) string }

// replacer removes known texts, and then whatever has the form of a credential.
type replacer struct{ known *strings.Replacer }

func (r replacer) Replace(text string) string { return withoutCredentials(r.known.Replace(text)) }

// Filter removes secrets from texts.
type Filter struct {
	// Foreign is for what another program has written.
	Foreign Replacer
	// Own is for purgelab's messages, which have already had Foreign applied to their quotations. It spares plain words and
	// numbers, so that the argument "broker" does not garble them.
	Own Replacer
}

// New returns the filter for some sources.
func New(s Sources) Filter {
	found := set{}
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
	var foreign, own []string
	longestFirst := func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) }
	for _, text := range slices.SortedFunc(maps.Keys(found), longestFirst) {
		foreign = append(foreign, text, found[text])
		if found[text] == login || !common.MatchString(text) {
			own = append(own, text, found[text])
		}
	}
	return Filter{replacer{strings.NewReplacer(foreign...)}, replacer{strings.NewReplacer(own...)}}
}

// set maps each secret to its replacement, which is one of the constants below, and a spared word to itself.
type set map[string]string

const login, argument, variable = "[secret]", "[argument]", "[variable]"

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
			if !programs[node] {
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
		case missing == nil, flag.MatchString(word):
		case len(value) >= minLength:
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
			if len(match[1]) >= minLength {
				s[match[1]] = argument
			}
		}
	}
}
