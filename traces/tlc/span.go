package tlc

import (
	"regexp"
	"strings"
)

// Position is a place in a module. Lines and columns count from 1.
type Position struct{ Line, Column int }

func (p Position) after(q Position) bool {
	return p.Line > q.Line || p.Line == q.Line && p.Column > q.Column
}

// Span is the text of a module from one position to another, including both.
type Span struct {
	Module   string
	From, To Position
}

// Contains reports whether inner lies within s.
func (s Span) Contains(inner Span) bool {
	return s.Module == inner.Module && !s.From.after(inner.From) && !inner.To.after(s.To)
}

// ExpressionCount is TLC's coverage of one expression, in one place where it is used. For an
// assignment to a primed variable, Count is the number of steps that made it. TLC omits the parts of an
// expression that have the expression's own count or none, so an omitted part may have been evaluated.
type ExpressionCount struct {
	Span
	Count  int64
	Nested bool // it is part of another listed expression
}

var (
	reSpan            = regexp.MustCompile(`[Ll]ine (\d+), col(?:umn)? (\d+) to line (\d+), col(?:umn)? (\d+) (?:of module|in) (\w+)`)
	reExpressionCount = regexp.MustCompile(reSpan.String() + `: ([\d,]+)`)
)

func spanOf(match []string) Span {
	at := func(i int) Position { return Position{int(number(match[i])), int(number(match[i+1]))} }
	return Span{Module: match[5], From: at(1), To: at(3)}
}

func (r *reader) expressionCount(m Message) {
	if f := reExpressionCount.FindStringSubmatch(m.Text); f != nil {
		c := ExpressionCount{Span: spanOf(f), Count: number(f[6]), Nested: strings.Contains(m.Text, "|")}
		r.result.Expressions = append(r.result.Expressions, c)
	}
}

// ErrorSpans returns the expressions that TLC's error messages locate. TLC lists nested expressions
// from the outermost to the innermost.
func (r *Result) ErrorSpans() []Span {
	var spans []Span
	for _, match := range reSpan.FindAllStringSubmatch(strings.Join(r.Errors, "\n"), -1) {
		spans = append(spans, spanOf(match))
	}
	return spans
}
