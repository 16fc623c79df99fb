package driver

import (
	"fmt"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// A table holds the outcomes that one adapter may show at one point of a case.
type table struct {
	outcomes []vectors.Outcome   // by rising number of needs
	tests    []vectors.Guarantee // those that some outcome needs, and that a lookup therefore tests
	resend   []vectors.Op
}

// newTable removes what an adapter has not declared from the outcomes. It then drops each outcome that looks
// like one with fewer needs, because no view can violate a guarantee through it.
func newTable(all []vectors.Outcome, resend []vectors.Op, declared Declaration) table {
	all = slices.Clone(all)
	for i := range all {
		o := &all[i]
		if !declared.has(adapter.DurableAppends) {
			o.Needs = slices.DeleteFunc(slices.Clone(o.Needs), func(g vectors.Guarantee) bool { return g == vectors.DurableAppends })
		}
		if !declared.has(adapter.Bookmarks) {
			o.Bookmark = noBookmark
		}
	}
	table{outcomes: all}.sort()

	t := table{resend: resend}
	listed := map[string][][]vectors.Guarantee{}
	for _, o := range all {
		key := fmt.Sprint(o.Start, o.MaxStart, o.End, o.Bookmark, o.Messages)
		if slices.ContainsFunc(listed[key], func(needs []vectors.Guarantee) bool { return subset(needs, o.Needs) }) {
			continue
		}
		listed[key] = append(listed[key], o.Needs)
		t.outcomes = append(t.outcomes, o)
		t.tests = append(t.tests, o.Needs...)
	}
	slices.Sort(t.tests)
	t.tests = slices.Compact(t.tests)
	return t
}

// tableOf returns the table of a replica that has checkpointed a view. A recovery may still raise the bookmark to the
// last deleted offset, and complete an inexact deletion.
func tableOf(v view, inexact bool) table {
	start := vectors.Int(v.start)
	o := vectors.Outcome{Start: start, MaxStart: start, End: vectors.Int(v.end), Messages: v.messages, Bookmark: vectors.Int(v.bookmark)}
	if inexact {
		o.MaxStart += vectors.Int(len(v.messages))
	}
	raised := o
	if v.bookmark != noBookmark {
		raised.Bookmark = max(o.Bookmark, start-1)
	}
	return table{outcomes: []vectors.Outcome{o, raised}}
}

func (t table) sort() {
	slices.SortStableFunc(t.outcomes, func(a, b vectors.Outcome) int { return len(a.Needs) - len(b.Needs) })
}

const noBookmark = -1

// A view is what a client sees.
type view struct {
	start, end int
	messages   []string
	bookmark   int
}

func (v view) String() string {
	text := fmt.Sprintf("start %d, end %d, messages %s", v.start, v.end, messagesText(v.messages))
	if v.bookmark == noBookmark {
		return text + ", no bookmark"
	}
	return fmt.Sprintf("%s, bookmark %d", text, v.bookmark)
}

func (v view) has(message string) bool { return slices.Contains(v.messages, message) }

func (v view) offsetOf(message string) int { return v.start + slices.Index(v.messages, message) }

func viewOf(o vectors.Outcome) view {
	return view{int(o.Start), int(o.End), o.Messages, int(o.Bookmark)}
}

// sameLog reports whether the view has the offsets and messages of an outcome.
func (v view) sameLog(o *vectors.Outcome) bool {
	return v.end == int(o.End) && int(o.Start) <= v.start && v.start <= int(o.MaxStart) &&
		slices.Equal(v.messages, o.Messages[v.start-int(o.Start):])
}

// lookUp returns the first outcome of a view whose needs are all waived, or else its first outcome. It
// returns nil if the view has none.
func (t table) lookUp(v view, waived []vectors.Guarantee) *vectors.Outcome {
	var first *vectors.Outcome
	for i := range t.outcomes {
		switch o := &t.outcomes[i]; {
		case v.bookmark != int(o.Bookmark) || !v.sameLog(o):
		case subset(o.Needs, waived):
			return o
		case first == nil:
			first = o
		}
	}
	return first
}

func (t table) hasBookmark(bookmark vectors.Int) bool {
	return slices.ContainsFunc(t.outcomes, func(o vectors.Outcome) bool { return o.Bookmark == bookmark })
}

// ops returns the ops that a step's list of indexes stands for.
func (t table) ops(indexes []vectors.Int) []vectors.Op {
	ops := make([]vectors.Op, len(indexes))
	for k, i := range indexes {
		ops[k] = t.resend[i]
	}
	return ops
}

func subset[T comparable](some, all []T) bool {
	return !slices.ContainsFunc(some, func(x T) bool { return !slices.Contains(all, x) })
}
