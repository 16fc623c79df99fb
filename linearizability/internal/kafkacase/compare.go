package kafkacase

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	success = "ok"
	// absent is the value of a field that the server's version of a response lacks. It matches any value.
	absent = "?"
)

// refused matches the head of a line that ends with an error code.
var refused = regexp.MustCompile(`[A-Z_]{2}$`)

// Difference is one fact in which a server's answer differs from Apache Kafka's.
type Difference struct {
	// Step is an index into the steps of the case.
	Step int
	// Fact is the part of Kafka's answer that the server's lacks. It does not depend on the server's values.
	Fact string
	// Minor is set for a field beside the right error, which clients do not read, and for a log start that is left unknown.
	Minor bool
	// Waiver accepts the difference. It is empty if none does.
	Waiver string
}

// Compare returns the differences in the answers to the first steps, the minor ones last.
func (c *Case) Compare(answers []string) []Difference {
	var major, minor []Difference
	for i, answer := range answers {
		for _, d := range c.differences(&c.Steps[i], answer) {
			if d.Step = i; d.Minor {
				minor = append(minor, d)
			} else {
				major = append(major, d)
			}
		}
	}
	return append(major, minor...)
}

// differences returns those of one answer that the case's waivers do not accept.
func (c *Case) differences(step *Step, answer string) []Difference {
	return slices.DeleteFunc(step.compare(answer), func(d Difference) bool { return Waives(c.waivers, d.Waiver) })
}

// Refusal returns the first line of the answers that is no success, or "". It decides the trial of a feature.
func Refusal(answers []string) string {
	for line := range strings.Lines(strings.Join(answers, "\n")) {
		if head, _ := splitLine(line); !succeeded(head) {
			return head
		}
	}
	return ""
}

// compare matches the lines of an answer with those of Kafka's by their heads. A missing line also lacks each of its
// fields, so an answer that comes closer to Kafka's has no new difference.
func (s *Step) compare(got string) (differences []Difference) {
	rest, missing, previous, ordered := slices.Collect(strings.Lines(got)), 0, 0, true
	for line := range strings.Lines(s.Answer) {
		head, fields := splitLine(line)
		var given []string
		i := slices.IndexFunc(rest, func(other string) bool {
			otherHead, _ := splitLine(other)
			return otherHead == head
		})
		if i < 0 {
			differences, missing = append(differences, Difference{Fact: fmt.Sprintf("%q", head), Waiver: s.waiverOf(got, "")}), missing+1
		} else {
			_, given = splitLine(rest[i])
			rest, previous, ordered = slices.Delete(rest, i, i+1), i, ordered && i >= previous
		}
		for _, field := range fields {
			if name, _, _ := strings.Cut(field, "="); !slices.Contains(given, field) && !slices.Contains(given, name+"="+absent) {
				minor := refused.MatchString(head) || name == "start" && slices.Contains(given, "start=-1")
				differences = append(differences, Difference{Fact: fmt.Sprintf("%s beside %q", field, head), Minor: minor, Waiver: s.waiverOf(got, name)})
			}
		}
	}
	if !ordered {
		differences = append(differences, Difference{Fact: "its lines in this order"})
	}
	if len(rest) > missing {
		differences = append(differences, Difference{Fact: "no further line"})
	}
	return differences
}

// splitLine separates the NAME=VALUE fields of a line from its head, which ends with the status.
func splitLine(line string) (head string, fields []string) {
	var words []string
	for word := range strings.FieldsSeq(line) {
		if strings.Contains(word, "=") {
			fields = append(fields, word)
		} else {
			words = append(words, word)
		}
	}
	return strings.Join(words, " "), fields
}

func succeeded(head string) bool { return head == success || strings.HasSuffix(head, " "+success) }
