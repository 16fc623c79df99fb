package models

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"purgelab/traces/tlc"
)

// A failed comparison does not say which of its sides is wrong. This file says "must" only if the specification
// makes one side the reference, and never infers that from the order in which the sides are written.

// The relations of a comparison: their negations, their converses, and their words.
var (
	negation = map[string]string{
		"=": "/=", "/=": "=", "<": `\geq`, `\geq`: "<", ">": `\leq`, `\leq`: ">",
		`\in`: `\notin`, `\notin`: `\in`, `\subseteq`: `\not\subseteq`,
	}
	converse = map[string]string{
		"=": "=", "/=": "/=", "<": ">", ">": "<", `\leq`: `\geq`, `\geq`: `\leq`,
		`\in`: `\ni`, `\notin`: `\not\ni`, `\subseteq`: `\supseteq`, `\not\subseteq`: `\not\supseteq`,
	}
	demand = map[string]string{
		"/=": "other than ", "<": "below ", ">": "above ", `\leq`: "at most ", `\geq`: "at least ",
		`\in`: "in ", `\notin`: "outside ", `\subseteq`: "a subset of ", `\not\subseteq`: "no subset of ",
		`\ni`: "a set that includes ", `\not\ni`: "a set without ", `\supseteq`: "a set that includes ", `\not\supseteq`: "no superset of ",
	}
	// demandedChange has the words for a relation of a value after a step to the same before it.
	demandedChange = map[string]string{
		"=": "not change", "/=": "change", "<": "fall", ">": "rise", `\leq`: "not rise", `\geq`: "not fall",
		`\subseteq`: "not gain an element", `\supseteq`: "not lose an element",
	}
)

// A comparison requires that its subject stands in a relation to the other operand.
type comparison struct {
	*phrasing
	subject  operand
	relation string
	other    operand
}

func (c comparison) mirrored() comparison {
	return comparison{c.phrasing, c.other, converse[c.relation], c.subject}
}

var reAssigned = regexp.MustCompile(`^\w+'(?:\.\w+)*$`)

// judges reports whether operand o is the reference for its counterpart. An action that says x' = e makes e the reference.
func (o operand) judges(relation string, counterpart operand) bool {
	return o.constant || o.reference || relation == "=" && reAssigned.MatchString(counterpart.text) && o.primes() == 0
}

func (o operand) primes() int { return strings.Count(o.text, "'") }

// follows reports whether o is the value of the other operand after the step.
func (o operand) follows(other operand) bool {
	bare := strings.NewReplacer("'", "", "(", "", ")", "")
	return o.primes() > other.primes() && bare.Replace(o.text) == bare.Replace(other.text)
}

// describe fills in the values and the sentence of a failed part.
func (c comparison) describe(part *FailedPart) {
	if !c.Want {
		c.relation = negation[c.relation]
	}
	left, right := c.subject, c.other
	leftJudges, rightJudges := left.judges(c.relation, right), right.judges(c.relation, left)
	switch {
	case left.follows(right) && demandedChange[c.relation] != "":
		c.describeChange(part)
	case right.follows(left) && demandedChange[converse[c.relation]] != "":
		c.mirrored().describeChange(part)
	case c.witness || leftJudges == rightJudges:
		c.canonical().describeBoth(part)
	case rightJudges:
		c.blame(part)
	default:
		c.mirrored().blame(part)
	}
}

// canonical returns the same comparison for both ways to write it.
func (c comparison) canonical() comparison {
	var mirror bool
	switch {
	case c.subject.constant != c.other.constant:
		mirror = c.subject.constant
	case c.relation == "=" || c.relation == "/=":
		mirror = cmp.Or(strings.Compare(c.subject.phrase, c.other.phrase), strings.Compare(c.subject.text, c.other.text)) > 0
	default:
		mirror = c.relation == "<" || c.relation == `\leq`
	}
	if mirror {
		return c.mirrored()
	}
	return c
}

// describeChange describes a subject that is the other operand after the step.
func (c comparison) describeChange(part *FailedPart) {
	is, was := c.subject, c.other
	part.Actual, part.Expected = is.notation(is.value), demand[c.relation]+was.notation(was.value)
	changes := c.listDifferences(func(d difference) string { return d.name() + " " + change(was, d.other, d.subject) })
	switch whole := was.phrase + " " + change(was, was.value, is.value); {
	case c.witness && changes == "":
		part.Sentence = whole
	case c.witness:
		part.Sentence = "in " + was.phrase + ", " + changes
	case changes == "":
		part.Sentence = whole + ", but must " + demandedChange[c.relation]
	default:
		part.Sentence = was.phrase + " must not change, but in it " + changes
	}
}

func change(o operand, from, to tlc.Value) string {
	a, errFrom := strconv.Atoi(o.show(from))
	b, errTo := strconv.Atoi(o.show(to))
	verb := "changed"
	switch {
	case from.String() == to.String():
		return "stayed " + o.show(from)
	case errFrom != nil || errTo != nil:
	case b < a:
		verb = "fell"
	default:
		verb = "rose"
	}
	return fmt.Sprintf("%s from %s to %s", verb, o.show(from), o.show(to))
}

