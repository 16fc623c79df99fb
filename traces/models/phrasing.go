package models

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"purgelab/model/excerpt"
	"purgelab/traces/tlc"
)

// A phrasing puts one failed condition into words. The operator of the condition decides the form of the
// sentence, and TERM comments only name its operands, so an edit of the condition cannot make it false.
type phrasing struct {
	src *sources
	tlc.Condition
	names     []tlc.Named     // the bound variables and the parameters, with the innermost value of each
	mentioned map[string]bool // those whose values the sentence already states
}

func newPhrasing(src *sources, c tlc.Condition) *phrasing {
	p := &phrasing{src: src, Condition: c, mentioned: map[string]bool{}}
	for _, n := range slices.Concat(c.Bound, c.Parameters) {
		p.names = append(slices.DeleteFunc(p.names, func(outer tlc.Named) bool { return outer.Name == n.Name }), n)
	}
	return p
}

// An operand is one side of a condition.
type operand struct {
	wording // its phrase is the TLA+ text, unless a TERM comment has words for it
	value   tlc.Value
}

func parsed(text string) tlc.Value { return tlc.Named{Value: text}.Parsed() }

var reLiteral = regexp.MustCompile(`^(?:"[^"]*"|TRUE|FALSE|-?\d+|<<|>>|\.\.|[{}, ])+$`)

// literal reports whether the operand's text only spells its value.
func (o operand) literal() bool {
	return o.phrase == o.value.String() || reLiteral.MatchString(o.phrase)
}

// show prints a value of the operand, or of the operand that it is compared with.
func (o operand) show(v tlc.Value) string {
	if o.special != "" && v.String() == o.special {
		return o.specialWord
	}
	return excerpt.Message(v.String())
}

// source names the operand from which an expected value comes.
func (o operand) source() string {
	if o.literal() {
		return ""
	}
	return " (" + o.phrase + ")"
}

var (
	rePlaceholder = regexp.MustCompile(`\{([^{}]+)\}`)
	reSelector    = regexp.MustCompile(`^(?:\.(\w+)|\[(\d+)\])`)
	reReplica     = regexp.MustCompile(`\breplica r(\d+)`)
)

func (p *phrasing) operand(t tlc.Term) operand {
	text := p.src.expression(t.Span)
	o := operand{wording{phrase: excerpt.Message(text)}, parsed(t.Value)}
	w, ok := p.src.wording(t.Span.Module, text)
	var used []string
	w.phrase = rePlaceholder.ReplaceAllStringFunc(w.phrase, func(placeholder string) string {
		expression := placeholder[1 : len(placeholder)-1]
		v, found := p.valueOf(expression)
		ok, used = ok && found, append(used, expression)
		return strings.Trim(v.String(), `"`)
	})
	if ok {
		w.phrase = excerpt.Message(reReplica.ReplaceAllString(w.phrase, "replica $1"))
		o.wording = w
		for _, expression := range used {
			p.mentioned[reWord.FindString(expression)] = true
		}
	}
	p.mentioned[text] = true
	return o
}

// valueOf returns the value of a subexpression of the condition, or of a name with selectors, such as m.applied.
func (p *phrasing) valueOf(expression string) (tlc.Value, bool) {
	for _, t := range p.Terms {
		if p.src.expression(t.Span) == expression {
			return parsed(t.Value), true
		}
	}
	name := reWord.FindString(expression)
	i := slices.IndexFunc(p.names, func(n tlc.Named) bool { return n.Name == name })
	if i < 0 {
		return tlc.Value{}, false
	}
	v, ok := p.names[i].Parsed(), true
	for rest := strings.TrimPrefix(expression, name); ok && rest != ""; {
		match := reSelector.FindStringSubmatch(rest)
		if match == nil {
			return v, false
		}
		if index, _ := strconv.Atoi(match[2]); v.Shape == tlc.Tuple && index >= 1 && index <= len(v.Items) {
			v = v.Items[index-1]
		} else {
			v, ok = v.Field(match[1])
		}
		rest = rest[len(match[0]):]
	}
	return v, ok
}

// part returns the failed part, without its definitions.
func (p *phrasing) part() FailedPart {
	part := FailedPart{Expression: excerpt.Message(p.src.expression(p.Span)), Location: fmt.Sprintf("%s.tla:%d", p.Span.Module, p.Span.From.Line)}
	var sides []operand
	for _, t := range p.Operands {
		sides = append(sides, p.operand(t))
	}
	switch p.Relation {
	case "":
		part.Actual, part.Expected = truth(!p.Want), truth(p.Want)
		part.Sentence = fmt.Sprintf("%s is %s, but must be %s", p.operand(tlc.Term{Span: p.Span}).phrase, part.Actual, part.Expected)
	case "ENABLED":
		part.Actual, part.Expected = truth(!p.Want), truth(p.Want)
		format := "a step %s is possible, but none may be"
		if p.Want {
			format = "no step %s is possible, but one must be"
		}
		part.Sentence = fmt.Sprintf(format, strings.TrimSpace(strings.TrimPrefix(part.Expression, "ENABLED")))
	case "empty":
		i := max(0, slices.IndexFunc(sides, func(o operand) bool { return o.value.Shape == tlc.Set && len(o.value.Items) == 0 }))
		part.Actual, part.Expected = "{}", "not empty"
		part.Sentence = sides[i].phrase + " is empty, but must have a matching element"
	case "UNCHANGED":
		part.Expression = "UNCHANGED " + part.Expression
		if !p.Want {
			part.Expression = "~" + part.Expression
		}
		sides[0].phrase, sides[1].phrase = "the new value of "+sides[0].phrase, "its value before the step"
		p.compare(&part, "=", sides[0], sides[1])
	default:
		p.compare(&part, p.Relation, sides[0], sides[1])
	}
	if !p.Want && p.Relation != "UNCHANGED" {
		part.Expression = "~(" + part.Expression + ")"
	}
	part.Sentence = p.circumstances() + part.Sentence + p.bindings(part.Expression)
	return part
}

