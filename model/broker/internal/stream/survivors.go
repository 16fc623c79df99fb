package stream

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// This file finds violations that do not depend on the linearization. The search finds them too, but
// with many operations of unknown outcome it may reach its limits first.

// checkPurges reports a message that was read after a purge that had to remove it.
func (m *Model) checkPurges() {
	purges := m.GrantedPurges()
	for _, got := range m.Messages {
		if purge := m.purgeBeforeRead(got, purges); purge != machine.NoOp {
			m.Report(broker.PurgedReturned, m.ReaderAfter(got, m.Ops[purge].Return), machine.By(got.AppendedBy, purge), "%s was read after it had been removed", got)
			return
		}
	}
}

// purgeBeforeRead looks for proof that a purged message was returned. It returns the index of a
// purge that covered the given message and finished before some poll that read it began, or NoOp if
// there is none.
func (m *Model) purgeBeforeRead(got *machine.Message, purges []int32) int32 {
	for _, i := range m.CalledAfter(purges, got.Stored) {
		o := &m.Ops[i]
		if o.Call >= got.Needed {
			break
		}
		if request.Keep(o) == 0 && machine.PurgeSelects(o, got) && o.Return < got.Needed {
			return i
		}
	}
	return machine.NoOp
}

// checkSurvivors reports a message that a read found missing while an older message of the same
// subject remained. No purge can explain that, because a purge removes a subject's oldest messages
// first. If the missing message may have been removed rightly, the fault may be that the older one
// returned, and only the search can tell.
func (m *Model) checkSurvivors() {
	missed := map[int64]int32{} // position → the first get that found nothing there
	for i := range int32(len(m.Ops)) {
		o := &m.Ops[i]
		get := o.F == operation.Poll && o.Ask.Key != operation.NewConsumer && o.Ask.Strategy == op.AtOffset && o.Ask.Subject == "" && !m.Stale(o)
		empty := request.Granted(o) && !request.IsBlind(o) && len(o.Answer.Records) == 0 && m.Exhausts(o) || request.Answered(o) && o.Answer.Code == op.NotFound
		if !get || !empty {
			continue
		}
		at := offsets.Of(o.Ask.At)
		n, found := m.PlacedAt(at)
		if first, seen := missed[at]; found && m.ByPosition[n].Stored < o.Call && (!seen || o.Return < m.Ops[first].Return) {
			missed[at] = i
		}
	}
	survivors := map[string]*machine.Message{} // subject → the older message known to exist the longest
	purges := m.GrantedPurges()
	for _, lost := range m.ByPosition {
		// A read of a purged message is itself a violation, and does not show that it survived.
		if lost.AppendedBy == machine.NoOp || m.purgeBeforeRead(lost, purges) != machine.NoOp {
			continue
		}
		older := survivors[lost.Subject]
		if get, ok := missed[lost.At]; ok && older != nil && m.Ops[get].Return < older.Needed && !m.mayHaveRemoved(lost, get, purges) {
			class, purge := broker.PartialPurge, m.InterruptedPurge(lost, get)
			if purge == machine.NoOp {
				class, purge = broker.LostAppend, m.PurgeBetween(lost.AppendedBy, get)
			}
			m.Report(class, m.ReaderAfter(older, m.Ops[get].Return), machine.By(older.AppendedBy, lost.AppendedBy, get, purge),
				"%s at %s is missing, although %s, an older message of its subject, is read afterwards", lost, m.Position(lost.At), older)
			return
		}
		if older == nil || lost.Needed > older.Needed {
			survivors[lost.Subject] = lost
		}
	}
}

// mayHaveRemoved reports whether a limit or one of the given purges may have removed a message before
// the operation get returned.
func (m *Model) mayHaveRemoved(lost *machine.Message, get int32, purges []int32) bool {
	return m.Limits.IsSet() || slices.ContainsFunc(purges, func(i int32) bool {
		o := &m.Ops[i]
		below := offsets.Of(o.Ask.At)
		between := o.Return > m.Ops[lost.AppendedBy].Call && o.Call < m.Ops[get].Return
		removed := o.Answer.Count == nil || *o.Answer.Count > 0
		return between && removed && broker.Matches(o.Ask.Subject, lost.Subject) && (below <= 0 || lost.At < below)
	})
}
