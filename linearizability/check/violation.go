package check

import (
	"fmt"

	"purgelab/linearizability/internal/linearize"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/operation"
)

// Violation is a broken guarantee, with the operations that show it. If the checker recognized the
// kind of violation, Class is set and those operations alone are not linearizable. Otherwise the
// Violation cites the first reply that no linearization explains.
type Violation struct {
	Class   broker.Class    `json:"class,omitempty"`
	Promise string          `json:"promise"`
	Reason  string          `json:"reason"`
	Shown   []verdict.Shown `json:"shown"` // the decisive operation is last
	// Support indexes the operations of the partition that fail in the same way when they
	// are checked as an excerpt of the given kind. It is nil without a class.
	Support []int32        `json:"-"`
	Excerpt broker.Excerpt `json:"-"`
}

// Add records a violation in r. The first violation becomes the reason given for r's verdict.
func (r *Result) Add(v Violation) {
	if r.Violations = append(r.Violations, v); len(r.Violations) > 1 {
		return
	}
	r.Verdict, r.Reason, r.Shown, r.Line = verdict.Fail, v.Reason, v.Shown, v.Shown[len(v.Shown)-1].Line
	r.Class, r.Promise, r.ReasonName = v.Class, v.Promise, ""
	if v.Class != "" {
		for _, s := range v.Shown {
			r.Quoted = append(r.Quoted, s.String())
		}
	}
}

func describe(p *problem.Partition, v *linearize.Violation) Violation {
	out := Violation{Class: v.Class, Promise: p.PromiseOf(&v.Violation), Reason: fmt.Sprintf("%s: %s", v.Class, v.Note), Support: v.Support, Excerpt: v.Excerpt}
	for _, i := range v.Ops {
		s := Show(&p.Ops[i])
		if out.Shown = append(out.Shown, s); v.Class == "" {
			out.Reason = fmt.Sprintf("%s → %s: %s", s.Request, s.Answer, v.Note)
		}
	}
	return out
}

// Show describes an operation that a violation cites.
func Show(o *operation.Op) verdict.Shown {
	s := verdict.Shown{Line: o.Line, Process: o.Process, Call: o.Call, Request: o.DescribeRequest(), Answer: o.DescribeAnswer()}
	if o.Return != operation.Never {
		s.Return = o.Return
	}
	return s
}
