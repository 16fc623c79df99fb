package driver

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// A finding is a guarantee that one run has not kept.
type finding struct {
	step            int
	guarantee       vectors.Guarantee
	symptom         string // the same words for every finding of a kind
	expected, found string
	exchanges       int // the length of the run's story so far
	// title, unless it is empty, replaces the symptom everywhere but in a list of known failures. secondary is set if
	// it begins with the harm to another guarantee.
	title     string
	secondary bool
	// blamed is FailedFsync or TornWrites if the finding needs the disk of that guarantee, and otherwise empty.
	blamed vectors.Guarantee
	// losesAppend is set if the finding also violates DurableAppends, although it counts under another guarantee.
	losesAppend bool
}

func (f finding) reportedAs() vectors.Guarantee { return cmp.Or(f.blamed, f.guarantee) }

func (f finding) sameAs(g finding) bool {
	return f.step == g.step && f.guarantee == g.guarantee && f.symptom == g.symptom
}

// errorPattern returns the log's own error without its numbers, paths and quoted values, or "" for a wrong view.
func (f finding) errorPattern() string {
	if f.guarantee != vectors.Opens && !needsFullDisk(f.guarantee) {
		return ""
	}
	return variableWord.ReplaceAllLiteralString(f.found, "*")
}

var variableWord = regexp.MustCompile(`"[^"]*"|'[^']*'|\S*[0-9/]\S*`)

// note records a finding. Those before the step of the fault belong to the runs without a fault.
func (r *run) note(g vectors.Guarantee, symptom, expected, found string) {
	f := finding{step: r.step, guarantee: g, symptom: symptom, expected: expected, found: found, exchanges: len(r.story)}
	if r.step >= r.plan.step && !slices.ContainsFunc(r.findings, f.sameAs) {
		r.findings = append(r.findings, f)
	}
}

// stop records a finding after which the replica's state is unknown.
func (r *run) stop(g vectors.Guarantee, symptom, expected, found string) error {
	r.note(g, symptom, expected, found)
	return errViolated
}

// failed records a request that should have succeeded.
func (r *run) failed(request adapter.Request, reply adapter.Reply) error {
	return r.stop(vectors.Opens, fmt.Sprintf("the request %s fails", request.Do), "ok", resultText(reply))
}

// checkReply compares the reply to an op with the expected one.
func (r *run) checkReply(op adapter.Op, want vectors.Reply, got adapter.Reply) error {
	deletes := op.Kind == vectors.DeleteRecords
	if want.Result == string(adapter.OK) && got.Result != adapter.OK && (!deletes || got.Result != adapter.Invalid) {
		return r.failed(adapter.Request{Do: adapter.Apply}, got)
	}
	if !deletes {
		return nil
	}
	r.tested[vectors.Replies] = true
	switch {
	case got.Result != adapter.Result(want.Result):
		r.note(vectors.Replies, "a deletion gets the wrong result", want.Result, resultText(got))
	case got.Result != adapter.OK:
		r.checkNoWatermark(got)
	case got.Start == nil:
		return &ProtocolError{adapter.Apply, `a successful deleteRecords needs the field "start"`}
	case *got.Start != int(want.Start):
		if short, err := r.stopsShort(want, *got.Start); err != nil {
			return err
		} else if !short {
			r.note(vectors.Replies, "a deletion gets the wrong watermark", fmt.Sprint("start ", want.Start), fmt.Sprint("start ", *got.Start))
			return nil
		}
	}
	if want.Start > 0 {
		r.tested[vectors.ExactDeletion] = true
	}
	r.raiseFloor(op, got)
	return nil
}

func (r *run) checkNoWatermark(got adapter.Reply) {
	if got.Start != nil && *got.Start != -1 {
		r.note(vectors.Replies, "an error comes with a watermark", "no start, or -1", fmt.Sprintf("%s with start %d", got.Result, *got.Start))
	}
}

