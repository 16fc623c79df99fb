package play

import (
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/judge"
)

// This file checks the restarts for which a case lists no outcomes: right after a reply, and after an I/O error that the
// log reports in a later request.

// afterAcknowledgement returns the outcomes of a crash that follows the reply ok in a step. They are those of a crash
// within the step, but one that lacks the step's effect gives up a guarantee.
func (c *caseRunner) afterAcknowledgement(step int) judge.Table {
	s := c.Steps[step]
	if s.Action != vectors.Apply {
		return c.after[step]
	}
	op, before, after := s.Ops[0], c.after[step-1].Outcomes[0], c.after[step].Outcomes[0]
	if judge.ViewOf(before).SameLog(&after) {
		return c.interrupted[step]
	}
	outcomes := slices.Clone(s.Interrupted)
	for i, o := range outcomes {
		switch op.Kind {
		case vectors.Append:
			if !slices.Contains(o.Messages, op.Messages[len(op.Messages)-1]) {
				outcomes[i].Needs = judge.WithNeed(o.Needs, vectors.DurableAppends)
			}
		case vectors.DeleteRecords:
			if o.Start < after.Start {
				outcomes[i].Needs = judge.WithNeed(o.Needs, vectors.DurableRemoval)
			}
		case vectors.Purge, vectors.Recreate:
			if o.End > 0 {
				outcomes[i].Needs = judge.WithNeed(o.Needs, vectors.DurableRemoval)
			}
		}
	}
	return judge.NewTable(outcomes, s.Resend, c.declared.Features)
}

// stopsLate reports whether a request has failed because of an I/O error in an earlier one. A log with a background
// thread can report such an error only later.
func (r *run) stopsLate(request adapter.Request, reply adapter.Reply, exited bool) bool {
	return r.erred && !reply.Reached && (exited || request.Replica == client.Subject && reply.Result == adapter.Stopped)
}

// endAfterLateStop restarts the replica and checks its view. The case's later outcomes assume no crash at this point, so
// the run ends, and another restarts the replica directly after the error.
func (r *run) endAfterLateStop() error {
	r.offer(restartAtOnce)
	if err := r.crash(client.Subject, false); err != nil {
		return err
	}
	request := adapter.Request{Do: adapter.Recover, Journal: r.recoveryJournal(), Lost: new(false)}
	t, listed := r.outcomesOfCrashNow()
	_, err := r.must(request)
	if err == errViolated {
		return r.afterFailedRecovery(request, t)
	} else if err != nil {
		return err
	}
	if listed {
		_, err = r.check(client.Subject, t)
	} else {
		err = r.checkAgainstLatestView()
	}
	if err != nil {
		return err
	}
	return errEnded
}

// outcomesOfCrashNow returns what a crash at the run's current request may leave, if the case lists that.
func (r *run) outcomesOfCrashNow() (t judge.Table, listed bool) {
	switch action := r.Steps[r.step].Action; {
	case r.offTable:
		return judge.Table{}, false
	case action == vectors.Recover, r.stepDone && (action == vectors.Checkpoint || action == vectors.Install):
		return r.after[r.step], true
	case action == vectors.Replay:
		return r.after[r.step-1], true
	case len(r.interrupted[r.step].Outcomes) == 0:
		return judge.Table{}, false
	case r.step > r.plan.Step && !r.acknowledged: // the outcomes assume that the step with the fault has succeeded
		return judge.Table{}, false
	case r.stepDone, r.step == r.plan.Step && r.acknowledged:
		return r.afterAcknowledgement(r.step), true
	}
	return r.interrupted[r.step], true
}

// checkAgainstLatestView requires of a restarted replica what both its latest view and the result of the current step
// have in common.
func (r *run) checkAgainstLatestView() error {
	v, err := r.view(client.Subject)
	if err != nil {
		return err
	}
	latest, next := r.shown, judge.ViewOf(r.after[r.step].Outcomes[0])
	if r.stepDone {
		latest = next
	}
	checkpointed, since := r.sinceCheckpoint()
	restart := judge.Restart{
		Latest: latest, Next: next, Checkpointed: checkpointed.Messages, Since: since,
		MayLag: r.Steps[r.step].Action == vectors.Install || len(r.pending) > 0 || r.replays, Inexact: r.inexact && r.wasAppended(v),
	}
	if r.declared.Has(adapter.DurableAppends) {
		restart.Acknowledged = slices.DeleteFunc(slices.Clone(latest.Messages), func(m string) bool { return r.unacknowledged != nil && r.unacknowledged.Has(m) })
	}
	violations, lost := restart.Check(v)
	for _, found := range violations {
		r.note(found.Guarantee, found.Symptom, found.Expected, found.Found)
	}
	r.noteLostAppend(lost)
	if !v.IsContiguous() {
		return errViolated
	}
	return r.checkReads(client.Subject, v)
}

// sinceCheckpoint returns the view at the case's start, or at its latest checkpoint or install before the current step, and
// every message that the log has had since.
func (r *run) sinceCheckpoint() (checkpointed judge.View, messages []string) {
	for i, s := range r.Steps[:r.step+1] {
		for _, o := range s.Ops {
			messages = append(messages, o.Messages...)
		}
		if i < r.step && (i == 0 || s.Action == vectors.Checkpoint || s.Action == vectors.Install) {
			checkpointed = judge.ViewOf(s.Outcomes[0])
			messages = slices.Clone(checkpointed.Messages)
		}
	}
	return checkpointed, messages
}
