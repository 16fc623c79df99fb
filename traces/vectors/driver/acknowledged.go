package driver

import (
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// This file checks the restarts for which a case lists no outcomes: right after a reply, and after an I/O error that the
// log reports in a later request.

// afterAcknowledgement returns the outcomes of a crash that follows the reply ok in a step. They are those of a crash
// within the step, but one that lacks the step's effect gives up a guarantee.
func (c *caseRunner) afterAcknowledgement(step int) table {
	s := c.Steps[step]
	if s.Action != vectors.Apply {
		return c.after[step]
	}
	op, before, after := s.Ops[0], c.after[step-1].outcomes[0], c.after[step].outcomes[0]
	if viewOf(before).sameLog(&after) {
		return c.interrupted[step]
	}
	outcomes := slices.Clone(s.Interrupted)
	for i, o := range outcomes {
		switch op.Kind {
		case vectors.Append:
			if !slices.Contains(o.Messages, op.Messages[len(op.Messages)-1]) {
				outcomes[i].Needs = withNeed(o.Needs, vectors.DurableAppends)
			}
		case vectors.DeleteRecords:
			if o.Start < after.Start {
				outcomes[i].Needs = withNeed(o.Needs, vectors.DurableRemoval)
			}
		case vectors.Purge, vectors.Recreate:
			if o.End > 0 {
				outcomes[i].Needs = withNeed(o.Needs, vectors.DurableRemoval)
			}
		}
	}
	return newTable(outcomes, s.Resend, c.declared)
}

// stopsLate reports whether a request has failed because of an I/O error in an earlier one. A log with a background
// thread can report such an error only later.
func (r *run) stopsLate(request adapter.Request, reply adapter.Reply, exited bool) bool {
	return r.erred && !reply.Reached && (exited || request.Replica == subject && reply.Result == adapter.Stopped)
}

// endAfterLateStop restarts the replica and checks its view. The case's later outcomes assume no crash at this point, so
// the run ends, and another restarts the replica directly after the error.
func (r *run) endAfterLateStop() error {
	r.offer(restartAtOnce)
	if err := r.crash(subject, false); err != nil {
		return err
	}
	_, err := r.must(adapter.Request{Do: adapter.Recover, Journal: r.recoveryJournal(), Lost: new(false)})
	if err != nil {
		return err
	}
	if t, listed := r.outcomesOfCrashNow(); listed {
		_, err = r.check(subject, t)
	} else {
		err = r.checkAgainstLatestView()
	}
	if err != nil {
		return err
	}
	return errEnded
}

// outcomesOfCrashNow returns what a crash at the run's current request may leave, if the case lists that.
func (r *run) outcomesOfCrashNow() (t table, listed bool) {
	switch action := r.Steps[r.step].Action; {
	case r.offTable:
		return table{}, false
	case action == vectors.Recover, r.stepDone && (action == vectors.Checkpoint || action == vectors.Install):
		return r.after[r.step], true
	case action == vectors.Replay:
		return r.after[r.step-1], true
	case len(r.interrupted[r.step].outcomes) == 0:
		return table{}, false
	case r.step > r.plan.step && !r.acknowledged: // the outcomes assume that the step with the fault has succeeded
		return table{}, false
	case r.stepDone, r.step == r.plan.step && r.acknowledged:
		return r.afterAcknowledgement(r.step), true
	}
	return r.interrupted[r.step], true
}

// checkAgainstLatestView requires of a restarted replica what both its latest view and the result of the current step
// have in common.
func (r *run) checkAgainstLatestView() error {
	v, err := r.view(subject)
	if err != nil {
		return err
	}
	latest, next := r.shown, viewOf(r.after[r.step].outcomes[0])
	if r.stepDone {
		latest = next
	}
	note := func(g vectors.Guarantee, symptom string) { r.note(g, symptom, latest.String(), v.String()) }
	checkpointed, possible := r.sinceCheckpoint()
	for _, m := range latest.messages {
		switch {
		case !next.has(m):
		case v.has(m):
			if v.offsetOf(m) != next.offsetOf(m) {
				note(vectors.Messages, noAllowedState)
			}
		case checkpointed.has(m):
			note(vectors.Messages, messageLost)
			r.noteLostAppend([]string{m})
		case r.declared.has(adapter.DurableAppends) && (r.unacknowledged == nil || !r.unacknowledged.has(m)):
			note(vectors.DurableAppends, symptoms[vectors.DurableAppends])
		}
	}
	for _, m := range v.messages {
		switch {
		case latest.has(m), next.has(m), r.inexact && r.wasAppended(v):
		case !slices.Contains(possible, m):
			note(vectors.Messages, messageForbidden)
		case r.Steps[r.step].Action != vectors.Install && len(r.pending) == 0 && !r.replays:
			note(vectors.DurableRemoval, symptoms[vectors.DurableRemoval])
		}
	}
	if v.end-v.start != len(v.messages) {
		return r.stop(vectors.Messages, noAllowedState, latest.String(), v.String())
	}
	if v.bookmark >= v.end {
		note(vectors.Bookmarks, bookmarkBeyondEnd)
	}
	return r.checkReads(subject, v)
}

// sinceCheckpoint returns the view at the case's latest checkpoint or install before the current step, and every message
// that the log has had since.
func (r *run) sinceCheckpoint() (checkpointed view, messages []string) {
	for i, s := range r.Steps[:r.step+1] {
		for _, o := range s.Ops {
			messages = append(messages, o.Messages...)
		}
		if i < r.step && (s.Action == vectors.Checkpoint || s.Action == vectors.Install) {
			checkpointed = viewOf(s.Outcomes[0])
			messages = slices.Clone(checkpointed.messages)
		}
	}
	return checkpointed, messages
}