// check looks up a replica's view in a table, and returns its outcome.
func (r *run) check(replica int, t table) (*vectors.Outcome, error) {
	v, err := r.view(replica)
	if err != nil {
		return nil, err
	}
	r.tested[vectors.Opens], r.tested[vectors.Messages] = true, true
	if t.outcomes[0].Bookmark != noBookmark {
		r.tested[vectors.Bookmarks] = true
	}
	for _, g := range t.tests {
		r.tested[g] = true
	}
	outcome := r.lookUp(replica, t, v)
	if replica == subject {
		r.shown = v
	}
	if r.unacknowledged != nil && r.Steps[r.step].Action == vectors.Recover && r.declared.has(adapter.DurableAppends) {
		r.tested[vectors.DurableReads] = true
		if completed := r.withUnacknowledged(t, v); completed != nil && !hasAppends(outcome) {
			r.noteNeeds(completed, t, v)
			return nil, r.stop(vectors.DurableReads, symptoms[vectors.DurableReads], r.expected(t, v), v.String())
		}
	}
	if outcome == nil {
		g, symptom := t.diagnose(v)
		err := r.stop(g, symptom, r.expected(t, v), v.String())
		if replica == subject {
			r.noteLostAppend(t.lacking(v))
		}
		return nil, err
	}
	r.noteNeeds(outcome, t, v)
	return outcome, r.checkReads(replica, v)
}

// noteLostAppend marks the findings of the latest request if the replica has acknowledged one of the lost messages.
func (r *run) noteLostAppend(lost []string) {
	acknowledged := func(x exchange) bool {
		if x.request.Replica != subject || x.request.Op == nil || x.reply.Result != adapter.OK || x.reply.Reached && !x.acknowledged {
			return false
		}
		return slices.ContainsFunc(x.request.Op.Messages, func(m string) bool { return slices.Contains(lost, m) })
	}
	if !r.declared.has(adapter.DurableAppends) || r.crashes == 0 || !slices.ContainsFunc(r.story, acknowledged) {
		return
	}
	for i, f := range r.findings {
		r.findings[i].losesAppend = f.losesAppend || f.exchanges == len(r.story)
	}
}

// lacking returns the messages that a view lacks, although each outcome without needs has them.
func (t table) lacking(v view) []string {
	lost := slices.DeleteFunc(slices.Clone(t.outcomes[0].Messages), v.has)
	for _, o := range t.outcomes {
		if len(o.Needs) == 0 {
			lost = slices.DeleteFunc(lost, func(m string) bool { return !slices.Contains(o.Messages[o.MaxStart-o.Start:], m) })
		}
	}
	return lost
}

// noteNeeds records the guarantees that an outcome gives up.
func (r *run) noteNeeds(o *vectors.Outcome, t table, v view) {
	if len(o.Needs) == 1 {
		r.note(o.Needs[0], symptoms[o.Needs[0]], r.expected(t, v), v.String())
		return
	}
	noted := len(r.findings)
	for _, g := range o.Needs {
		r.note(g, fmt.Sprintf("the state is allowed only without each of %v", o.Needs), r.expected(t, v), v.String())
	}
	for i := noted; i < len(r.findings); i++ {
		f := &r.findings[i]
		f.title = harm(v, o.Needs)
		f.secondary = slices.Contains(o.Needs, vectors.DurableAppends) && f.guarantee != vectors.DurableAppends
	}
}

// harm says what a view with several needs has lost. Such a view is far from every correct state, and may have another
// cause than the one that its outcome assumes, so the text names only what it shows.
func harm(v view, needs []vectors.Guarantee) string {
	var harms []string
	if slices.Contains(needs, vectors.DurableAppends) {
		harms = append(harms, symptoms[vectors.DurableAppends])
	}
	for _, g := range needs {
		switch {
		case g == vectors.DurableAppends:
		case g == vectors.DurableRemoval && len(v.messages) == 0:
			harms = append(harms, "the offsets are those before a completed removal")
		default:
			harms = append(harms, symptoms[g])
		}
	}
	return strings.Join(harms, ", and ")
}

// The symptoms of some views that no waiver allows.
const (
	messageLost       = "a message is lost"
	messageForbidden  = "a message is readable that must not be"
	noAllowedState    = "the offsets and messages form no allowed state"
	bookmarkBeyondEnd = "the bookmark is at or beyond the end"
)

var symptoms = map[vectors.Guarantee]string{
	vectors.DurableRemoval: "a completed removal is undone",
	vectors.AtomicRemoval:  "a removal or an install is half done",
	vectors.AtomicAppend:   "only a part of a batch survives",
	vectors.SameInstant:    "the start, the end and the bookmark recover to different ops",
	vectors.BookmarkStays:  "a deletion moves the bookmark",
	vectors.DurableAppends: "an acknowledged append is lost",
	vectors.ExactDeletion:  "a deletion stops below its offset",
	vectors.DurableReads:   "an append that was served, but never acknowledged, is lost",
}

