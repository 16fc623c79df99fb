// Package kafkacase sends fixed requests to a Kafka-compatible server, and compares its answers with the
// recorded ones of Apache Kafka. The probe runs the cases about DeleteRecords on any server. The tests run
// them and further ones on purgelabd, and record the answers.
//
// A file holds cases, and a case holds steps. Empty lines separate both:
//
//	case NAME FEATURE...       the features are those that the case needs
//
//	# a comment
//	COMMAND NAME=VALUE...
//	lines of input
//	----
//	lines of the answer
package kafkacase

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
)

var (
	//go:embed cases.txt
	casesText string
	//go:embed features.txt
	featuresText string

	// Cases holds the cases about DeleteRecords.
	Cases = mustParse(casesText)
	// Features holds a trial for each thing that a correct server may lack.
	Features = mustParse(featuresText)
)

const separator = "\n----"

// Case is a sequence of requests on new topics.
type Case struct {
	Name string
	// Needs names elements of Features.
	Needs []string
	Steps []Step
	// waivers are those of Under.
	waivers []string
}

// Step is a command with the answer of Apache Kafka. No field ends with a line break.
type Step struct {
	Comment, Command, Input, Answer string
}

func (s *Step) verb() string { return strings.Fields(s.Command)[0] }

// Has reports whether the command has an argument without a value.
func (s *Step) Has(argument string) bool { return slices.Contains(strings.Fields(s.Command), argument) }

// Request returns the command and its input in one line.
func (s *Step) Request() string {
	if s.Input == "" {
		return s.Command
	}
	return s.Command + ": " + OneLine(s.Input)
}

// OneLine joins the lines of an input or an answer.
func OneLine(text string) string { return strings.ReplaceAll(text, "\n", "; ") }

// Find returns the case with a name, or nil.
func Find(cases []*Case, name string) *Case {
	if i := slices.IndexFunc(cases, func(c *Case) bool { return c.Name == name }); i >= 0 {
		return cases[i]
	}
	return nil
}

// mustParse reads a file of this package.
func mustParse(text string) (cases []*Case) {
	for block := range strings.SplitSeq(strings.TrimSpace(strings.ReplaceAll(text, "\r", "")), "\n\n") {
		var comment []string
		for strings.HasPrefix(block, "#") {
			line, rest, _ := strings.Cut(block, "\n")
			comment, block = append(comment, strings.TrimPrefix(line, "# ")), rest
		}
		request, answer, isStep := strings.Cut(block, separator)
		switch words := strings.Fields(block); {
		case len(words) == 0:
		case len(words) > 1 && words[0] == "case":
			cases = append(cases, &Case{Name: words[1], Needs: words[2:]})
		case isStep && len(cases) > 0:
			c, step := cases[len(cases)-1], Step{Comment: strings.Join(comment, " "), Answer: strings.TrimSpace(answer)}
			step.Command, step.Input, _ = strings.Cut(request, "\n")
			c.Steps = append(c.Steps, step)
		default:
			panic(fmt.Sprintf("kafkacase: %q is neither a case nor a step of one", block))
		}
	}
	return cases
}
