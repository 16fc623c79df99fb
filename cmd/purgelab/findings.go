package main

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// A findingKind says what the counterexample of a model in docs/findings refutes.
type findingKind string

const (
	// refutesDesign marks a design as it was proposed or released.
	refutesDesign findingKind = "design"
	// refutesVariant marks a mutant of a design, or a fix that is not enough.
	refutesVariant findingKind = "variant"
)

// reFinding matches the comment in which a configuration states its findingKind.
var reFinding = regexp.MustCompile(`(?m)^\\\* FINDING (design|variant)\b`)

// findingOf returns the kind that the configuration of model m states, or "" if it states none or cannot be read.
func findingOf(dir string, m models.Model) findingKind {
	config, err := os.ReadFile(tlc.Locate(dir, m.Cfg))
	if err != nil {
		return ""
	}
	match := reFinding.FindSubmatch(config)
	if match == nil {
		return ""
	}
	return findingKind(match[1])
}

// printFindings ends the output of "spec check" with what the counterexamples of the findings mean. Their
// verdict is "pass", which a reader could otherwise take for an approval of the design.
func printFindings(w io.Writer, dir string, outcomes []models.Outcome) {
	failing := map[findingKind][]string{}
	for _, o := range outcomes {
		if o.Verdict == tlc.Pass && o.Model.Expect != models.ExpectPass {
			kind := findingOf(dir, o.Model)
			failing[kind] = append(failing[kind], o.Model.Name)
		}
	}
	const meaning = `as the findings expect; "pass" means that TLC found the failure.`
	if names := failing[refutesVariant]; names != nil {
		fmt.Fprintf(w, "With the changed rules of %s, the design fails, %s\n", strings.Join(names, ", "), meaning)
	}
	if names := failing[refutesDesign]; names != nil {
		fmt.Fprintf(w, "The design fails in %s, %s\n", strings.Join(names, ", "), meaning)
	}
}
