package models

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

// sources reads expressions and comments from the modules of a specification.
type sources struct {
	files map[string]string // by module
	texts map[string]string
}

func newSources(dirs []string) *sources {
	files, _ := moduleFiles(dirs) // without a module's text, an explanation has only its place and its values
	return &sources{files: files, texts: map[string]string{}}
}

func (s *sources) text(module string) string {
	if _, ok := s.texts[module]; !ok {
		text, _ := os.ReadFile(s.files[module])
		s.texts[module] = strings.ReplaceAll(string(text), "\r\n", "\n")
	}
	return s.texts[module]
}

// expression returns the text of a span on one line, without comments.
func (s *sources) expression(span tlc.Span) string {
	text := s.text(span.Module)
	return textOf(span, text, tokensOf(text))
}

func textOf(span tlc.Span, text string, tokens []token) string {
	inside := slices.DeleteFunc(slices.Clone(tokens), func(t token) bool {
		return !span.Contains(tlc.Span{Module: span.Module, From: t.at, To: t.at})
	})
	if len(inside) == 0 {
		return ""
	}
	last := inside[len(inside)-1]
	return strings.Join(strings.Fields(blankComments(text[inside[0].offset:last.offset+len(last.text)])), " ")
}

// mentions reports whether a word or symbol occurs in a span.
func (r *revision) mentions(span tlc.Span, word string) bool {
	return slices.Contains(reToken.FindAllString(r.expression(span), -1), word)
}

// expression is like that of sources. It finds the tokens of each module only once.
func (r *revision) expression(span tlc.Span) string {
	if r.tokens[span.Module] == nil {
		r.tokens[span.Module] = tokensOf(r.modules[span.Module])
	}
	return textOf(span, r.modules[span.Module], r.tokens[span.Module])
}

var (
	reCommentMark = regexp.MustCompile(`(?m)^[\s(\\*]*(?:ACTION|WHO|TERM|REFERENCE|STEP|STATE|HARM|LABEL|Go:)\s.*$|\(\*+|\*+\)|^\s*\\\*+`)
	reSentence    = regexp.MustCompile(`^.*?[.!?](?:\s|$)`)
)

// comment returns the comment directly above a definition, or "".
func (s *sources) comment(d tlc.Definition) string {
	text := s.text(d.Span.Module)
	lines, code := strings.Split(text, "\n"), strings.Split(blankComments(text), "\n")
	end := min(max(d.Span.From.Line-1, 0), len(lines))
	start := end
	for start > 0 && strings.TrimSpace(code[start-1]) == "" && strings.TrimSpace(lines[start-1]) != "" {
		start--
	}
	return strings.Join(lines[start:end], "\n")
}

func (s *sources) isAction(d tlc.Definition) bool { return reActionHeader.MatchString(s.comment(d)) }

// statement returns the first sentence of a definition's comment. If the definition is a conjunction and no action, it
// returns the whole comment, because that sentence may be about another conjunct than the one that fails.
func (s *sources) statement(d tlc.Definition) string {
	comment := strings.Join(strings.Fields(reCommentMark.ReplaceAllString(s.comment(d), " ")), " ")
	if sentence := reSentence.FindString(comment); sentence != "" && (s.isAction(d) || !strings.Contains(s.expression(d.Span), `/\`)) {
		return strings.TrimSpace(sentence)
	}
	return comment
}

// reTerm matches a comment that puts an expression of its module into words:
//
//	\* TERM bm[r][k].o    the bookmark of {k} on replica {r} (-1: none)
//
// Two or more spaces end the expression. Braces stand for the value of a name or a subexpression, and the
// optional parenthesis gives a word for one value. With REFERENCE in place of TERM, the comment also says that the
// expression is right by definition, so that whatever disagrees with it is wrong.
var reTerm = regexp.MustCompile(`(?m)^\\\* (TERM|REFERENCE) (.+?)  +(.+?)(?: \((\S+): (\w+)\))?\s*$`)

// A wording is the meaning of a TERM comment.
type wording struct {
	phrase, special, specialWord string
	reference                    bool
}

func (s *sources) wording(module, expression string) (wording, bool) {
	for _, match := range reTerm.FindAllStringSubmatch(s.text(module), -1) {
		if match[2] == expression {
			return wording{match[3], match[4], match[5], match[1] == "REFERENCE"}, true
		}
	}
	return wording{}, false
}
