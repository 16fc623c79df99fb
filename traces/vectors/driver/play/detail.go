package play

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/judge"
	"purgelab/traces/vectors/known"
)

// This file tells apart the findings with one symptom, by what a client can see of them.

// maxErrorWords bounds the words of a log's error in a list.
const maxErrorWords = 16

var (
	fileName = regexp.MustCompile(`\S*\.\w\S*`)
	omitted  = regexp.MustCompile(`\*\S*( \*\S*)*`)
)

// errorDetail returns the log's error without the names of files, which a harmless change may replace.
func errorDetail(f Finding) string {
	words := strings.Fields(fileName.ReplaceAllLiteralString(f.ErrorPattern(), "*"))
	words = strings.Fields(omitted.ReplaceAllLiteralString(strings.Join(words, " "), "*"))
	return strings.Join(words[:min(len(words), maxErrorWords)], " ")
}

// maxClauses bounds the clauses of an error that unwrappedDetails combines.
const maxClauses = 12

// unwrappedDetails returns the details that the log's error has without some adjacent clauses. A harmless change may
// wrap a listed error, so that "error: bad header" becomes "error: open segment: bad header".
func unwrappedDetails(f Finding) (details []string) {
	clauses := strings.SplitN(f.Found, ": ", maxClauses)
	// The first clause is the result, and the last one the cause.
	for from := 1; from < len(clauses); from++ {
		for to := from + 1; to < len(clauses); to++ {
			f.Found = strings.Join(slices.Concat(clauses[:from], clauses[to:]), ": ")
			details = append(details, errorDetail(f))
		}
	}
	return details
}

// noteDetails says what the findings of the latest view have lost, or have brought back.
func (r *run) noteDetails(t judge.Table, v judge.View) {
	for i, f := range r.findings {
		switch {
		case f.exchanges != len(r.story), slices.Contains(r.options.Waive, f.Guarantee):
		case f.Guarantee == vectors.DurableAppends, f.Symptom == judge.MessageLost, f.Symptom == judge.NoAllowedState:
			r.findings[i].detail, r.findings[i].later = r.lossDetail(t.Lacking(v), v)
		case f.Guarantee == vectors.DurableRemoval, f.Symptom == judge.MessageForbidden:
			r.findings[i].detail, r.findings[i].later = r.returnDetail(t, v)
		case f.Symptom == judge.WrongBookmark:
			r.findings[i].detail = bookmarkDetail(t, v)
		}
	}
}

// An origin places a message in its case.
type origin struct {
	position int // among all messages
	batch    int // the position of the first message of its append
	// step has appended it, and removal has removed it, unless that is 0.
	step, removal int
}

// origins returns those of the messages up to the current step.
func (r *run) origins() map[string]origin {
	origins := map[string]origin{}
	var present []string
	for step, s := range r.Steps[:r.step+1] {
		for _, o := range s.Ops {
			first := len(origins)
			for _, m := range o.Messages {
				if step == 0 { // many appends have filled the log
					first = len(origins)
				}
				origins[m] = origin{position: len(origins), batch: first, step: step}
			}
			present = append(present, o.Messages...)
		}
		if s.Action == vectors.Crash || s.Action == vectors.Recover { // the replica may lack committed ops
			continue
		}
		kept := s.Outcomes[0].Messages
		for _, m := range judge.Without(present, kept) {
			o := origins[m]
			o.removal = step
			origins[m] = o
		}
		present = slices.Clone(kept)
	}
	return origins
}

// A laterHarm describes a loss or a return without regard to the run's fault.
type laterHarm struct {
	request string // the kind of op that is undone
	detail  string
}

// sinceFault reports whether a step is that of the run's fault, or follows it. own is set for the former, unless the
// recovery has had a further fault.
func (r *run) sinceFault(step int) (since, own bool) {
	since = r.plan.Armed && step >= r.plan.Step && r.Steps[step].Action != vectors.Init
	return since, since && step == r.plan.Step && r.plan.Second == nil
}