func truth(b bool) string { return strings.ToUpper(strconv.FormatBool(b)) }

// The relations of a comparison: their negations, their converses, and their words.
var (
	negation = map[string]string{
		"=": "/=", "/=": "=", "<": `\geq`, `\geq`: "<", ">": `\leq`, `\leq`: ">",
		`\in`: `\notin`, `\notin`: `\in`, `\subseteq`: `\not\subseteq`,
	}
	converse = map[string]string{"=": "=", "/=": "/=", "<": ">", ">": "<", `\leq`: `\geq`, `\geq`: `\leq`}
	demand   = map[string]string{
		"/=": "other than ", "<": "below ", ">": "above ", `\leq`: "at most ", `\geq`: "at least ",
		`\in`: "in ", `\notin`: "outside ", `\subseteq`: "a subset of ", `\not\subseteq`: "no subset of ",
	}
)

// maxDifferences limits the components that are listed for two unequal values.
const maxDifferences = 3

// compare describes a comparison. Its left side counts as the actual value, unless that is a literal.
func (p *phrasing) compare(part *FailedPart, relation string, left, right operand) {
	if !p.Want {
		relation = negation[relation]
	}
	if left.literal() && converse[relation] != "" {
		relation, left, right = converse[relation], right, left
	}
	part.Actual, part.Expected = left.show(left.value), demand[relation]+left.show(right.value)
	switch list := differences("", left.value, right.value); {
	case relation == `\in` && left.literal():
		part.Actual, part.Expected = right.show(right.value), "a set that includes "+left.phrase
		part.Sentence = fmt.Sprintf("%s is %s, but must include %s", right.phrase, part.Actual, left.phrase)
		return
	case relation == `\subseteq` && !right.literal():
		extra := tlc.Value{Shape: tlc.Set}
		for _, element := range p.Extra {
			extra.Items = append(extra.Items, parsed(element))
		}
		part.Actual, part.Expected = right.show(right.value), "a set that includes "+left.show(extra)
		part.Sentence = fmt.Sprintf("%s is %s, but must include %s, from %s", right.phrase, part.Actual, left.show(extra), left.phrase)
		return
	case p.Outside != nil && p.Outside.Path != "":
		left.phrase, right.phrase = component(p.Outside.Path, left.phrase), right.value.String()
		part.Actual, part.Expected = left.show(parsed(p.Outside.Value)), "in "+left.show(parsed(p.Outside.Set))
	case relation == "=" && len(list) > 0 && list[0].path != "":
		var clauses []string
		for _, d := range list[:min(len(list), maxDifferences)] {
			clauses = append(clauses, fmt.Sprintf("%s is %s, but must be %s", strings.TrimPrefix(d.path, "."), left.show(d.actual), left.show(d.expected)))
		}
		if more := len(list) - maxDifferences; more > 0 {
			clauses = append(clauses, fmt.Sprintf("%d more differ", more))
		}
		part.Sentence = "in " + left.phrase + ", " + strings.Join(clauses, "; ") + right.source()
		return
	}
	part.Sentence = fmt.Sprintf("%s is %s, but must be %s%s", left.phrase, part.Actual, part.Expected, right.source())
}

// component names a part of an operand, given its selectors.
func component(path, of string) string {
	if strings.Contains(of, " ") {
		return strings.TrimPrefix(path, ".") + " in " + of
	}
	return of + path
}

// A difference is a component in which two values differ.
type difference struct {
	path             string
	actual, expected tlc.Value
}

// differences lists the innermost such components. It compares functions with different domains as a whole.
func differences(path string, actual, expected tlc.Value) (list []difference) {
	if actual.String() == expected.String() {
		return nil
	}
	sameKeys := slices.EqualFunc(actual.Keys, expected.Keys, func(a, b tlc.Value) bool { return a.String() == b.String() })
	if actual.Shape != expected.Shape || actual.Shape == tlc.Atom || actual.Shape == tlc.Set || !sameKeys || len(actual.Items) != len(expected.Items) {
		return []difference{{path, actual, expected}}
	}
	for i := range actual.Items {
		selector := fmt.Sprintf("[%d]", i+1)
		if actual.Shape == tlc.Record {
			selector = "." + actual.Keys[i].Text
		} else if actual.Shape == tlc.Function {
			selector = "[" + actual.Keys[i].String() + "]"
		}
		list = append(list, differences(path+selector, actual.Items[i], expected.Items[i])...)
	}
	return list
}

// circumstances says when the condition fails, unless that is simply at the end of the counterexample.
func (p *phrasing) circumstances() string {
	switch {
	case p.Awaited != nil:
		return fmt.Sprintf("after step %d, ", p.Step)
	case p.Guard:
		return "no required step is possible: in " + p.Path[len(p.Path)-1].Name + ", "
	case p.Primed:
		return "after the step, "
	}
	return ""
}

// bindings lists the values of the quantified variables, and of the simple parameters that the expression
// uses, unless the sentence has stated them.
func (p *phrasing) bindings(expression string) string {
	words := reWord.FindAllString(expression, -1)
	var list []string
	for _, n := range p.names {
		quantified := slices.Contains(p.Bound, n)
		if !p.mentioned[n.Name] && (quantified || n.Parsed().Shape == tlc.Atom && slices.Contains(words, n.Name)) {
			list = append(list, n.Name+" = "+excerpt.Message(n.Parsed().String()))
		}
	}
	if list == nil {
		return ""
	}
	return ", for " + strings.Join(list, ", ")
}
