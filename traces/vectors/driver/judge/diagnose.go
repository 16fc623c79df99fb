package judge

import (
	"slices"

	"purgelab/traces/vectors"
)

// diagnose returns the symptom of a view that is not allowed. Every allowed view has the required messages, and none
// but the permitted ones. No other function decides that a message is lost.
func diagnose(v View, required, permitted []string) string {
	switch {
	case len(Without(v.Messages, permitted)) > 0:
		return MessageForbidden
	case len(v.lacks(required)) > 0:
		return MessageLost
	}
	return NoAllowedState
}

// lacks returns those of the required messages that the view does not have.
func (v View) lacks(required []string) []string { return Without(required, v.Messages) }

// Without returns the messages that remain after each of the others has cancelled one with its text.
func Without(messages, others []string) (rest []string) {
	counts := make(map[string]int, len(others))
	for _, m := range others {
		counts[m]++
	}
	for _, m := range messages {
		counts[m]--
		if counts[m] < 0 {
			rest = append(rest, m)
		}
	}
	return rest
}

// common returns the messages that both lists have.
func common(messages, others []string) []string { return Without(messages, Without(messages, others)) }

// requiredBy returns the messages that each of the outcomes has at every start.
func requiredBy(outcomes []vectors.Outcome) (required []string) {
	for i, o := range outcomes {
		if kept := o.Messages[o.MaxStart-o.Start:]; i == 0 {
			required = kept
		} else {
			required = common(required, kept)
		}
	}
	return required
}

// Diagnose returns the guarantee that a view without an outcome violates, and its symptom.
func (t Table) Diagnose(v View) (vectors.Guarantee, string) {
	if slices.ContainsFunc(t.Outcomes, func(o vectors.Outcome) bool { return v.SameLog(&o) }) {
		switch {
		case v.Bookmark >= v.End:
			return vectors.Bookmarks, bookmarkBeyondEnd
		case v.Bookmark == NoBookmark:
			return vectors.Bookmarks, "the bookmark is lost"
		}
		return vectors.Bookmarks, WrongBookmark
	}
	var permitted []string
	for _, o := range t.Outcomes {
		permitted = append(permitted, Without(o.Messages, permitted)...)
	}
	// A message that a view has twice is still a permitted one.
	distinct := v
	distinct.Messages = slices.Compact(slices.Sorted(slices.Values(v.Messages)))
	return vectors.Messages, diagnose(distinct, requiredBy(t.Outcomes), permitted)
}

// Bounds describes the allowed views of a log for which no case lists outcomes.
type Bounds struct {
	// Log holds, by offset, every message that the log may have.
	Log []string
	// 0 <= MinStart <= MaxStart <= len(Log), and MinEnd <= len(Log).
	MinStart, MaxStart, MinEnd int
}

// Check returns the symptom with which a view violates the guarantee Messages, or "".
func (b Bounds) Check(v View) string {
	within := b.MinStart <= v.Start && v.Start <= min(b.MaxStart, v.End) && b.MinEnd <= v.End && v.End <= len(b.Log)
	if within && slices.Equal(v.Messages, b.Log[v.Start:v.End]) {
		return ""
	}
	return diagnose(v, b.Log[min(b.MaxStart, b.MinEnd):b.MinEnd], b.Log[b.MinStart:])
}

// A Restart describes a crash for which a case lists no outcomes.
type Restart struct {
	// Latest is the view before the crash, and Next the result of the interrupted step. The log must keep what both have.
	Latest, Next View
	// Checkpointed holds the messages at the latest checkpoint, and Since every message that the log has had from then on.
	Checkpointed, Since []string
	// Acknowledged holds those whose appends the log has promised to keep.
	Acknowledged []string
	// MayLag is set if the log may not have applied an earlier removal yet, and Inexact if a deletion may have stopped
	// below its offset.
	MayLag, Inexact bool
}

// Check returns the violations of the view after the restart, and the checkpointed messages that it has lost.
func (r Restart) Check(v View) (violations []Violation, lost []string) {
	add := func(g vectors.Guarantee, symptom string) {
		violations = append(violations, Violation{g, symptom, r.Latest.String(), v.String()})
	}
	kept := common(r.Latest.Messages, r.Next.Messages)
	required, permitted := common(kept, r.Checkpointed), slices.Concat(r.Latest.Messages, r.Next.Messages, r.Since)
	if r.Inexact {
		permitted = append(permitted, v.Messages...)
	}
	served := common(kept, v.Messages)
	moved := len(served) > 0 && (v.offsetOf(served[0]) != r.Next.offsetOf(served[0]) || !slices.Equal(served, common(v.Messages, kept)) ||
		v.offsetOf(served[len(served)-1]) != r.Next.offsetOf(served[len(served)-1]))
	if symptom := diagnose(v, required, permitted); symptom != NoAllowedState || moved || !v.IsContiguous() {
		add(vectors.Messages, symptom)
	}
	if len(v.lacks(common(Without(kept, required), r.Acknowledged))) > 0 {
		add(vectors.DurableAppends, Symptoms[vectors.DurableAppends])
	}
	returned := common(Without(Without(v.Messages, r.Latest.Messages), r.Next.Messages), r.Since)
	if len(returned) > 0 && !r.MayLag && !r.Inexact {
		add(vectors.DurableRemoval, Symptoms[vectors.DurableRemoval])
	}
	if v.Bookmark >= v.End && v.IsContiguous() {
		add(vectors.Bookmarks, bookmarkBeyondEnd)
	}
	return violations, v.lacks(required)
}
