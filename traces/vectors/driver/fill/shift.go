package fill

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/inject"
	"purgelab/traces/vectors/driver/judge"
)

// ErrUnpurged ends a run whose log has the offsets of the filling after a purge was sent, and no message of the case.
// The case cannot tell that from a purged log.
var ErrUnpurged = errors.New("the log still has its prefill")

// A shift wraps the driver's disk for one run. It creates the log with a filling, and hides that from the case, which
// counts its offsets and its ops from the end of the filling.
type shift struct {
	*inject.Directory
	filling *Filling
	log     []string // the messages of the filling

	// deleting is set once the log has been sent a deletion that covers the filling, and purging once it has been sent a purge.
	deleting, purging bool
	// acknowledged is set if the log has acknowledged a purge, purged if that had no fault, and purgeCheckpointed if a
	// checkpoint has followed.
	acknowledged, purged, purgeCheckpointed bool
	crashed                                 bool
	// restarted is set while the latest view has shown that a purge has restarted the offsets.
	restarted bool
}

// Wrap returns an injector for one run, whose log begins with the filling. If a view has not kept the filling, Ask
// returns a *judge.Violation, ErrUnpurged or both.
func (f *Filling) Wrap(d *inject.Directory) inject.Injector {
	return &shift{Directory: d, filling: f, log: f.messages()}
}

func (s *shift) Begin(setup inject.Setup) {
	setup.FilledBytes = s.filling.jsonBytes()
	s.Directory.Begin(setup)
}

func (s *shift) Ask(ctx context.Context, q adapter.Request, at inject.Aim) (adapter.Reply, inject.Observation, error) {
	if q.Do == adapter.Create {
		w := writer{dir: s.Directory, ctx: ctx, suite: q.Suite, Filling: s.filling}
		w.create()
		return w.reply, inject.Observation{Transcript: s.Transcript()}, w.err
	}
	reply, seen, err := s.Directory.Ask(ctx, s.shifted(q), at)
	if err != nil || reply.Result != adapter.OK {
		return reply, seen, err
	}
	s.noteSuccess(q, seen)
	if reply.Start != nil && *reply.Start > 0 {
		seen.RaisedStart = true
		reply.Start = new(max(*reply.Start-len(s.log), 0))
	}
	if v := reply.View; q.Do == adapter.GetView && v != nil && v.Start != nil && v.End != nil && v.Messages != nil {
		reply.View, err = s.withoutFilling(*v)
	}
	return reply, seen, err
}

// shifted returns a request of the case as the log must get it.
func (s *shift) shifted(q adapter.Request) adapter.Request {
	if q.Op != nil {
		q.Op = new(s.shiftedOp(*q.Op))
	}
	q.Journal = slices.Clone(q.Journal)
	for i, o := range q.Journal {
		q.Journal[i] = s.shiftedOp(o)
	}
	if q.From != nil && !s.restarted {
		q.From = new(*q.From + len(s.log))
	}
	return s.filling.renumbered(q)
}

// renumbered returns a request whose ops follow those of the filling.
func (f *Filling) renumbered(q adapter.Request) adapter.Request {
	if q.Op != nil {
		q.Op = new(*q.Op)
		q.Op.Number += f.ops()
	}
	q.Journal = slices.Clone(q.Journal)
	for i := range q.Journal {
		q.Journal[i].Number += f.ops()
	}
	if q.Do == adapter.Replay { // its journal begins with the first op
		earlier := make([]adapter.Op, f.ops())
		for i := range earlier {
			earlier[i] = adapter.Op{Number: i + 1, Kind: adapter.Noop, Messages: []string{}, Incarnation: 1}
		}
		q.Journal = append(earlier, q.Journal...)
	}
	return q
}

func (s *shift) shiftedOp(o adapter.Op) adapter.Op {
	switch {
	case o.Kind == vectors.Purge:
		s.purging = true
	case o.Kind == vectors.StoreBookmark && o.Generation == 0:
		o.Offset += len(s.log)
	case o.Kind != vectors.DeleteRecords:
	case o.Offset == -1:
		s.deleting = true
	case o.Offset > 0: // a deletion below 0 has no effect on either log
		o.Offset += len(s.log)
		s.deleting = true
	}
	return o
}

// noteSuccess takes note of a request with the result ok.
func (s *shift) noteSuccess(q adapter.Request, seen inject.Observation) {
	purges := q.Op != nil && q.Op.Kind == vectors.Purge
	s.crashed = s.crashed || q.Do == adapter.Crash
	s.acknowledged = s.acknowledged || purges && (q.Fault == nil || seen.Acknowledged)
	if q.Fault == nil {
		s.purged = s.purged || purges
		s.purgeCheckpointed = s.purgeCheckpointed || s.purged && q.Do == adapter.Checkpoint
	}
}

// withoutFilling checks what a view has of the filling, and returns the rest as the case expects it.
func (s *shift) withoutFilling(v adapter.View) (*adapter.View, error) {
	start, end, filled := *v.Start, *v.End, len(s.log)
	hasFilling := len(v.Messages) > 0 && 0 <= start && start < filled && v.Messages[0] == s.log[start]
	s.restarted = s.purging && !hasFilling && start < filled
	if s.restarted {
		return &v, nil
	}

	ofFilling := v.Messages[:min(max(filled-start, 0), len(v.Messages))]
	if i := slices.IndexFunc(ofFilling, inject.IsOfCase); i >= 0 {
		ofFilling = ofFilling[:i]
	}
	bounds := judge.Bounds{Log: s.log, MinStart: s.filling.minStart, MaxStart: s.filling.maxStart(), MinEnd: filled}
	if s.deleting || s.purging {
		bounds.MaxStart = filled
	}
	found := fmt.Sprintf("start %d, end %d and %d messages, counted with the prefill", start, end, len(v.Messages))
	if symptom := bounds.Check(judge.View{Start: min(start, filled), End: min(end, filled), Messages: ofFilling}); symptom != "" {
		expected := fmt.Sprintf("the offsets %d to %d of the prefill", s.filling.maxStart(), filled-1)
		return nil, &judge.Violation{Guarantee: vectors.Messages, Symptom: symptom, Expected: expected, Found: found}
	}
	if s.purging && end == filled {
		return nil, s.unpurged(found)
	}
	v.Start, v.End, v.Messages = new(max(start-filled, 0)), new(end-filled), append([]string{}, v.Messages[len(ofFilling):]...)
	if v.Bookmark != nil && *v.Bookmark != judge.NoBookmark {
		v.Bookmark = new(*v.Bookmark - filled)
	}
	return &v, nil
}

// unpurged returns the error for a view that has the filling after a purge was sent.
func (s *shift) unpurged(found string) error {
	const expected = "nothing of the prefill"
	switch {
	case s.purgeCheckpointed, s.purged && !s.crashed:
		return &judge.Violation{Guarantee: vectors.Messages, Symptom: judge.MessageForbidden, Expected: expected, Found: found}
	case s.acknowledged:
		return errors.Join(&judge.Violation{Guarantee: vectors.DurableRemoval, Symptom: judge.Symptoms[vectors.DurableRemoval], Expected: expected, Found: found}, ErrUnpurged)
	}
	return ErrUnpurged
}
