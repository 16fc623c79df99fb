package log

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// A read may lack a message for the reasons below. Offsets and the start do not change. To check a read, the model hides
// every such message that the read does not return. Package machine has the rules that compare two replies.

// absence is a reason for which a read may lack a message.
type absence uint8

const (
	noReason absence = iota
	// superseded is a message whose subject has Limits.PerSubject newer ones that are committed.
	superseded
	// discarded is one that the cleaner may remove without a successor: an aborted one, or a tombstone that has expired.
	discarded
	// filtered is an aborted message under read_committed.
	filtered
)

func (x *logStep) absence(entries []machine.Entry, i int) absence {
	switch e, m := entries[i], x.model; {
	case x.Ask.ReadCommitted && (e.MayBeAborted() || e.AppendedBy == machine.NoOp): // nothing is known of an earlier message
		return filtered
	case !m.MayBeCleaned(e.Message, x.Return):
		return noReason
	case e.Subject != "" && x.isSuperseded(entries, i):
		return superseded
	case e.MayBeAborted(), e.AppendedBy == machine.NoOp:
		return discarded
	case e.Tombstone && m.TombstonesExpire(&m.Ops[e.AppendedBy]) <= x.Return:
		return discarded
	case e.Subject == "" && m.Limits.StatedCompaction: // Kafka takes it only before it compacts, and then drops it
		return discarded
	}
	return noReason
}

func (x *logStep) isSuperseded(entries []machine.Entry, i int) bool {
	e, needed := entries[i], x.model.Limits.PerSubject
	placed, incomplete := x.model.Successors(e.Message, e.Offset)
	for n := 0; n < len(placed) && placed[n].At < x.end && needed > 0; n++ {
		if placed[n].MayBeCommitted(x.Return) {
			needed--
		}
	}
	for n := i + 1; incomplete && n < len(entries) && needed > 0; n++ {
		if later := entries[n]; later.Subject == e.Subject && (later.At == offsets.Unknown || !x.model.monotone) && later.MayBeCommitted(x.Return) {
			needed--
		}
	}
	return needed == 0
}

// readVisible checks a poll or a list-offsets request. It hides the messages that the reply may lack, and then calls read.
func (x *logStep) readVisible(read func() bool) bool {
	needsEntries := x.F == operation.Poll || x.Ask.Which == op.OffsetForTimestamp || x.Violation != nil
	if !needsEntries || !x.model.Compacts() && !x.Ask.ReadCommitted {
		return read()
	}
	all := x.entries
	visible, compacted := x.visible()
	x.entries = visible
	ok := read()
	removed := make([]int64, len(compacted))
	for n, e := range compacted {
		removed[n], x.content = e.Offset, x.content-e.Hash()
	}
	x.entries, x.compacted = all, x.compacted.With(removed)
	return ok
}

// visible returns the entries that a read returns or must not lack, and those that it shows to be compacted for good.
// It omits the entries on which the reply cannot depend, so that a poll costs no more than its range.
func (x *logStep) visible() (visible, compacted []machine.Entry) {
	shown, reach, from := map[int64]bool{}, x.reach(), x.start.Lo
	if x.F == operation.ListOffsets {
		shown[offsets.Of(x.Answer.Position)] = true
	}
	var unplaced []*machine.Message
	for k, m := range x.model.MessagesOf[x.Index] {
		if at := x.model.OffsetRead(x.Index, k); at != offsets.Unknown {
			shown[at] = true
		} else {
			unplaced, reach = append(unplaced, m), offsets.Infinite
		}
	}
	if x.model.Stale(x.Op) {
		from = 0
	}
	byOffset := x.F == operation.Poll && x.Ask.Strategy == op.AtOffset
	if byOffset && x.Violation == nil {
		from = max(from, x.Ask.At.Offset)
	}
	resumes := x.F == operation.Poll && x.Ask.Strategy == op.Next && x.mark.Lo >= 0 && x.mark.Hi < x.end
	if resumes && x.Violation == nil {
		from = max(from, x.mark.Lo+1)
	}
	open, final := x.model.OpenFrom(x.Op), x.final()
	if len(x.Answer.Records) > 0 && x.Ask.Strategy != op.Last && !x.model.Exhausts(x.Op) && x.Violation == nil {
		open = 0 // the reply says nothing about later entries
	}
	for i := machine.Seek(x.entries, from); i < len(x.entries); i++ {
		e := x.entries[i]
		if x.compacted.Has(e.Offset) {
			continue
		}
		if n := slices.Index(unplaced, e.Message); n >= 0 && n == len(unplaced)-1 {
			reach = max(x.reach(), e.Offset+1)
		}
		if shown[e.Offset] || slices.Contains(unplaced, e.Message) {
			visible = append(visible, e)
			continue
		}
		if e.Offset >= max(reach, open) {
			break
		}
		switch reason := x.absence(x.entries, i); {
		case reason == superseded && final.Lo <= e.Offset && e.Offset <= final.Hi:
			compacted = append(compacted, e)
		case reason == noReason:
			visible = append(visible, e)
			if byOffset && e.Offset >= max(reach, x.Ask.At.Offset) {
				return visible, compacted
			}
		}
	}
	return visible, compacted
}

