package models

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"purgelab/traces/tlc"
)

// TLC's coverage omits many expressions, counts steps that change nothing, and is not available for a sample. So the
// models run again on a copy with marks, until they have reached all of them.

const marksModule = "PurgelabMarks"

//go:embed PurgelabMarks.tla
var marksText string

// A mark is an expression that some model must evaluate, or a step that some model must take.
type mark struct {
	tlc.Span
	unit      string // the ID of the unit that contains it
	step      bool
	tried     bool   // a model that uses the unit has run
	reachedBy string // the name of a model
}

// reachMarks finds out which of the marks the passing models reach.
func (p *Plan) reachMarks(ctx context.Context, tool tlc.Tool, o Options, marks []*mark, outcomes []Outcome) error {
	passed := slices.DeleteFunc(slices.Clone(outcomes), func(o Outcome) bool { return o.Verdict != tlc.Pass })
	for _, k := range marks {
		inside := func(c tlc.ExpressionCount) bool { return c.Count > 0 && k.Contains(c.Span) }
		if i := slices.IndexFunc(passed, func(o Outcome) bool { return slices.ContainsFunc(o.Result.Expressions, inside) }); i >= 0 && !k.step {
			k.reachedBy = passed[i].Model.Name
		}
	}
	for _, outcome := range passed {
		m := outcome.Model.Uncounted()
		m.Seconds = outcome.Result.Seconds
		steps := p.edit.after.behaviourOf(m)
		for finished := false; !finished; {
			left := slices.DeleteFunc(slices.Clone(marks), func(k *mark) bool {
				return k.reachedBy != "" || !p.uses[m.Name][k.unit] || k.step && !steps[k.unit]
			})
			if len(left) == 0 {
				break
			}
			var err error
			if finished, err = p.runMarked(ctx, tool, o, m, left); err != nil {
				return fmt.Errorf("cannot tell whether %s reaches %s: %w", m.Name, left[0].unit, err)
			}
		}
	}
	return nil
}

var reReached = regexp.MustCompile(`purgelab_mark_(\d+)`)

// runMarked runs model m with the marks, and notes those that it reaches. TLC stops at a mark in some places, such as
// the tuple of an UNCHANGED. The run is then not finished, and must be repeated with the remaining marks.
func (p *Plan) runMarked(ctx context.Context, tool tlc.Tool, o Options, m Model, marks []*mark) (finished bool, err error) {
	r := p.edit.after
	safe, _, err := safeReductions(ctx, tool, r.dir, m, p.trees)
	if err != nil {
		return false, err
	}
	scratch, err := os.MkdirTemp("", "purgelab-reach-")
	if err != nil {
		return false, err
	}
	defer os.RemoveAll(scratch)
	for name, text := range withMarks(r.modules, moduleName(m.Module), marks) {
		if err := os.WriteFile(filepath.Join(scratch, name+".tla"), []byte(text), 0o666); err != nil {
			return false, err
		}
	}
	m.Module, m.Cfg = filepath.Base(m.Module), tlc.Locate(r.dir, m.Cfg)
	run := runModel(ctx, tool, m, Options{Dir: scratch, Workers: o.Workers, Timeout: o.Timeout}, safe.and(r.observing(m, len(marks))))
	if run.Result == nil {
		return false, errors.New(run.Problem)
	}
	reached := map[string]bool{}
	for _, match := range reReached.FindAllStringSubmatch(strings.Join(slices.Concat(run.Result.Output, run.Result.Errors), "\n"), -1) {
		reached[match[1]] = true
	}
	progress := false
	for i, k := range marks {
		k.tried = true
		if reached[strconv.Itoa(i)] {
			k.reachedBy, progress = m.Name, true
		}
	}
	finished = run.Got() == m.Expect
	if !finished && !progress {
		return false, errors.New(run.Problem)
	}
	return finished, nil
}

// observing returns the extension that shows each step of model m to the launcher.
func (r *revision) observing(m Model, marks int) extension {
	var fields []string
	for name, units := range r.outline.Scopes[moduleName(m.Module)] {
		if len(units) == 1 && units[0].Variable {
			fields = append(fields, name+" |-> "+name)
		}
	}
	if fields == nil {
		return extension{}
	}
	slices.Sort(fields)
	return extension{
		definitions: fmt.Sprintf("PurgelabObserved == PurgelabObserve(%d, [%s], [%[2]s]')\n", marks, strings.Join(fields, ", ")),
		config:      "ACTION_CONSTRAINT PurgelabObserved",
	}
}

// withMarks returns a copy of the modules that has the marks, and in which module root extends marksModule. It sorts
// the marks, and numbers them in that order.
func withMarks(modules map[string]string, root string, marks []*mark) map[string]string {
	// Of two marks that begin together, the outer one ends later.
	slices.SortStableFunc(marks, func(a, b *mark) int { return cmp.Or(b.To.Line-a.To.Line, b.To.Column-a.To.Column) })
	marked := maps.Clone(modules)
	for name, text := range modules {
		if name == root || slices.ContainsFunc(marks, func(k *mark) bool { return k.Module == name }) {
			marked[name] = extending(insertMarks(name, text, marks), marksModule)
		}
	}
	marked[marksModule] = marksText
	return marked
}

// insertMarks puts the marks of one module into its text. All text keeps its columns, on which its meaning depends.
func insertMarks(module, text string, marks []*mark) string {
	before, after := map[tlc.Position]string{}, map[tlc.Position]string{}
	for i, k := range marks {
		operator := "PurgelabEvaluated"
		if k.step {
			operator = "PurgelabTaken"
		}
		if k.Module == module {
			before[k.From] += fmt.Sprintf("(IF %s(%d) THEN (\n%*s", operator, i, k.From.Column-1, "")
			after[k.To] += fmt.Sprintf(") ELSE FALSE)\n%*s", k.To.Column, "")
		}
	}
	var out strings.Builder
	at := tlc.Position{Line: 1, Column: 1}
	for _, c := range text {
		out.WriteString(before[at] + string(c) + after[at])
		at = positionAfter(at, c)
	}
	return out.String()
}

var reHeader = regexp.MustCompile(`----\s*MODULE\s+\w+\s*-+(\s*EXTENDS\b)?`)

// extending returns the text of a module that also extends the named one.
func extending(text, module string) string {
	switch at := reHeader.FindStringSubmatchIndex(blankComments(text)); {
	case at == nil:
		return text
	case at[2] < 0:
		return text[:at[1]] + " EXTENDS " + module + " " + text[at[1]:]
	default:
		return text[:at[1]] + " " + module + "," + text[at[1]:]
	}
}
