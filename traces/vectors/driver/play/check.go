package play

import (
	"fmt"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/judge"
)

// note records a finding. Those before the step of the fault belong to the runs without a fault.
func (r *run) note(g vectors.Guarantee, symptom, expected, found string) {
	f := Finding{Step: r.step, Guarantee: g, Symptom: symptom, expected: expected, Found: found, exchanges: len(r.story)}
	if r.step >= r.plan.Step && !slices.ContainsFunc(r.findings, f.SameAs) {
		r.findings = append(r.findings, f)
	}
}

// stop records a finding after which the replica's state is unknown.
func (r *run) stop(g vectors.Guarantee, symptom, expected, found string) error {
	r.note(g, symptom, expected, found)
	return errViolated
}

// failed records a request that should have succeeded, and ends the run.
func (r *run) failed(request adapter.Request, reply adapter.Reply) error {
	r.noteFailed(request, reply)
	return errViolated
}

func (r *run) noteFailed(request adapter.Request, reply adapter.Reply) {
	noted := len(r.findings)
	r.note(vectors.Opens, fmt.Sprintf("the request %s fails", request.Do), "ok", client.ResultText(reply))
	if noted < len(r.findings) {
		r.findings[noted].detail = errorDetail(r.findings[noted])
		r.findings[noted].unwrapped = unwrappedDetails(r.findings[noted])
	}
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
		r.note(vectors.Replies, "a deletion gets the wrong result", want.Result, client.ResultText(got))
		r.noteDetail(fmt.Sprintf("%s in place of %s", got.Result, want.Result))
	case got.Result != adapter.OK:
		r.checkNoWatermark(got)
	case got.Start == nil:
		return &client.ProtocolError{Request: adapter.Apply, Cause: `a successful deleteRecords needs the field "start"`}
	case *got.Start != int(want.Start):
		if short, err := r.stopsShort(want, *got.Start); err != nil {
			return err
		} else if !short {
			r.note(vectors.Replies, "a deletion gets the wrong watermark", fmt.Sprint("start ", want.Start), fmt.Sprint("start ", *got.Start))
			r.noteDetail(watermarkDetail(int(want.Start), *got.Start))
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
func (r *run) check(replica int, t judge.Table) (*vectors.Outcome, error) {
	v, err := r.view(replica)
	if err != nil {
		return nil, err
	}
	r.tested[vectors.Opens], r.tested[vectors.Messages] = true, true
	if t.Outcomes[0].Bookmark != judge.NoBookmark {
		r.tested[vectors.Bookmarks] = true
	}
	for _, g := range t.Tests {
		r.tested[g] = true
	}
	outcome := r.lookUp(replica, t, v)
	if replica == client.Subject {
		r.shown = v
	}
	if r.unacknowledged != nil && r.Steps[r.step].Action == vectors.Recover && r.declared.Has(adapter.DurableAppends) {
		r.tested[vectors.DurableReads] = r.tested[vectors.DurableReads] || r.losesPower(r.plan, r.step-1)
		if completed := r.withUnacknowledged(t, v); completed != nil && !hasAppends(outcome) {
			r.noteNeeds(completed, t, v)
			r.noteDetails(t, v)
			return nil, r.stop(vectors.DurableReads, judge.Symptoms[vectors.DurableReads], r.expected(t, v), v.String())
		}
	}
	if outcome == nil {
		g, symptom := t.Diagnose(v)
		err := r.stop(g, symptom, r.expected(t, v), v.String())
		if replica == client.Subject {
			r.noteLostAppend(t.Lacking(v))
		}
		r.noteDetails(t, v)
		return nil, err
	}
	if log := r.variant.segments; log != nil && r.step == 0 {
		r.recoveredSegments = len(log.Rolls) + 1
	}
	r.noteFault()
	r.noteNeeds(outcome, t, v)
	r.noteDetails(t, v)
	return outcome, r.checkReads(replica, v)
}

// noteLostAppend marks the findings of the latest request if the replica has acknowledged one of the lost messages.
func (r *run) noteLostAppend(lost []string) {
	acknowledged := func(x Exchange) bool {
		if x.Request.Replica != client.Subject || x.Request.Op == nil || x.Reply.Result != adapter.OK || x.Reply.Reached && !x.Acknowledged {
			return false
		}
		return slices.ContainsFunc(x.Request.Op.Messages, func(m string) bool { return slices.Contains(lost, m) })
	}
	if !r.declared.Has(adapter.DurableAppends) || r.crashes == 0 || !slices.ContainsFunc(r.story, acknowledged) {
		return
	}
	for i, f := range r.findings {
		r.findings[i].losesAppend = f.losesAppend || f.exchanges == len(r.story)
	}
}

// noteNeeds records the guarantees that an outcome gives up.
func (r *run) noteNeeds(o *vectors.Outcome, t judge.Table, v judge.View) {
	if len(o.Needs) == 1 {
		r.note(o.Needs[0], judge.Symptoms[o.Needs[0]], r.expected(t, v), v.String())
		return
	}
	noted := len(r.findings)
	for _, g := range o.Needs {
		r.note(g, fmt.Sprintf("the state is allowed only without each of %v", o.Needs), r.expected(t, v), v.String())
	}
	for i := noted; i < len(r.findings); i++ {
		f := &r.findings[i]
		f.title, f.needs = judge.Harm(v, o.Needs), o.Needs
		f.secondary = slices.Contains(o.Needs, vectors.DurableAppends) && f.Guarantee != vectors.DurableAppends
	}
}

func (r *run) view(replica int) (judge.View, error) {
	reply, err := r.must(adapter.Request{Do: adapter.GetView, Replica: replica})
	if err != nil {
		return judge.View{}, err
	}
	return r.viewIn(reply)
}

// viewIn returns the view of a successful reply.
func (r *run) viewIn(reply adapter.Reply) (judge.View, error) {
	v, bookmarks := reply.View, r.declared.Has(adapter.Bookmarks)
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
		return judge.View{Start: *v.Start, End: *v.End, Messages: v.Messages, Bookmark: *v.Bookmark}, nil
	default:
		return judge.View{Start: *v.Start, End: *v.End, Messages: v.Messages, Bookmark: judge.NoBookmark}, nil
	}
	return judge.View{}, &client.ProtocolError{Request: adapter.GetView, Cause: fmt.Sprintf("the field %q is missing or null", missing)}
}

// readsFrom reports whether the run reads from an offset after the current step. A run without a fault reads from every
// offset after each step. The other runs do that at their end, and otherwise read only at both ends of the log.
func (r *run) readsFrom(offset int, v judge.View) bool {
	if r.variant.segments != nil {
		return r.readsSegmentFrom(offset, v)
	}
	faultless, atEnd := r.plan.Step == 0, r.step == len(r.Steps)-1
	return faultless || atEnd || offset == v.Start-1 || offset == v.End-1
}

// checkReads compares reads with a view, from the step of the fault on.
func (r *run) checkReads(replica int, v judge.View) error {
	if r.step < r.plan.Step {
		return nil
	}
	for from := max(v.Start-1, 0); from <= v.End; from++ {
		if !r.readsFrom(from, v) {
			continue
		}
		reply, err := r.ask(adapter.Request{Do: adapter.Read, Replica: replica, From: &from})
		want := v.Messages[max(from-v.Start, 0):]
		found := client.ResultText(reply)
		switch {
		case err != nil:
			return err
		case reply.Result == adapter.Refused && from < v.Start:
			continue
		case reply.Result != adapter.OK:
		case reply.Messages == nil:
			return &client.ProtocolError{Request: adapter.Read, Cause: `the field "messages" is missing or null`}
		case slices.Equal(reply.Messages, want):
			continue
		default:
			found = judge.MessagesText(reply.Messages)
		}
		r.note(vectors.Messages, "a read disagrees with the view", fmt.Sprintf("from offset %d: %s", from, judge.MessagesText(want)), found)
		r.noteDetail(readDetail(reply, want))
		return errViolated
	}
	return nil
}
