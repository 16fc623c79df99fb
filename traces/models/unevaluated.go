package models

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"purgelab/traces/tlc"
)

// unevaluated returns those of the expressions of unit id that no model evaluates, and the name of a model
// that evaluates one. TLC's coverage omits many expressions. For those, the models run again on a copy in
// which evaluating them is an error.
func (p *Plan) unevaluated(ctx context.Context, tool tlc.Tool, o Options, id string, spans []tlc.Span, outcomes []Outcome) (left []tlc.Span, model string, err error) {
	for _, span := range spans {
		inside := func(c tlc.ExpressionCount) bool { return c.Count > 0 && span.Contains(c.Span) }
		if i := slices.IndexFunc(outcomes, func(o Outcome) bool { return slices.ContainsFunc(o.Result.Expressions, inside) }); i >= 0 {
			model = outcomes[i].Model.Name
		} else {
			left = append(left, span)
		}
	}
	for users := p.users(id, p.Models); len(users) > 0 && len(left) > 0; {
		switch i, err := p.firstEvaluated(ctx, tool, o, users[0], left); {
		case err != nil:
			return nil, "", fmt.Errorf("cannot tell whether %s evaluates %s: %w", users[0].Name, id, err)
		case i < 0:
			users = users[1:]
		default:
			left, model = slices.Delete(left, i, i+1), users[0].Name
		}
	}
	return left, model, nil
}

// trapField starts the name of a record field that does not exist. TLC's error message repeats the name.
const trapField = "purgelab_trap_"

var reTrap = regexp.MustCompile(trapField + `(\d+)`)

// firstEvaluated returns the index of the expression that model m evaluates first, or -1. The expressions
// belong to one module.
func (p *Plan) firstEvaluated(ctx context.Context, tool tlc.Tool, o Options, m Model, spans []tlc.Span) (int, error) {
	scratch, err := os.MkdirTemp("", "purgelab-reach-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(scratch)
	for name, text := range p.edit.after.modules {
		if name == spans[0].Module {
			text = withTraps(text, spans)
		}
		if err := os.WriteFile(filepath.Join(scratch, name+".tla"), []byte(text), 0o666); err != nil {
			return 0, err
		}
	}
	m.Module, m.Cfg = filepath.Base(m.Module), tlc.Locate(p.edit.after.dir, m.Cfg)
	run := checkOne(ctx, tool, m.Uncounted(), Options{Dir: scratch, Workers: o.Workers, Timeout: o.Timeout, trees: p.trees})
	if run.Verdict == tlc.Pass {
		return -1, nil
	}
	if run.Result != nil && run.Result.Code != tlc.CodeParse {
		if trap := reTrap.FindStringSubmatch(strings.Join(run.Result.Errors, "\n")); trap != nil {
			return strconv.Atoi(trap[1])
		}
	}
	return 0, errors.New(run.Problem)
}

// withTraps puts a condition that TLC cannot evaluate before each of the expressions. All text keeps its
// columns, on which its meaning depends.
func withTraps(text string, spans []tlc.Span) string {
	var out strings.Builder
	at := tlc.Position{Line: 1, Column: 1}
	for _, c := range text {
		if i := slices.IndexFunc(spans, func(s tlc.Span) bool { return s.From == at }); i >= 0 {
			fmt.Fprintf(&out, "(IF [none |-> 0].%s%d THEN FALSE ELSE\n%*s", trapField, i, at.Column-1, "")
		}
		out.WriteRune(c)
		if slices.ContainsFunc(spans, func(s tlc.Span) bool { return s.To == at }) {
			fmt.Fprintf(&out, ")\n%*s", at.Column, "")
		}
		at = positionAfter(at, c)
	}
	return out.String()
}