// reach returns the offset below which the reply has returned or skipped every message.
func (x *logStep) reach() int64 {
	if x.F == operation.ListOffsets {
		return offsets.Of(x.Answer.Position) + 1
	}
	return x.model.Reach(x.Index)
}

// final returns the offsets at which no later read may return a superseded message that the poll lacks. Each replica
// compacts by itself, so the range is empty if the history may have several.
func (x *logStep) final() offsets.Span {
	n := len(x.Answer.Records)
	if n == 0 || !x.model.HasOneReplica() || x.Wire().Replica != 0 {
		return offsets.Span{Lo: 0, Hi: -1}
	}
	s := offsets.Span{Lo: x.model.RecordOffset(x.Op, 0), Hi: x.model.RecordOffset(x.Op, n-1)}
	if x.Ask.Strategy == op.AtOffset {
		s.Lo = x.Ask.At.Offset
	}
	return s
}

// compactedBy returns the index of an earlier poll that skipped message m, or NoOp if there is none.
// Such a poll shows that compaction had removed m. Only violation reports use the result.
func (x *logStep) compactedBy(m *machine.Message) int32 {
	for i := range int32(len(x.model.Ops)) {
		earlier := logStep{Execution: machine.Execution{Op: &x.model.Ops[i]}, logState: logState{model: x.model}}
		if s := earlier.final(); earlier.Call < x.Return && s.Lo <= m.At && m.At <= s.Hi && !slices.Contains(x.model.MessagesOf[i], m) {
			return i
		}
	}
	return machine.NoOp
}

// resumesRightly checks that a poll has no message to return between its last record and its ResumeAt.
func (x *logStep) resumesRightly(after int64) bool {
	if x.Answer.ResumeAt == nil || *x.Answer.ResumeAt <= after {
		return true
	}
	if !x.reaches(*x.Answer.ResumeAt) {
		return x.endIs(*x.Answer.ResumeAt)
	}
	i := machine.Seek(x.entries, after)
	return i == len(x.entries) || x.entries[i].Offset >= *x.Answer.ResumeAt || x.missing(after)
}

// stableOffsetIs checks the end that a list-offsets shows under read_committed.
func (x *logStep) stableOffsetIs(at int64) bool {
	if at < x.end && x.model.OpenFrom(x.Op) <= at {
		return true
	}
	if t := x.model.TransactionBefore(at); at < x.end && t != nil && x.Violation != nil {
		return x.Reject(broker.ReaderStuck, machine.By(t.First.AppendedBy, x.model.EndOf(t), t.ClosedBy, x.endBy),
			"the last stable offset is %d, although the transaction of %s has ended and the log has reached %d", at, t.First, x.end)
	}
	return x.endIs(at)
}

// rejectIfWithheld rejects a read_committed poll that lacks an entry, if a transaction is the likely cause.
func (x *logStep) rejectIfWithheld(e machine.Entry) bool {
	if x.Violation == nil || x.F != operation.Poll || !x.Ask.ReadCommitted {
		return false
	}
	switch t, skipped := x.model.TransactionBefore(e.Offset), e.Offset < x.reach(); {
	case skipped && e.Transaction != nil:
		x.Reject(broker.HiddenCommit, machine.By(e.AppendedBy, x.model.EndOf(e.Transaction)),
			"read_committed skipped %s at offset %d, although its transaction was committed", e.Message, e.Offset)
	case !skipped && t != nil:
		x.Reject(broker.ReaderStuck, machine.By(e.AppendedBy, t.First.AppendedBy, x.model.EndOf(t), t.ClosedBy),
			"read_committed did not get %s at offset %d, although every transaction before it has ended", e.Message, e.Offset)
	default:
		return false
	}
	return true
}
