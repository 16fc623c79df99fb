package driver

import (
	"fmt"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// A case on a filling counts its offsets and its ops from the end of that filling. This file translates the requests and
// the replies, and checks the messages that remain of the filling.

// A shift is the state of that translation in one run.
type shift struct {
	// deleting is set once the log has been sent a deletion that covers the filling, and purging once it has been sent a purge.
	deleting, purging bool
	// purged is set if the log has acknowledged a purge, and purgeCheckpointed if also a checkpoint after it.
	purged, purgeCheckpointed bool
	// restarted is set while the latest view has shown that a purge has restarted the offsets.
	restarted bool
}

// shifted returns a request of the case as the log must get it.
func (r *run) shifted(q adapter.Request) adapter.Request {
	f := r.variant.filling
	if f == nil {
		return q
	}
	if q.Op != nil {
		q.Op = new(r.shiftedOp(*q.Op))
	}
	q.Journal = slices.Clone(q.Journal)
	for i, o := range q.Journal {
		q.Journal[i] = r.shiftedOp(o)
	}
	if q.Do == adapter.Replay { // its journal begins with the first op
		earlier := make([]adapter.Op, f.ops())
		for i := range earlier {
			earlier[i] = numbered(noop(1), i+1)
		}
		q.Journal = append(earlier, q.Journal...)
	}
	if q.From != nil && !r.shift.restarted {
		q.From = new(*q.From + f.end())
	}
	return q
}

func (r *run) shiftedOp(o adapter.Op) adapter.Op {
	f := r.variant.filling
	o.Number += f.ops()
	switch {
	case o.Kind == vectors.Purge:
		r.shift.purging = true
	case o.Kind == vectors.StoreBookmark && o.Generation == 0:
		o.Offset += f.end()
	case o.Kind != vectors.DeleteRecords:
	case o.Offset == -1:
		r.shift.deleting = true
	case o.Offset > 0: // a deletion below 0 has no effect on either log
		o.Offset += f.end()
		r.shift.deleting = true
	}
	return o
}

// unshifted returns a reply as the case expects it, except for its view.
func (r *run) unshifted(q adapter.Request, reply adapter.Reply) adapter.Reply {
	f := r.variant.filling
	if f == nil || reply.Result != adapter.OK {
		return reply
	}
	if reply.Start != nil && *reply.Start > 0 {
		r.startRose = true
		reply.Start = new(max(*reply.Start-f.end(), 0))
	}
	if q.Fault == nil {
		r.shift.purged = r.shift.purged || q.Op != nil && q.Op.Kind == vectors.Purge
		r.shift.purgeCheckpointed = r.shift.purgeCheckpointed || r.shift.purged && q.Do == adapter.Checkpoint
	}
	return reply
}

// withoutFilling checks what a view has of the filling, and returns the rest as the case expects it.
func (r *run) withoutFilling(v view) (view, error) {
	f := r.variant.filling
	if f == nil {
		return v, nil
	}
	end := f.end()
	hasFilling := len(v.messages) > 0 && f.holds(v.start, v.messages[:1])
	r.shift.restarted = r.shift.purging && !hasFilling && v.start < end
	if r.shift.restarted {
		return v, nil
	}

	expected := fmt.Sprintf("the offsets %d to %d of the filling", f.maxStart(), end-1)
	found := fmt.Sprintf("start %d, end %d and %d messages, counted with the filling", v.start, v.end, len(v.messages))
	remaining := max(end-v.start, 0)
	switch {
	case v.start < f.minStart:
		return v, r.stop(vectors.Messages, messageForbidden, expected, found)
	case v.end < end, len(v.messages) < remaining, v.start > f.maxStart() && !r.shift.deleting && !r.shift.purging:
		return v, r.stop(vectors.Messages, messageLost, expected, found)
	case !f.holds(v.start, v.messages[:remaining]):
		return v, r.stop(vectors.Messages, messageForbidden, expected, found+", and some differ from it")
	case r.shift.purging && v.end == end:
		return v, r.endWithUnpurgedFilling(found)
	}
	rest := view{max(v.start-end, 0), v.end - end, slices.Clone(v.messages[remaining:]), v.bookmark}
	if v.bookmark != noBookmark {
		rest.bookmark -= end
	}
	return rest, nil
}

// endWithUnpurgedFilling ends a run whose log has the offsets of the filling after a purge was sent, and no message of
// the case. The case cannot tell that from a purged log.
func (r *run) endWithUnpurgedFilling(found string) error {
	const expected = "nothing of the filling"
	switch {
	case r.shift.purgeCheckpointed, r.shift.purged && r.crashes == 0:
		return r.stop(vectors.Messages, messageForbidden, expected, found)
	case r.shift.purged, r.acknowledged && stepName(r.Steps[r.plan.step]) == string(vectors.Purge):
		r.note(vectors.DurableRemoval, symptoms[vectors.DurableRemoval], expected, found)
	}
	return errEnded
}
