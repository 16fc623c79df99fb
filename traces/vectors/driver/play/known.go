package play

import (
	"context"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/known"
)

// This file compares failures with the user's list. entry.go describes them for it.

// A listing is what the user's list says about a failure.
type listing struct {
	// Known is set if the list covers the failure.
	Known bool `json:"-"`
	// Entry is the failure's own line. Similar holds the list's lines with its symptom, unless it is known.
	Entry   known.Line   `json:"-"`
	Similar []known.Line `json:"-"`
	// alike holds the descriptions of which the list must cover one.
	alike []known.Failure
}

// WithListingOf returns the failure as a stand-in for another one that an Observer has got.
func (f Failure) WithListingOf(other Failure) Failure {
	f.Signature, f.listing = other.Signature, other.listing
	return f
}

func (o Options) isNew(f Failure) bool { return !f.Known && !slices.Contains(o.Waive, f.Guarantee) }

// lookUpKnown compares a failure of the case with the list.
func (c *caseRunner) lookUpKnown(ctx context.Context, f Failure) listing {
	list := c.options.Known
	l := listing{alike: entriesOf(f)}
	l.Entry = known.Line{Failure: l.alike[0], Case: f.Case, BeyondSmoke: c.beyondSmoke}
	if slices.ContainsFunc(l.alike, list.Covers) || len(releasedLinesOf(f, list)) > 0 {
		l.Known = true
		return l
	}
	for _, entry := range l.alike {
		for _, line := range list.WithSymptomOf(entry) {
			if !slices.Contains(l.Similar, line) {
				l.Similar = append(l.Similar, line)
			}
		}
	}
	if len(l.Similar) == 0 || l.Entry.Fault != known.IOError {
		return l
	}
	// Any call that a change adds can fail, and the restart that follows shows the old bug. The error is a new cause
	// only if a crash in its place leaves no listed failure.
	l.alike = append(l.alike, c.entriesWithoutError(ctx, f)...)
	if slices.ContainsFunc(l.alike, list.Covers) || ctx.Err() != nil { // the interrupt leaves the run undecided
		l.Known, l.Similar = true, nil
	}
	return l
}

// entriesWithoutError describes the run with a crash in the place of a failure's I/O error, if that fails in the same way.
// The crash follows the reply if the log has ignored the error.
func (c *caseRunner) entriesWithoutError(ctx context.Context, f Failure) []known.Failure {
	c.rerunner.TurnTo(ctx, f)
	plans := f.CrashesForError()
	r := c.rerunner.RunOnce(plans[len(plans)-1])
	if r == nil {
		return nil
	}
	i := slices.IndexFunc(r.Findings, f.Finding.SameAs)
	if i < 0 || r.Findings[i].detail != f.Finding.detail {
		return nil
	}
	return entriesOf(r.Failure(r.Findings[i]))
}

// CrashesForError returns the plans that have a crash in the place of the failure's I/O error: at its call, and after the
// reply if that was ok.
func (f Failure) CrashesForError() []Plan {
	p := f.Plan
	if p.Second != nil {
		second := *p.Second
		second.Kind = ProcessCrash.AtCall
		p.Second = &second
		return []Plan{p}
	}
	p.Fault = CrashThenPowerLoss
	if p.Detour == LosePowerAtOnce {
		p.Fault = PowerLoss
	}
	p.Detour, p.Reboots = NoDetour, false
	if slices.ContainsFunc(f.Story, func(x Exchange) bool { return x.HasIOError() && x.Acknowledged }) {
		return []Plan{p, p.MovedAfterReply()}
	}
	return []Plan{p}
}

// releasedLinesOf returns the lines in the format of earlier releases that cover a failure.
func releasedLinesOf(f Failure, list known.List) (lines []known.ReleasedLine) {
	guarantee := f.Guarantee
	if guarantee == vectors.TornWrites { // those lines name the guarantee that the tear has broken
		guarantee = f.Finding.Guarantee
	}
	// The calls of threads have no fixed order, and a filling changes the calls.
	varies := f.Concurrent || f.Variant.filled()
	for _, symptom := range f.Finding.withReopening(f.Finding.Symptom) {
		place := known.Place{Case: f.Case, Step: f.Step, FaultStep: f.FaultStep, Guarantee: string(guarantee), Symptom: symptom}
		for _, line := range list.Released[place] {
			if line.Covers(f.Fault, f.Call != "", varies) {
				lines = append(lines, line)
			}
		}
	}
	return lines
}

// AddFailuresTo adds each failure that is not waived to a list.
func (r Outcome) AddFailuresTo(list *known.List) {
	for _, f := range r.Failures {
		list.Add(f.Entry)
	}
}

// addGone lists the known failures that the run would have shown, and has not. decided holds the cases that have had
// all their runs.
func (r *Outcome) addGone(o Options, decided map[string]bool) {
	var seen []known.Failure
	seenReleased := map[string]bool{}
	for _, f := range r.Failures {
		for _, entry := range f.alike {
			if entry.HasFaultsOf(f.Entry.Failure) { // a failure that needs a further fault does not show a line without it
				seen = append(seen, entry)
			}
		}
		for _, line := range releasedLinesOf(f, o.Known) {
			seenReleased[line.Text] = true
		}
	}
	waived := func(guarantee string) bool { return slices.Contains(o.Waive, vectors.Guarantee(guarantee)) }
	for _, line := range o.Known.NotSeen(seen) {
		needsPOSIX := line.Fault == known.POSIXPowerLoss || line.Then == known.POSIXPowerLoss
		switch {
		case waived(line.Guarantee), needsPOSIX && !o.POSIX, line.BeyondSmoke && !r.Complete:
		case decided[line.Case], line.Case == "":
			r.Gone = append(r.Gone, line.String())
		}
	}
	for place, lines := range o.Known.Released {
		for _, line := range lines {
			if r.Complete && decided[place.Case] && !waived(place.Guarantee) && !seenReleased[line.Text] {
				r.Gone = append(r.Gone, line.Text)
			}
		}
	}
	slices.Sort(r.Gone)
	r.Gone = slices.Compact(r.Gone)
	r.Fixed = len(r.Gone)
}
