package tlc

import (
	"regexp"
	"strings"

	"purgelab/internal/excerpt"
)

// Warning is a message with which TLC points to a likely mistake, and then goes on.
type Warning struct {
	Text string // on one line
	// Changed is set if a step changes this variable, although the UNCHANGED that lists it At applies to the step. TLC
	// does not take such a step.
	Changed string
	At      Span
}

var reChangedVariable = regexp.MustCompile(`variable (\w+)`)

func warningOf(m Message) Warning {
	text, _, _ := strings.Cut(m.Text, "(Use the -nowarning option")
	w := Warning{Text: excerpt.Line(text, 500)}
	if at := reSpan.FindStringSubmatch(text); at != nil {
		w.At = spanOf(at)
	}
	if name := reChangedVariable.FindStringSubmatch(text); name != nil && m.Number == msgUnchangedChanged {
		w.Changed = name[1]
	}
	return w
}
