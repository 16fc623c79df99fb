package judge

import (
	"fmt"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// A Table holds the outcomes that one adapter may show at one point of a case.
type Table struct {
	Outcomes []vectors.Outcome   // by rising number of needs
	Tests    []vectors.Guarantee // those that some outcome needs, and that a lookup therefore tests
	resend   []vectors.Op
}

// NewTable removes what an adapter has not declared from the outcomes. It then drops each outcome that looks
// like one with fewer needs, because no view can violate a guarantee through it.
func NewTable(all []vectors.Outcome, resend []vectors.Op, features []adapter.Feature) Table {
	all = slices.Clone(all)
	for i := range all {
		o := &all[i]
		if !slices.Contains(features, adapter.DurableAppends) {
			o.Needs = slices.DeleteFunc(slices.Clone(o.Needs), func(g vectors.Guarantee) bool { return g == vectors.DurableAppends })
		}
		if !slices.Contains(features, adapter.Bookmarks) {
			o.Bookmark = NoBookmark
		}
	}
	Table{Outcomes: all}.Sort()

	t := Table{resend: resend}
	listed := map[[4]vectors.Int][]vectors.Outcome{}
	for _, o := range all {
		key := [4]vectors.Int{o.Start, o.MaxStart, o.End, o.Bookmark}
		hides := func(other vectors.Outcome) bool {
			return Subset(other.Needs, o.Needs) && slices.Equal(other.Messages, o.Messages)
		}
		if slices.ContainsFunc(listed[key], hides) {
			continue
		}
		listed[key] = append(listed[key], o)
		t.Outcomes = append(t.Outcomes, o)
		t.Tests = append(t.Tests, o.Needs...)
	}
	slices.Sort(t.Tests)
	t.Tests = slices.Compact(t.Tests)
	return t
}

// TableOf returns the table of a replica that has checkpointed a view. A recovery may still raise the bookmark to the
// last deleted offset, and complete an inexact deletion.
func TableOf(v View, inexact bool) Table {
	start := vectors.Int(v.Start)
	o := vectors.Outcome{Start: start, MaxStart: start, End: vectors.Int(v.End), Messages: v.Messages, Bookmark: vectors.Int(v.Bookmark)}
	if inexact {
		o.MaxStart += vectors.Int(len(v.Messages))
	}
	raised := o
	if v.Bookmark != NoBookmark {
		raised.Bookmark = max(o.Bookmark, start-1)
	}
	return Table{Outcomes: []vectors.Outcome{o, raised}}
}

func (t Table) Sort() {
	slices.SortStableFunc(t.Outcomes, func(a, b vectors.Outcome) int { return len(a.Needs) - len(b.Needs) })
}

// LookUp returns the first outcome of a view whose needs are all waived, or else its first outcome. It
// returns nil if the view has none.
func (t Table) LookUp(v View, waived []vectors.Guarantee) *vectors.Outcome {
	var first *vectors.Outcome
	for i := range t.Outcomes {
		switch o := &t.Outcomes[i]; {
		case v.Bookmark != int(o.Bookmark) || !v.SameLog(o):
		case Subset(o.Needs, waived):
			return o
		case first == nil:
			first = o
		}
	}
	return first
}

func (t Table) HasBookmark(bookmark vectors.Int) bool {
	return slices.ContainsFunc(t.Outcomes, func(o vectors.Outcome) bool { return o.Bookmark == bookmark })
}

// Ops returns the ops that a step's list of indexes stands for.
func (t Table) Ops(indexes []vectors.Int) []vectors.Op {
	ops := make([]vectors.Op, len(indexes))
	for k, i := range indexes {
		ops[k] = t.resend[i]
	}
	return ops
}

func Subset[T comparable](some, all []T) bool {
	return !slices.ContainsFunc(some, func(x T) bool { return !slices.Contains(all, x) })
}

// Expected describes the outcomes that need no waiver. It shows the one that is most like a view.
func (t Table) Expected(v View) string {
	nearest, others := t.Outcomes[0], 0
	for _, o := range t.Outcomes[1:] {
		if len(o.Needs) > 0 {
			break
		}
		others++
		if v.SameLog(&o) || !v.SameLog(&nearest) && o.End >= nearest.End {
			nearest = o
		}
	}
	if others == 0 {
		return ViewOf(nearest).String()
	}
	return fmt.Sprintf("one of %d states, such as %s", others+1, ViewOf(nearest))
}

// Lacking returns the messages that a view lacks, although each outcome without needs has them.
func (t Table) Lacking(v View) []string {
	return v.lacks(requiredBy(slices.DeleteFunc(slices.Clone(t.Outcomes), func(o vectors.Outcome) bool { return len(o.Needs) > 0 })))
}

// Permitted returns the messages that some outcome without needs has.
func (t Table) Permitted() map[string]bool {
	permitted := map[string]bool{}
	for _, o := range t.Outcomes {
		if len(o.Needs) == 0 {
			for _, m := range o.Messages {
				permitted[m] = true
			}
		}
	}
	return permitted
}

// WithNeed returns the needs with one more. It leaves its argument unchanged.
func WithNeed(needs []vectors.Guarantee, g vectors.Guarantee) []vectors.Guarantee {
	if slices.Contains(needs, g) {
		return needs
	}
	return append(slices.Clip(needs), g)
}
