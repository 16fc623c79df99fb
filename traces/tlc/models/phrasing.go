package models

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/traces/tlc"
)

// A phrasing puts one failed condition into words. The operator of the condition decides the form of the
// sentence, and TERM comments only name its operands, so an edit of the condition cannot make it false. A HARM comment
// replaces the sentence, but only while the condition is the one that it quotes.
type phrasing struct {
	src *sources
	tlc.Condition
	names     []tlc.Named     // the bound variables and the parameters, with the innermost value of each
	mentioned map[string]bool // those whose values the sentence already states
	// witness says that the property is meant to fail, so the sentence only states the values.
	witness bool
	owner   string // what the condition is a part of: "property" or "action"
	worded  bool   // a comment has words for some operand
}

func newPhrasing(src *sources, c tlc.Condition, witness bool) *phrasing {
	p := &phrasing{src: src, Condition: c, mentioned: map[string]bool{}, witness: witness, owner: "property"}
	for _, n := range slices.Concat(c.Bound, c.Parameters) {
		p.names = append(slices.DeleteFunc(p.names, func(outer tlc.Named) bool { return outer.Name == n.Name }), n)
	}
	return p
}

// An operand is one side of a condition.
type operand struct {
	wording  // its phrase is the TLA+ text, unless a TERM comment has words for it
	text     string
	value    tlc.Value
	constant bool
}

func parsed(text string) tlc.Value { return tlc.Named{Value: text}.Parsed() }

var reLiteral = regexp.MustCompile(`^(?:"[^"]*"|TRUE|FALSE|-?\d+|<<|>>|\.\.|[{}, ])+$`)

// literal reports whether the operand's text only spells its value.
func (o operand) literal() bool {
	return o.phrase == o.value.String() || reLiteral.MatchString(o.phrase)
}

// notation prints a value of the operand, or of the operand that it is compared with, in TLA+.
func (o operand) notation(v tlc.Value) string { return o.print(v, tlc.Value.String) }

// show is like notation, but prints records as the steps of a counterexample do.
func (o operand) show(v tlc.Value) string { return o.print(v, withPlainRecords) }

func (o operand) print(v tlc.Value, format func(tlc.Value) string) string {
	if o.special != "" && v.String() == o.special {
		return o.specialWord
	}
	return excerpt.Message(format(v))
}

func withPlainRecords(v tlc.Value) string {
	if v.Shape == tlc.Record || v.Shape == tlc.Function {
		return v.Plain()
	}
	items := v.Items
	v.Items = nil
	for _, item := range items {
		v.Items = append(v.Items, tlc.Value{Text: withPlainRecords(item)})
	}
	return v.String()
}

// source names the operand from which an expected value comes.
func (o operand) source() string {
	if o.literal() {
		return ""
	}
	return " (" + strings.TrimSuffix(o.phrase, ",") + ")"
}

// reHistory matches the current value of a history variable, or a part of it.
var reHistory = regexp.MustCompile(`^ghost_\w+(?:\.\w+|\[[^']*\])*$`)

func (p *phrasing) operand(t tlc.Term) operand {
	text := p.src.expression(t.Span)
	o := operand{wording{phrase: excerpt.Message(text)}, text, parsed(t.Value), t.Constant}
	w, ok := p.src.wording(t.Span.Module, text)
	reference := w.reference || reHistory.MatchString(text)
	phrase, used, filled := fill(w.phrase, p.valueOf)
	if ok && filled {
		w.phrase = phrase
		o.wording, p.worded = w, true
		for _, expression := range used {
			p.mentioned[reWord.FindString(expression)] = true
		}
	}
	o.reference, p.mentioned[text] = reference, true
	return o
}

// valueOf returns the value of a subexpression of the condition, or of a name with selectors, such as m.applied.
func (p *phrasing) valueOf(expression string) (tlc.Value, bool) {
	for _, t := range p.Terms {
		if p.src.expression(t.Span) == expression {
			return parsed(t.Value), true
		}
	}
	return bindings(p.names).valueOf(expression)
}

// part returns the failed part, without its definitions.
func (p *phrasing) part() FailedPart {
	part := FailedPart{Expression: excerpt.Message(p.src.expression(p.Span)), Location: fmt.Sprintf("%s.tla:%d", p.Span.Module, p.Span.From.Line)}
	var sides []operand
	for _, t := range p.Operands {
		sides = append(sides, p.operand(t))
	}
	part.Actual, part.Expected = truth(!p.Want), truth(p.Want)
	switch p.Relation {
	case "", "empty":
		if p.Mismatch != nil {
			p.mismatch(&part)
		} else {
			part.Sentence = p.formula(sides)
		}
	case "ENABLED":
		format := "a step %s is possible, but none may be"
		if p.Want {
			format = "no step %s is possible, but one must be"
		}
		part.Sentence = fmt.Sprintf(format, strings.TrimSpace(strings.TrimPrefix(part.Expression, "ENABLED")))
	case `\equiv`:
		part.Sentence = equivalence(sides[0], sides[1])
	case "UNCHANGED":
		part.Expression = "UNCHANGED " + part.Expression
		if !p.Want {
			part.Expression = "~" + part.Expression
		}
		sides[0].text += "'"
		comparison{p, sides[0], "=", sides[1]}.describe(&part)
	default:
		comparison{p, sides[0], p.Relation, sides[1]}.describe(&part)
	}
	if !p.Want && p.Relation != "UNCHANGED" {
		part.Expression = "~(" + part.Expression + ")"
	}
	part.Sentence = p.circumstances() + part.Sentence + p.bindings(part.Expression)
	if sentence, ok := p.harmCaption(part.Expression); ok {
		part.Sentence, p.worded = p.circumstances()+sentence, true
	}
	return part
}

// harmCaption returns the sentence of a HARM comment for the failed expression. The outermost definition that has one decides.
func (p *phrasing) harmCaption(expression string) (string, bool) {
	for _, d := range p.Path {
		for _, c := range captionsIn(p.src.text(d.Span.Module), "HARM") {
			if c.key == bareName(d)+": "+expression {
				sentence, _, ok := fill(c.words, p.valueOf)
				return sentence, ok
			}
		}
	}
	return "", false
}

// formula describes a condition that is no comparison. If it is a quantifier, sets are those that it ranges over.
func (p *phrasing) formula(sets []operand) string {
	whole := p.operand(tlc.Term{Span: p.Span})
	sentence := fmt.Sprintf("it is %t that %s", !p.Want, whole.phrase)
	if whole.phrase == whole.text && sets == nil {
		sentence = whole.phrase + " is " + truth(!p.Want)
	}
	for _, set := range sets {
		if !set.literal() {
			sentence += fmt.Sprintf("; %s is %s", set.phrase, set.show(set.value))
		}
	}
	return sentence
}

// equivalence gives the truth values of both sides, the true one first, and blames neither.
func equivalence(a, b operand) string {
	if cmp.Or(strings.Compare(b.value.Text, a.value.Text), strings.Compare(a.text, b.text)) > 0 {
		a, b = b, a
	}
	word := "but"
	if a.value.Text == b.value.Text {
		word = "and also"
	}
	return fmt.Sprintf("it is %s that %s, %s %s that %s", strings.ToLower(a.value.Text), a.phrase, word, strings.ToLower(b.value.Text), b.phrase)
}

func truth(b bool) string { return strings.ToUpper(strconv.FormatBool(b)) }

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
			list = append(list, n.Name+" = "+excerpt.Message(withPlainRecords(n.Parsed())))
		}
	}
	if list == nil {
		return ""
	}
	return ", for " + strings.Join(list, ", ")
}