func (r *run) lossDetail(lost []string, v judge.View) (detail string, later laterHarm) {
	origins := r.origins()
	if len(lost) == 0 {
		return disorderDetail(origins, v), later
	}
	first, last := origins[lost[0]], origins[lost[len(lost)-1]]
	since, own := r.sinceFault(first.step)
	detail = placeOfLoss(origins, lost, v)
	if since {
		later = laterHarm{string(vectors.Append), detail}
	}
	switch {
	case own && first.batch == last.batch:
		return known.OwnAppend, later
	case since:
		return known.LaterAppends, later
	}
	return detail, later
}

// placeOfLoss says where the lost messages were in the log.
func placeOfLoss(origins map[string]origin, lost []string, v judge.View) string {
	first, last := origins[lost[0]], origins[lost[len(lost)-1]]
	keepsLater := slices.ContainsFunc(v.Messages, func(m string) bool { return origins[m].position > first.position })
	followsCutoff := false
	for _, o := range origins {
		followsCutoff = followsCutoff || o.removal != 0 && o.position == first.position-1
	}
	atCutoff := followsCutoff && last.position-first.position == len(lost)-1
	switch {
	case keepsLater && atCutoff && len(lost) == 1:
		return known.OneAtCutoff
	case keepsLater && atCutoff:
		return known.SeveralAtCutoff
	case keepsLater:
		return known.BeforeOthers
	case first.batch == last.batch:
		return known.LatestAppend
	}
	return known.EarlierAppends
}

// disorderDetail describes a view that lacks no message. It returns "" if only its offsets are wrong.
func disorderDetail(origins map[string]origin, v judge.View) string {
	positions := make([]int, len(v.Messages))
	for i, m := range v.Messages {
		positions[i] = origins[m].position
	}
	switch {
	case len(slices.Compact(slices.Sorted(slices.Values(positions)))) < len(positions):
		return "a message is repeated"
	case !slices.IsSorted(positions):
		return "the messages are out of order"
	}
	return ""
}

func (r *run) returnDetail(t judge.Table, v judge.View) (detail string, later laterHarm) {
	origins, permitted, latest := r.origins(), t.Permitted(), 0
	for m, o := range origins {
		if !permitted[m] {
			latest = max(latest, o.removal)
		}
	}
	earliest := latest // the step of the first removal that is undone
	for _, m := range v.Messages {
		switch o, appended := origins[m]; {
		case permitted[m]:
		case m == "":
			detail = known.EmptyMessage
		case !appended:
			return known.NeverAppended, later
		default:
			earliest, detail = min(earliest, o.removal), cmp.Or(detail, known.LatestRemoval)
		}
	}
	if detail != known.LatestRemoval {
		return detail, later
	}
	if earliest < latest {
		detail = known.EarlierRemovals
	}
	since, own := r.sinceFault(earliest)
	if since {
		later = laterHarm{r.nameOfStep(latest), detail}
	}
	switch {
	case own && earliest == latest:
		return known.OwnRemoval, later
	case since:
		return known.LaterRemovals, later
	}
	return detail, later
}

// bookmarkDetail says whether a consumer would skip messages, or read them again.
func bookmarkDetail(t judge.Table, v judge.View) string {
	if slices.ContainsFunc(t.Outcomes, func(o vectors.Outcome) bool { return int(o.Bookmark) > v.Bookmark }) {
		return tooLow
	}
	return tooHigh
}

// The details of a wrong offset.
const (
	tooLow  = "too low"
	tooHigh = "too high"
)

func watermarkDetail(want, got int) string {
	if got < want {
		return tooLow
	}
	return tooHigh
}

// readDetail describes a read that should have returned the given messages.
func readDetail(reply adapter.Reply, want []string) string {
	switch {
	case reply.Result != adapter.OK:
		return "the read fails"
	case len(judge.Without(reply.Messages, want)) > 0:
		return "it has other messages"
	case len(reply.Messages) < len(want):
		return "it lacks messages"
	}
	return "it has another order"
}

// exitDetail names no other request, because a thread may end the process during any of them.
func exitDetail(request adapter.Request) string {
	if request.Do == adapter.Recover {
		return "in the recovery"
	}
	return "while the log is open"
}

// noteDetail gives a detail to the finding of the latest request, unless that has repeated an earlier one.
func (r *run) noteDetail(detail string) {
	if last := len(r.findings) - 1; last >= 0 && r.findings[last].exchanges == len(r.story) {
		r.findings[last].detail = detail
	}
}
