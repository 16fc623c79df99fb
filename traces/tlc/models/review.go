package models

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
)

// Review says whether the passes of a plan's models mean anything. Only these things prevent a pass:
//
//   - a step of the user's that is never taken (steps.go, disabled.go);
//   - a property of theirs that is not checked, is vacuous, or is checked only in the initial state (claims.go, unused.go);
//   - TLC's warning that a variable changes while it is UNCHANGED;
//   - a check for one of these that has not finished.
//
// A model without an initial state is undecided even before the review. Everything else is a note, and so is all that
// concerns only an outside model (outside.go), unless it may hide a counterexample (suspicion.go).
type Review struct {
	Reaches  []Reach
	Disabled []Disabled
	// Gaps has a sentence for each thing that prevents a pass, which names the line that resolves it.
	Gaps []string
	// Notes says what else the models have left out, apart from what Reaches and Disabled say.
	Notes []string

	remarks []remark
}

// A remark is a gap or a note.
type remark struct {
	model  string // the name of the model that it is about, or "" for the whole edit
	module string // the module that it is about, or ""
	text   string
	gap    bool
}

// slip returns the gap for something that is probably a mistake, with the advice that resolves it. In an outside model it
// may well be intended, and the advice false, so there it is a note.
func slip(outside bool, model, fact, advice string) remark {
	if outside {
		return remark{model: model, text: fact}
	}
	return remark{model: model, text: fact + ": " + advice, gap: true}
}

func (r *Review) add(remarks ...remark) {
	for _, k := range remarks {
		if slices.Contains(r.remarks, k) {
			continue
		}
		r.remarks = append(r.remarks, k)
		text := strings.TrimPrefix(k.model+": "+k.text, ": ")
		if k.gap {
			r.Gaps = append(r.Gaps, text)
		} else {
			r.Notes = append(r.Notes, text)
		}
	}
}

// failure returns the gap for a part of the review that could not be made.
func failure(err error) remark { return remark{text: err.Error(), gap: true} }

// noteOnly marks the error of a part of the review that could not have found a gap.
type noteOnly struct{ error }

// addError adds a gap for an error that is not nil, or a note if it is a noteOnly and ctx is not done.
func (r *Review) addError(ctx context.Context, err error) {
	if _, harmless := errors.AsType[noteOnly](err); harmless && ctx.Err() == nil {
		r.add(remark{text: err.Error()})
	} else if err != nil {
		r.add(failure(err))
	}
}

// Review makes the checks that follow the models, however those were selected. Its arguments are those of Reach.
func (p *Plan) Review(ctx context.Context, tool tlc.Tool, o Options, outcomes []Outcome, proved []string) (r Review) {
	e := p.examine(proved)
	r.addError(ctx, p.reachMarks(ctx, tool, o, e.marks, outcomes))
	r.Reaches = e.reaches(outcomes)
	r.add(e.slips...)
	for _, outcome := range outcomes {
		if outcome.Verdict == tlc.Pass && outcome.Model.Expect == ExpectPass {
			r.add(e.skippedSteps(outcome)...)
			for _, s := range e.initialOnly(outcome.Model) {
				r.add(p.judgeInitialOnly(ctx, tool, outcome, o, s))
			}
			r.add(e.designNotes(outcome.Model)...)
		}
	}
	if r.Gaps != nil {
		return r
	}
	cache, _ := tlc.CacheDir() // it only saves time
	var err error
	if r.Disabled, err = p.Disabled(ctx, tool, o, outcomes, cache); err != nil {
		r.addError(ctx, fmt.Errorf("cannot tell whether the change disables an action: %w", err))
	}
	r.add(p.judgeDisabled(r.Disabled, outcomes)...)
	return r
}

func (p *Plan) judgeInitialOnly(ctx context.Context, tool tlc.Tool, passed Outcome, o Options, s initialOnly) remark {
	switch {
	case s.advice == "":
		return remark{model: passed.Model.Name, text: s.fact}
	case passed.Model.outside:
		return p.refute(ctx, tool, passed, o, s)
	}
	return slip(false, passed.Model.Name, s.fact, s.advice)
}

func placeOf(s tlc.Span) string { return fmt.Sprintf("%s.tla:%d", s.Module, s.From.Line) }

// orOmit ends a gap with the comment that excuses the named definition in model m.
func orOmit(name string, m Model) string { return "or add " + omitting(name, m) }

func omitting(name string, m Model) string {
	return fmt.Sprintf("`\\* OMITS %s: reason` to %s", name, filepath.Base(m.Cfg))
}

// describeCheck says which specification and properties a configuration checks.
func describeCheck(cfg config.File) string {
	if cfg.Behaviour() == nil {
		return "checked only the assumptions, because the configuration names no specification"
	}
	text := "checked " + strings.Join(cfg.Behaviour(), " and ") + " against "
	if properties := cfg.Properties(); properties != nil {
		text += strings.Join(properties, ", ")
	} else {
		text += "no invariant or property"
	}
	if constraints := cfg.Constraints(); constraints != nil {
		text += "; constrained by " + strings.Join(constraints, ", ")
	}
	return text
}

func (o *Outcome) note(line string) { o.Notes = strings.TrimSpace(o.Notes + "\n" + line) }
