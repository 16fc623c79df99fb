package play

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/inject"
)

// Gap is something that a run has not reached.
type Gap struct {
	// Name is that of its skipped case in JUnit.
	Name string `json:"name"`
	// Text says what it is, and why the run has not reached it.
	Text string `json:"text"`
	// Summary is its part of the verdict. The adapter's author knows what it does not declare, so that has none.
	Summary string `json:"-"`
}

// FillingSize counts what has filled a segment.
type FillingSize struct {
	Messages int `json:"messages"`
	Bytes    int `json:"bytes"`
}

// addGaps says what the runs have not reached, and whether that leaves the verdict open.
func (r *Outcome) addGaps(s *schedule) {
	add := func(name, summary, format string, args ...any) {
		r.NotTested = append(r.NotTested, Gap{name, fmt.Sprintf(format, args...), summary})
	}
	if features := s.declared.Untested(); len(features) > 0 {
		add("features", "", "the adapter does not declare %s", strings.Join(features, ", "))
	}
	if s.declared.Has(adapter.KillsOnly) {
		add("power-loss", "", "power losses, because the adapter declares %s", adapter.KillsOnly)
	}
	if r.ShortMessagesOnly {
		add("long-messages", "no message has crossed a page", "messages that cross a page, because the log refuses one of %d KiB", inject.PagePadding>>10)
	}
	untested := func(row Row) bool { return row.Guarantee == vectors.FreesWhenFull && row.Status == NotTested }
	if slices.ContainsFunc(r.Guarantees, untested) {
		add("full-disk-removal", "no removal has freed a full disk", "a removal on the full disk: none frees space on a disk with room either, or the log does not open")
	}
	if r.FileSystem == "" || !s.classesCovered {
		return
	}

	unfilled := s.Unfilled
	if s.Filling != nil && some(s.results, func(c *caseResult) bool { return c.rolledFilling }) {
		messages, bytes := s.Filling.Size()
		r.Filling, r.NeverRolled = &FillingSize{messages, bytes}, false
	} else if s.Filling != nil {
		unfilled = "no chosen case has begun a new file after the driver had filled the last"
	}
	if r.NeverRolled {
		add("segment-roll", "no append has created a further file", "a new segment: %s", cmp.Or(unfilled, "no chosen case has enough messages"))
	} else if unfilled != "" {
		add("segment-roll", "no case has begun on a full segment", "a full segment: %s", unfilled)
	}
	if r.NeverFreed {
		add("segment-removal", "no removal has freed a file", "the removal of a segment: no removal has unlinked a file, and no checkpoint after one")
	} else if !some(s.results, func(c *caseResult) bool { return c.freedWithFaults }) {
		add("segment-removal", "no fault has fallen in the removal of a file",
			"faults in the removal of a segment: the chosen cases have none in the steps that unlink a file")
	}
	r.addSegments(s)
}
