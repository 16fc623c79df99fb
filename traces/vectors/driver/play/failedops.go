package play

import (
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/judge"
)

// This file follows a replica that lives on after an op has failed.

// offer records another way to go on after the run's fault, which a later run takes.
func (r *run) offer(way Detour) {
	if r.plan.Detour == NoDetour && !slices.Contains(r.detours, way) {
		r.detours = append(r.detours, way)
	}
}

// applyFailed goes on after the result Error.
func (r *run) applyFailed(s vectors.Step, op adapter.Op, reply adapter.Reply) error {
	r.offer(restartAtOnce)
	switch {
	case op.Kind.Removes():
		r.checkNoWatermark(reply)
		r.owed = []adapter.Op{numbered(s.Resend[s.Retry[0]], op.Number)}
		if next := r.next(); r.nextIsWrite() && next.Ops[0].Kind == vectors.Append && len(next.Interrupted) > 0 {
			r.offer(skipRetry)
		}
		return nil
	case op.Kind != vectors.Append:
		return r.applyAll(client.Subject, []adapter.Op{op})
	}

	// The replica may serve any part of the batch, and must have lost nothing else.
	t, before := r.interrupted[r.step], r.after[r.step-1].Outcomes[0]
	t.Outcomes = slices.DeleteFunc(slices.Clone(t.Outcomes), func(o vectors.Outcome) bool {
		return o.MaxStart != before.Start || !r.after[r.step-1].HasBookmark(o.Bookmark) || !hasPrefix(o.Messages, before.Messages) ||
			!hasPrefix(r.after[r.step].Outcomes[0].Messages, o.Messages)
	})
	if err := r.resume(t, r.declared.Has(adapter.Replays)); err != nil {
		return err
	}
	r.noteUnacknowledged(op)
	if r.replays && r.unacknowledged == nil {
		r.pending = []adapter.Op{op}
	}
	r.replays = false
	return r.catchUp()
}

func hasPrefix(messages, prefix []string) bool {
	return len(prefix) <= len(messages) && slices.Equal(messages[:len(prefix)], prefix)
}

// offerWhileOwed sends an op that follows a failed removal, unless the replica has refused an earlier one.
func (r *run) offerWhileOwed(op adapter.Op) error {
	accepted := false
	if len(r.owed) == 1 {
		reply, err := r.ask(adapter.Request{Do: adapter.Apply, Op: &op})
		if err != nil {
			return err
		}
		accepted = reply.Result == adapter.OK
	}
	if r.plan.Detour == skipRetry {
		return r.restartWithoutRetry(op, accepted)
	}
	if !accepted {
		r.owed = append(r.owed, op)
	}
	return nil
}

// retry sends the failed removal again, and then the ops that were refused.
func (r *run) retry() error {
	removal, refused := r.owed[0], r.owed[1:]
	r.owed = nil
	reply, err := r.ask(adapter.Request{Do: adapter.Apply, Op: &removal})
	if err == nil {
		err = r.checkReply(removal, r.Steps[r.plan.Step].Reply, reply)
	}
	if err != nil {
		return err
	}
	return r.applyAll(client.Subject, refused)
}

// restartWithoutRetry crashes the replica after the append that follows a failed removal. The append's outcomes assume
// that the removal is complete, so those that the removal's own interruption allows take their needs from there.
func (r *run) restartWithoutRetry(op adapter.Op, accepted bool) error {
	t, before := r.interrupted[r.step], r.after[r.plan.Step-1].Outcomes[0]
	t.Outcomes = slices.Clone(t.Outcomes)
	for i := range t.Outcomes {
		o := &t.Outcomes[i]
		for _, earlier := range r.interrupted[r.plan.Step].Outcomes {
			extended := earlier.End == before.End && o.End > before.End && hasPrefix(o.Messages, earlier.Messages)
			if o.Start != earlier.Start || o.MaxStart != earlier.MaxStart || o.Bookmark != earlier.Bookmark ||
				!extended && !slices.Equal(o.Messages, earlier.Messages) {
				continue
			}
			partial := extended && slices.Contains(o.Needs, vectors.AtomicAppend)
			if o.Needs = earlier.Needs; partial {
				o.Needs = judge.WithNeed(o.Needs, vectors.AtomicAppend)
			}
			break
		}
		if accepted && r.declared.Has(adapter.DurableAppends) && !slices.Contains(o.Messages, op.Messages[len(op.Messages)-1]) {
			o.Needs = judge.WithNeed(o.Needs, vectors.DurableAppends)
		}
	}
	t.Sort()
	r.owed = nil
	if err := r.crash(client.Subject, false); err != nil {
		return err
	}
	if err := r.recover(t, nil); err != nil {
		return err
	}
	r.offTable = true // later outcomes assume that the removal had completed before the append
	return r.catchUp()
}
