package models

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"purgelab/model/undecided"
	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
)

// The syntax of an outside model can show that its pass may be false, but not that it is. A search therefore decides. If
// that search does not finish, the model is undecided.

// searchTime limits such a search, beyond twice the time that the pass took. Without its view, a model may be infinite.
// Tests shorten it.
var searchTime = 10 * time.Second

// searchAfter checks the model of a pass again, with the extension e.
func searchAfter(ctx context.Context, tool tlc.Tool, passed Outcome, o Options, e extension) Outcome {
	o.Timeout = searchTime + time.Duration(2*passed.Result.Seconds*float64(time.Second))
	o.Keep, o.Coverage, o.Observer = "", false, nil
	found := runModel(ctx, tool, passed.Model.Uncounted(), o, e.and(extension{dropSections: []string{config.Postcondition}}))
	found.Model = passed.Model
	return found
}

// unfinished says why a search of searchAfter has no result.
func unfinished(found Outcome) string {
	return "did not finish (" + oneLine(found.Problem) + ")"
}

// showsFault reports whether a search has met a violation, or an expression without a value. In an infinite model, TLC may
// instead stop at the longest behaviour that it can store.
func showsFault(found Outcome) bool {
	return found.Verdict == tlc.Fail ||
		evaluationFailed(found.Result) && !strings.Contains(found.Result.Reason, "TLC can only handle behaviors of length up to")
}

// searchBehindReductions returns the violation that the suspect reductions of a passing model hide. The pass stands
// only if the model passes without them too.
func searchBehindReductions(ctx context.Context, tool tlc.Tool, passed Outcome, o Options, e extension, safe correction) Outcome {
	found := searchAfter(ctx, tool, passed, o, e.and(safe.extension))
	notes := strings.Join(safe.notes, "\n")
	switch {
	case showsFault(found):
		found.note("TLC misses this with the configuration as it is written\n" + notes)
		found.Result.Seconds += passed.Result.Seconds
		return found
	case ctx.Err() != nil:
		passed.leaveUndecided(tlc.StopReason(ctx).Because("not finished: %v", context.Cause(ctx)))
	case found.Verdict == tlc.Pass:
		passed.note("it also passes when it is " + strings.Join(safe.notes, ", and "))
	default:
		passed.leaveUndecided(undecided.UnsafeView.Because("its VIEW or SYMMETRY may hide a violation, and the search for one %s: "+
			"make the following change in %s, and bound the model if it is then infinite", unfinished(found), filepath.Base(passed.Model.Cfg)))
		passed.note(notes)
	}
	return passed
}

// refute turns the note that a passing outside model checks a predicate only in the initial state into a gap, unless
// the predicate holds in every state.
func (p *Plan) refute(ctx context.Context, tool tlc.Tool, passed Outcome, o Options, s initialOnly) remark {
	note := remark{model: passed.Model.Name, text: s.fact}
	operators, reductions, err := corrections(ctx, tool, p.edit.after.dir, passed.Model, p.trees)
	if err != nil {
		return failure(err)
	}
	o.Dir = p.edit.after.dir
	found := searchAfter(ctx, tool, passed, o, operators.and(reductions.extension).and(extension{
		dropSections: []string{config.Invariant, config.Property, config.CheckDeadlock},
		config:       "CHECK_DEADLOCK FALSE INVARIANT " + s.predicate,
	}))
	switch {
	case found.Got() == s.predicate:
		fact := fmt.Sprintf("%s, and it is false after step %d", s.fact, len(found.Result.Trace)-1)
		return slip(false, note.model, fact, s.advice)
	case ctx.Err() != nil:
		return failure(context.Cause(ctx))
	case found.Verdict != tlc.Pass:
		return slip(false, note.model, s.fact+", and the search of the other states "+unfinished(found), s.advice)
	case operators.err != nil:
		return failure(operators.err)
	}
	note.text += ", but it holds in every state"
	return note
}
