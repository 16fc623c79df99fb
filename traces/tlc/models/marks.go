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
	"strings"

	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
)

// TLC's coverage omits many expressions, counts steps that change nothing, and is not available for a sample. So the
// models run again on a copy with marks, until they have reached all of them.

const marksModule = "PurgelabMarks"

//go:embed PurgelabMarks.tla
var marksText string

// A mark is a place in a module that the models may reach.
type mark struct {
	tlc.Span
	kind     markKind
	unit     string // the ID of a unit that a model must use to reach it
	model    string // the name of the only model that counts, if there is one
	optional bool   // at most a note depends on it

	tried     bool   // a model that uses the unit has run to its end
	reachedBy string // the name of a model
	stuttered bool   // a step that changes nothing has satisfied the action
}

// A markKind says what reaches a mark.
type markKind int

const (
	evaluated markKind = iota // TLC evaluates the expression
	satisfied                 // TLC finds the predicate true
	taken                     // a step changes the state by way of the action
)

// missed reports whether the mark is known to be unreachable in the models.
func (k *mark) missed() bool { return k.tried && k.reachedBy == "" }

// reachMarks finds out which of the marks the passing models reach. After an error, those that are not reached count as untried.
// The error is a noteOnly if no gap depends on those marks.
func (p *Plan) reachMarks(ctx context.Context, tool tlc.Tool, o Options, marks []*mark, outcomes []Outcome) error {
	// A sample that misses one of its situations is undecided, but TLC has evaluated it to its end.
	passed := slices.DeleteFunc(slices.Clone(outcomes), func(o Outcome) bool {
		return o.Verdict != tlc.Pass && (o.Sample == nil || o.Sample.Situations == nil)
	})
	for _, k := range marks {
		inside := func(c tlc.ExpressionCount) bool { return c.Count > 0 && k.Contains(c.Span) }
		if i := slices.IndexFunc(passed, func(o Outcome) bool { return slices.ContainsFunc(o.Result.Expressions, inside) }); i >= 0 && k.kind == evaluated {
			k.reachedBy = passed[i].Model.Name
		}
	}
	err := p.runUntilReached(ctx, tool, o, marks, passed)
	if err == nil {
		return nil
	}
	if slices.ContainsFunc(marks, func(k *mark) bool { return k.optional }) {
		// TLC may object to a mark in an unusual place, which must not hide a gap.
		required := slices.DeleteFunc(slices.Clone(marks), func(k *mark) bool { return k.optional })
		again := p.runUntilReached(ctx, tool, o, required, passed)
		if again == nil {
			return noteOnly{err}
		}
		err = again
	}
	if !slices.ContainsFunc(p.Models, func(m Model) bool { return !m.outside }) {
		return noteOnly{err}
	}
	return err
}

func (p *Plan) runUntilReached(ctx context.Context, tool tlc.Tool, o Options, marks []*mark, passed []Outcome) error {
	var tried []*mark
	for _, outcome := range passed {
		m := outcome.Model.Uncounted()
		m.Seconds = outcome.Result.Seconds
		steps := p.edit.after.behaviourOf(m)
		for finished := false; !finished; {
			left := slices.DeleteFunc(slices.Clone(marks), func(k *mark) bool {
				return k.reachedBy != "" || !p.uses[m.Name][k.unit] || k.kind == taken && !steps[k.unit] || k.model != "" && k.model != m.Name
			})
			if len(left) == 0 {
				break
			}
			var err error
			if finished, err = p.runMarked(ctx, tool, o, m, left); err != nil {
				return fmt.Errorf("cannot tell what %s leaves unreached: %w", m.Name, err)
			}
			tried = append(tried, left...)
		}
	}
	for _, k := range tried {
		k.tried = true
	}
	return nil
}

var reReached = regexp.MustCompile(`purgelab_(?:mark|stuttered)_\d+`)

// runMarked runs model m with the marks, and notes those that it reaches. TLC stops at a mark in some places, such as
// the tuple of an UNCHANGED. The run is then not finished, and must be repeated with the remaining marks.
func (p *Plan) runMarked(ctx context.Context, tool tlc.Tool, o Options, m Model, marks []*mark) (finished bool, err error) {
	r := p.edit.after
	operators, reductions, err := corrections(ctx, tool, r.dir, m, p.trees)
	if err != nil {
		return false, err
	}
	safe := operators.extension
	if !m.outside {
		safe = safe.and(reductions.extension)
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
	observed := safe.and(r.observing(m, len(marks))).and(extension{dropSections: []string{config.Postcondition}})
	if m.Expect == ExpectPass && !m.Samples() && !slices.ContainsFunc(marks, func(k *mark) bool { return k.kind != taken }) {
		observed.dropSections = append(observed.dropSections, config.Invariant, config.Property)
	}
	run := runModel(ctx, tool, m, Options{Dir: scratch, Workers: o.Workers, Timeout: o.Timeout}, observed)
	if run.Result == nil {
		return false, errors.New(run.Problem)
	}
	reached := map[string]bool{}
	for _, match := range reReached.FindAllString(strings.Join(slices.Concat(run.Result.Output, run.Result.Errors), "\n"), -1) {
		reached[match] = true
	}
	progress := false
	for i, k := range marks {
		k.stuttered = k.stuttered || reached[fmt.Sprint("purgelab_stuttered_", i)]
		if reached[fmt.Sprint("purgelab_mark_", i)] {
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
	if fields == nil || r.config(m).Behaviour() == nil {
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
	// An outer mark comes first.
	slices.SortStableFunc(marks, func(a, b *mark) int {
		return cmp.Or(b.To.Line-a.To.Line, b.To.Column-a.To.Column, a.From.Line-b.From.Line, a.From.Column-b.From.Column)
	})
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
		opening, closing := fmt.Sprintf("(IF PurgelabEvaluated(%d) THEN (", i), ") ELSE FALSE)"
		switch k.kind {
		case taken:
			opening = fmt.Sprintf("(IF PurgelabTaken(%d) THEN (", i)
		case satisfied: // the comparison keeps TLC from taking the IF apart within a temporal formula
			opening, closing = "(TRUE = IF (", fmt.Sprintf(") THEN PurgelabEvaluated(%d) ELSE FALSE)", i)
		}
		if k.Module == module {
			before[k.From] += fmt.Sprintf("%s\n%*s", opening, k.From.Column-1, "")
			after[k.To] = fmt.Sprintf("%s\n%*s", closing, k.To.Column, "") + after[k.To]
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
