// Package cmdline builds the purgelab commands that output offers for replaying a result. A POSIX
// shell splits such a command into the words that were added, and purgelab reads them in the roles
// in which they were added.
//
// The package is importable only because commands and libraries share it.
package cmdline

import (
	"slices"
	"strings"

	"al.essio.dev/pkg/shellescape"
)

// Line is a command line under construction. Its methods return the receiver.
type Line struct {
	// All words are already quoted.
	subcommand, args, flags, program []string
	// dashed is set if an argument would be read as a flag.
	dashed bool
}

// New begins a command line, as in New("spec", "check").
func New(subcommand ...string) *Line {
	return &Line{subcommand: quote(subcommand...)}
}

// Args adds positional arguments. They precede the flags, unless one begins with a dash: then all
// follow the flags and "--".
func (l *Line) Args(args ...string) *Line {
	for _, arg := range args {
		l.dashed = l.dashed || strings.HasPrefix(arg, "-") && arg != "-"
	}
	l.args = append(l.args, quote(args...)...)
	return l
}

// Flag adds "--name value".
func (l *Line) Flag(name, value string) *Line { return l.Flags("--"+name, value) }

// Optional adds "--name value" unless the value is empty.
func (l *Line) Optional(name, value string) *Line {
	if value == "" {
		return l
	}
	return l.Flag(name, value)
}

// Flags adds flags that are already words, such as "--hold" or "--ops", "50".
func (l *Line) Flags(words ...string) *Line {
	l.flags = append(l.flags, quote(words...)...)
	return l
}

// Withheld adds a flag whose value must not be printed, or is not known. A shell variable stands for
// the value, so the shell refuses the command until the user has set it. Leaving the flag out would
// silently test something else.
func (l *Line) Withheld(name, variable string) *Line {
	l.flags = append(l.flags, "--"+name, reference(variable))
	return l
}

// Program adds words of another program's command line, which come last, after "--".
func (l *Line) Program(words ...string) *Line {
	l.program = append(l.program, quote(words...)...)
	return l
}

// WithheldProgram adds a word as Program does, with a shell variable in its place; see Withheld.
func (l *Line) WithheldProgram(variable string) *Line {
	l.program = append(l.program, reference(variable))
	return l
}

// Fill puts values in the place of withheld ones, in the command lines of a text. Its keys are the variables' names.
func Fill(text string, values map[string]string) string {
	var pairs []string
	for variable, value := range values {
		pairs = append(pairs, reference(variable), shellescape.Quote(value))
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// String returns the command line.
func (l *Line) String() string {
	before, after := l.args, l.program
	if l.dashed {
		before, after = nil, slices.Concat(l.args, l.program)
	}
	words := slices.Concat([]string{"purgelab"}, l.subcommand, before, l.flags)
	if len(after) > 0 {
		words = slices.Concat(words, []string{"--"}, after)
	}
	return strings.Join(words, " ")
}

func quote(words ...string) []string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = shellescape.Quote(word)
	}
	return quoted
}

// reference expands a shell variable: "tls-ca" gives "${PURGELAB_TLS_CA:?}".
func reference(variable string) string {
	return `"${PURGELAB_` + strings.ToUpper(strings.ReplaceAll(variable, "-", "_")) + `:?}"`
}
