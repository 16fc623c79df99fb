package foreign

import (
	"errors"
	"fmt"

	"purgelab/linearizability/history"
	"purgelab/model/op"
)

// Operations that only the histories of purgelab's replicas have.
const (
	register       = "register"
	newIncarnation = "new-incarnation"
)

// entry is an operation of JSON lines or a table, with the fields that Op has no place for.
type entry struct {
	Op
	replyExtras
	incarnation op.Incarnation
	mayLose     op.Losses
	written     fieldSet
}

type replyExtras struct {
	issued          op.Session // by a register
	agreed          *Position  // of a new-incarnation
	accepted, again bool
}

// complete sets the outcome of an operation whose answer has been read.
func (r *Reader) complete(e *entry, kind history.Type) error {
	a := &e.Answer
	switch {
	case e.accepted && (kind != history.OK || e.F != Purge || a.Code != op.OK):
		return fmt.Errorf("accepted: allowed only on the ok event of a purge without a code, not on the %s event of %s", kind, e.F)
	case e.accepted:
		e.Outcome = history.Accepted
	case kind == history.Info:
		e.Outcome = history.Unknown
	case kind == history.Fail && (a.Code == op.OK || !history.Judged(a.Code)):
		e.Outcome = history.NoEffect
	case !history.Judged(a.Code):
		return fmt.Errorf("code: %s means that the request had no effect; record it as fail, not ok", a.Code)
	default:
		e.Outcome = history.Answered
	}
	if !e.answered() && a.Code == op.OK && a.hasData() {
		r.notes.count(unusedAnswers)
	}
	// Beside a position with a generation, a bound of 0 is left out.
	if history.HasBounds(a.Code) && a.Position != nil && a.Position.Incarnation != 0 {
		a.Start, a.End = new(orZero(a.Start)), new(orZero(a.End))
	}
	return nil
}

func (o *Op) answered() bool { return o.Outcome == history.Answered || o.Outcome == history.Accepted }

func (a *Answer) hasData() bool {
	return a.Position != nil || len(a.Records) > 0 || a.Count != nil || a.Found != nil
}

// operations validates entries and returns those that an Op can hold.
func (r *Reader) operations(entries []*entry) ([]Op, error) {
	ops := make([]Op, 0, len(entries))
	for _, e := range entries {
		if e.F == register {
			r.notes.count(registrations)
			continue
		}
		if err := e.validate(); err != nil {
			return nil, r.errorAt(e.Line, e.Column, "%w", err)
		}
		if e.incarnation != 0 {
			r.notes.ignore("incarnation")
		}
		ops = append(ops, e.Op)
	}
	return ops, nil
}

func (e *entry) validate() error {
	var missing string
	switch a := &e.Ask; {
	case e.F == newIncarnation:
		return errNewIncarnation
	case e.mayLose != 0 || e.agreed != nil:
		return errors.New("may_lose, agreed: allowed only on new-incarnation")
	case a.needsKey(e.F) && a.Key == "":
		missing = "key"
	case a.needsAt(e.F) && a.At == nil:
		missing = "at"
	case (e.F == Append || e.F == Settle || e.F == Return) && len(a.Payloads) == 0:
		missing = "payloads"
	default:
		return nil
	}
	return fmt.Errorf("%s: required on this %s", missing, e.F)
}

func (a *Ask) needsAt(f string) bool {
	return f == StoreBookmark || f == DeleteRecords || f == Poll && a.Strategy == op.AtOffset
}

func (a *Ask) needsKey(f string) bool {
	switch f {
	case StoreBookmark, GetBookmark, DeleteBookmark, Settle, Return:
		return true
	}
	return f == Poll && a.Strategy == op.Next
}

func orZero[T any](p *T) (value T) {
	if p != nil {
		return *p
	}
	return value
}