// describeBoth gives both values, and blames neither.
func (c comparison) describeBoth(part *FailedPart) {
	a, b := c.subject, c.other
	part.Actual, part.Expected = a.notation(a.value)+" and "+b.notation(b.value), "the first "+cmp.Or(demand[c.relation], "equal to ")+"the second"
	values := fmt.Sprintf("%s is %s and %s is %s", a.phrase, a.show(a.value), b.phrase, b.show(b.value))
	requirement := "that the first is " + strings.TrimPrefix(part.Expected, "the first ")
	switch differences := c.listDifferences(func(d difference) string {
		return fmt.Sprintf("%s is %s in the first and %s in the second", d.name(), a.show(d.subject), b.show(d.other))
	}); {
	case b.literal():
		values, requirement = a.phrase+" is "+a.show(a.value), "a value "+cmp.Or(demand[c.relation], "of ")+a.show(b.value)
	case differences != "":
		values, requirement = fmt.Sprintf("%s and %s differ (%s)", a.phrase, b.phrase, differences), "that they are equal"
	case c.relation == "=":
		requirement = "that they are equal"
	case c.relation == "/=":
		requirement = "that they differ"
	}
	if part.Sentence = values; !c.witness {
		part.Sentence += "; the " + c.owner + " requires " + requirement
	}
}

// blame describes a subject whose reference is the other operand.
func (c comparison) blame(part *FailedPart) {
	wrong, right := c.subject, c.other
	source := right.source()
	switch {
	case c.relation == `\supseteq`:
		right.value = tlc.Value{Shape: tlc.Set}
		for _, element := range c.Extra {
			right.value.Items = append(right.value.Items, parsed(element))
		}
		source = strings.Replace(source, "(", "(from ", 1)
	case c.relation == `\in` && c.Outside != nil && c.Outside.Path != "":
		wrong.phrase, source = component(c.Outside.Path, wrong.phrase), ""
		wrong.value, right.value = parsed(c.Outside.Value), parsed(c.Outside.Set)
	}
	part.Actual, part.Expected = wrong.notation(wrong.value), demand[c.relation]+wrong.notation(right.value)
	differences := c.listDifferences(func(d difference) string {
		return fmt.Sprintf("%s is %s, but must be %s", d.name(), wrong.show(d.subject), wrong.show(d.other))
	})
	if differences != "" {
		part.Sentence = "in " + wrong.phrase + ", " + differences + source
		return
	}
	must := strings.Replace("be "+demand[c.relation], "be a set that includes", "include", 1)
	part.Sentence = fmt.Sprintf("%s is %s, but must %s%s%s", wrong.phrase, wrong.show(wrong.value), must, wrong.show(right.value), source)
}

// component names a part of an operand, given its selectors.
func component(path, of string) string {
	if strings.Contains(of, " ") {
		return strings.TrimPrefix(path, ".") + " in " + of
	}
	return of + path
}

// maxDifferences limits the components that are listed for two unequal values.
const maxDifferences = 3

// listDifferences describes the components in which two values differ that must be equal. It returns "" for any other
// comparison, and if the values differ as a whole.
func (c comparison) listDifferences(describe func(difference) string) string {
	list := differences("", c.subject.value, c.other.value)
	if c.relation != "=" || len(list) == 0 || list[0].path == "" {
		return ""
	}
	var clauses []string
	for _, d := range list[:min(len(list), maxDifferences)] {
		clauses = append(clauses, describe(d))
	}
	if more := len(list) - maxDifferences; more == 1 {
		clauses = append(clauses, "one more differs")
	} else if more > 1 {
		clauses = append(clauses, fmt.Sprintf("%d more differ", more))
	}
	return strings.Join(clauses, "; ")
}

// A difference is a component in which two values differ.
type difference struct {
	path           string
	subject, other tlc.Value
}

// fieldWords has the names under which the steps of a counterexample show the fields of a replica.
var fieldWords = map[string]string{
	".gen": "the generation", ".boundary": "the boundary", ".applied": "the applied op", ".start": "the start", ".end": "the end",
	".settled": "the settled purge", ".bookmark": "the bookmark", ".msgs": "the list of messages",
}

func (d difference) name() string {
	if strings.HasPrefix(d.path, "[") {
		return "item " + d.path
	}
	return cmp.Or(fieldWords[d.path], strings.TrimPrefix(d.path, "."))
}

// differences lists the innermost such components. It compares functions with different domains as a whole.
func differences(path string, subject, other tlc.Value) (list []difference) {
	if subject.String() == other.String() {
		return nil
	}
	sameKeys := slices.EqualFunc(subject.Keys, other.Keys, func(a, b tlc.Value) bool { return a.String() == b.String() })
	if subject.Shape != other.Shape || subject.Shape == tlc.Atom || subject.Shape == tlc.Set || !sameKeys || len(subject.Items) != len(other.Items) {
		return []difference{{path, subject, other}}
	}
	for i, selector := range selectors(subject) {
		list = append(list, differences(path+selector, subject.Items[i], other.Items[i])...)
	}
	return list
}
