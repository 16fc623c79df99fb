package check

import (
	"slices"

	"purgelab/linearizability/internal/excerpt"
	"purgelab/linearizability/judge"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/op"
	"purgelab/model/search"
)

// Violation is one kind of broken promise, with the operations that show it.
type Violation struct {
	Class   judge.Class     `json:"class,omitempty"`
	Promise string          `json:"promise"`
	Reason  string          `json:"reason"`
	Shown   []verdict.Shown `json:"shown"` // the decisive operation is last
}

// Add records a violation. The first one becomes the reason of the result.
func (r *Result) Add(v Violation) {
	if r.Violations = append(r.Violations, v); len(r.Violations) > 1 {
		return
	}
	r.Verdict, r.Reason, r.Shown, r.Line = verdict.Fail, v.Reason, v.Shown, v.Shown[len(v.Shown)-1].Line
	r.Class, r.Promise = v.Class, v.Promise
	if v.Class != "" {
		for _, s := range v.Shown {
			r.Quoted = append(r.Quoted, s.String())
		}
	}
}

// ruleViolation words the reason of a rule.
func ruleViolation(ops []model.Operation, why judge.Reason) Violation {
	if why.Class == judge.PurgedReturned || why.Class == judge.OldBookmark {
		why.Ops = withPurge(ops, why.Ops)
	}
	return Violation{why.Class, why.Promise(), excerpt.Message(why.String()), shown(ops, why)}
}

// searchViolation words a violation that no rule covers.
func searchViolation(ops []model.Operation, p *model.Problem, d search.DeadEnd) Violation {
	const promise = "every reply is the one that the contract gives at some instant between its call and its return"
	why := judge.Reason{Ops: withPurge(ops, []int32{p.Search().Steps[d.Step].Op})}
	return Violation{Promise: promise, Reason: excerpt.Escape(p.Mismatch(d)), Shown: shown(ops, why)}
}

func shown(ops []model.Operation, why judge.Reason) []verdict.Shown {
	list := why.Shown(ops)
	for i := range list {
		list[i].Request, list[i].Answer = excerpt.Message(list[i].Request), excerpt.Message(list[i].Answer)
	}
	return list
}

// withPurge adds the purge that began the highest generation in the cited replies.
func withPurge(ops []model.Operation, cited []int32) []int32 {
	var g op.Generation
	for _, i := range cited {
		if ops[i].Request.Kind == op.Purge {
			return cited
		}
		if a := ops[i].Reply; a != nil {
			g = max(g, a.Position.Generation)
		}
	}
	purge := slices.IndexFunc(ops, func(o model.Operation) bool {
		return o.Request.Kind == op.Purge && (o.Request.Intent == g || o.Reply != nil && o.Reply.Code == op.OK && o.Reply.Position.Generation == g)
	})
	if g == 0 || purge < 0 {
		return cited
	}
	return slices.Insert(slices.Clone(cited), len(cited)-1, int32(purge))
}
