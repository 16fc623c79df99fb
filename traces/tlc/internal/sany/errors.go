package sany

import (
	"fmt"
	"regexp"
	"strings"
)

const syntaxMark = "***Parse Error***"

var (
	unparsed = regexp.MustCompile(`Could not parse module (\w+)`)
	// SANY exports a tree and exits with 0 even after some semantic errors.
	complaint = regexp.MustCompile(`\*\*\* ?(Errors|Abort messages|Parse Error)|Lexical error|Fatal errors`)
	noise     = regexp.MustCompile(`(?m)^(Parsing file|Semantic processing|Exception in thread|Caused by|\s+at \w+\.|\s+\.\.\. \d+ more).*$`)
	located   = regexp.MustCompile(`(?m)^line (\d+), col \d+ to line \d+, col \d+ of module (\w+)\s*\n\s*\n((?:.+\n?)+)`)
	missing   = regexp.MustCompile(`Cannot find source file for module (\w+) imported in module (\w+)`)
	warnings  = regexp.MustCompile(`\*\*\* Warnings: [^*]*`)
)

// InvalidError holds SANY's complaints about a module or its imports. It wraps ErrInvalid.
type InvalidError struct {
	// ByModule holds the first semantic error of each module that has one, after its line. It is empty
	// after a syntax error, at which SANY stops.
	ByModule map[string]string

	text string
}

func (e *InvalidError) Error() string { return ErrInvalid.Error() + ": " + e.text }
func (e *InvalidError) Unwrap() error { return ErrInvalid }

// ReadErrors reads what SANY has printed about an invalid module. The message names the file of a syntax
// error, unless that is the file of the module called obvious.
func ReadErrors(log, obvious string) *InvalidError {
	if _, syntax, ok := strings.Cut(log, syntaxMark); ok {
		if in := unparsed.FindStringSubmatch(syntax); in != nil && in[1] != obvious {
			return &InvalidError{text: fmt.Sprintf("syntax error in %s.tla: %s", in[1], explain(syntax))}
		}
		return &InvalidError{text: "syntax error: " + explain(syntax)}
	}
	e := &InvalidError{ByModule: map[string]string{}, text: explain(log)}
	if match := missing.FindStringSubmatch(log); match != nil {
		e.text = fmt.Sprintf("%s imports %s, and there is no %[2]s.tla beside it; copy that file there, also if it is of TLAPS or the CommunityModules. If a newer TLC provides it, set TLA2TOOLS_JAR", match[2], match[1])
	}
	for _, match := range located.FindAllStringSubmatch(warnings.ReplaceAllString(log, ""), -1) {
		if module := match[2]; e.ByModule[module] == "" {
			e.ByModule[module] = fmt.Sprintf("%s.tla:%s: %s", module, match[1], explain(match[3]))
		}
	}
	return e
}

// explain returns SANY's messages on one line, without its progress and stack traces.
func explain(log string) string {
	log, _, _ = strings.Cut(noise.ReplaceAllString(log, ""), "Residual stack trace")
	// SANY repeats a module's errors for each module that imports it.
	if parts := strings.SplitN(log, "Semantic errors:", 3); len(parts) == 3 {
		log = strings.Join(parts[:2], "Semantic errors:")
	}
	words := strings.Fields(log)
	return strings.Join(words[:min(len(words), 80)], " ")
}