func (r *run) view(replica int) (view, error) {
	reply, err := r.must(adapter.Request{Do: adapter.GetView, Replica: replica})
	if err != nil {
		return view{}, err
	}
	return r.viewIn(reply)
}

// viewIn returns the view of a successful reply.
func (r *run) viewIn(reply adapter.Reply) (view, error) {
	v, bookmarks := reply.View, r.declared.has(adapter.Bookmarks)
	missing := ""
	switch {
	case v == nil:
		missing = "view"
	case v.Start == nil:
		missing = "view.start"
	case v.End == nil:
		missing = "view.end"
	case v.Messages == nil:
		missing = "view.messages"
	case v.Bookmark == nil && bookmarks:
		missing = "view.bookmark"
	case bookmarks:
		return r.withoutFilling(view{*v.Start, *v.End, v.Messages, *v.Bookmark})
	default:
		return r.withoutFilling(view{*v.Start, *v.End, v.Messages, noBookmark})
	}
	return view{}, &ProtocolError{adapter.GetView, fmt.Sprintf("the field %q is missing or null", missing)}
}

// readsFrom reports whether the run reads from an offset after the current step. A run without a fault reads from every
// offset after each step. The other runs do that at their end, and otherwise read only at both ends of the log.
func (r *run) readsFrom(offset int, v view) bool {
	faultless, atEnd := r.plan.step == 0, r.step == len(r.Steps)-1
	return faultless || atEnd || offset == v.start-1 || offset == v.end-1
}

// checkReads compares reads with a view, from the step of the fault on.
func (r *run) checkReads(replica int, v view) error {
	if r.step < r.plan.step {
		return nil
	}
	for from := max(v.start-1, 0); from <= v.end; from++ {
		if !r.readsFrom(from, v) {
			continue
		}
		reply, err := r.ask(adapter.Request{Do: adapter.Read, Replica: replica, From: &from})
		want := v.messages[max(from-v.start, 0):]
		found := resultText(reply)
		switch {
		case err != nil:
			return err
		case reply.Result == adapter.Refused && from < v.start:
			continue
		case reply.Result != adapter.OK:
		case reply.Messages == nil:
			return &ProtocolError{adapter.Read, `the field "messages" is missing or null`}
		case slices.Equal(reply.Messages, want):
			continue
		default:
			found = messagesText(reply.Messages)
		}
		return r.stop(vectors.Messages, "a read disagrees with the view", fmt.Sprintf("from offset %d: %s", from, messagesText(want)), found)
	}
	return nil
}

// diagnose returns the guarantee that a view without an outcome violates, and its symptom.
func (t table) diagnose(v view) (vectors.Guarantee, string) {
	if slices.ContainsFunc(t.outcomes, func(o vectors.Outcome) bool { return v.sameLog(&o) }) {
		switch {
		case v.bookmark >= v.end:
			return vectors.Bookmarks, bookmarkBeyondEnd
		case v.bookmark == noBookmark:
			return vectors.Bookmarks, "the bookmark is lost"
		}
		return vectors.Bookmarks, "the bookmark is wrong"
	}
	required := map[string]int{} // the number of outcomes that have a message at every start
	allowed := map[string]bool{}
	for _, o := range t.outcomes {
		for i, m := range o.Messages {
			allowed[m] = true
			if i >= int(o.MaxStart-o.Start) {
				required[m]++
			}
		}
	}
	if slices.ContainsFunc(v.messages, func(m string) bool { return !allowed[m] }) {
		return vectors.Messages, messageForbidden
	}
	for m, outcomes := range required {
		if outcomes == len(t.outcomes) && !slices.Contains(v.messages, m) {
			return vectors.Messages, messageLost
		}
	}
	return vectors.Messages, noAllowedState
}

// expected describes the outcomes that need no waiver. It shows the one that is most like a view.
func (t table) expected(v view) string {
	nearest, others := t.outcomes[0], 0
	for _, o := range t.outcomes[1:] {
		if len(o.Needs) > 0 {
			break
		}
		others++
		if v.sameLog(&o) || !v.sameLog(&nearest) && o.End >= nearest.End {
			nearest = o
		}
	}
	if others == 0 {
		return viewOf(nearest).String()
	}
	return fmt.Sprintf("one of %d states, such as %s", others+1, viewOf(nearest))
}
