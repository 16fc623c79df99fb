package broker

import (
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// This file finds violations that do not depend on the linearization. The search finds them too, but
// with many operations of unknown outcome it may reach its limits first.

// checkPurges reports a message that was read after a purge that had to remove it.
func (m *streamModel) checkPurges() {
	purges := m.grantedPurges()
	for _, got := range m.all {
		if purge := m.purgeBeforeRead(got, purges); purge != noOp {
			m.report(PurgedReturned, m.readerAfter(got, m.Ops[purge].Return), by(got.append, purge), "%s was read after it had been removed", got)
			return
		}
	}
}

// purgeBeforeRead looks for proof that a purged message was returned. It returns the index of a
// purge that covered the given message and finished before some poll that read it began, or noOp if
// there is none.
func (m *streamModel) purgeBeforeRead(got *message, purges []int32) int32 {
	for _, i := range m.calledAfter(purges, got.stored) {
		o := &m.Ops[i]
		if o.Call >= got.needed {
			break
		}
		if keep(o) == 0 && purgeSelects(o, got) && o.Return < got.needed {
			return i
		}
	}
	return noOp
}

// checkSurvivors reports a message that a read found missing while an older message of the same
// subject remained. No purge can explain that, because a purge removes a subject's oldest messages
// first. If the missing message may have been removed rightly, the fault may be that the older one
// returned, and only the search can tell.
func (m *streamModel) checkSurvivors() {
	missed := map[int64]int32{} // position → the first get that found nothing there
	for i := range int32(len(m.Ops)) {
		o := &m.Ops[i]
		get := o.F == operation.Poll && o.Ask.Key != operation.NewConsumer && o.Ask.Strategy == op.AtOffset && o.Ask.Subject == "" && !m.stale(o)
		empty := granted(o) && !isBlind(o) && len(o.Answer.Records) == 0 && m.exhausts(o) || answered(o) && o.Answer.Code == op.NotFound
		if !get || !empty {
			continue
		}
		at := offsetOf(o.Ask.At)
		n, found := m.placedAt(at)
		if first, seen := missed[at]; found && m.placed[n].stored < o.Call && (!seen || o.Return < m.Ops[first].Return) {
			missed[at] = i
		}
	}
	survivors := map[string]*message{} // subject → the older message known to exist the longest
	purges := m.grantedPurges()
	for _, lost := range m.placed {
		// A read of a purged message is itself a violation, and does not show that it survived.
		if lost.append == noOp || m.purgeBeforeRead(lost, purges) != noOp {
			continue
		}
		older := survivors[lost.subject]
		if get, ok := missed[lost.at]; ok && older != nil && m.Ops[get].Return < older.needed && !m.mayHaveRemoved(lost, get, purges) {
			class, purge := PartialPurge, m.interruptedPurge(lost, get)
			if purge == noOp {
				class, purge = LostAppend, m.purgeBetween(lost.append, get)
			}
			m.report(class, m.readerAfter(older, m.Ops[get].Return), by(older.append, lost.append, get, purge),
				"%s at %s is missing, although %s, an older message of its subject, is read afterwards", lost, m.position(lost.at), older)
			return
		}
		if older == nil || lost.needed > older.needed {
			survivors[lost.subject] = lost
		}
	}
}

// mayHaveRemoved reports whether a limit or one of the given purges may have removed a message before
// the operation get returned.
func (m *streamModel) mayHaveRemoved(lost *message, get int32, purges []int32) bool {
	return m.Limits.isSet() || slices.ContainsFunc(purges, func(i int32) bool {
		o := &m.Ops[i]
		below := offsetOf(o.Ask.At)
		between := o.Return > m.Ops[lost.append].Call && o.Call < m.Ops[get].Return
		removed := o.Answer.Count == nil || *o.Answer.Count > 0
		return between && removed && Matches(o.Ask.Subject, lost.subject) && (below <= 0 || lost.at < below)
	})
}
