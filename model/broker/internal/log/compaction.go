package log

import (
	"slices"

	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Compaction may remove a message once its subject has Limits.PerSubject newer ones. Offsets and the
// start do not change. To check a read, the model hides every removable message that the read does
// not return. It then removes from the state only those that the read is known to have skipped.

// readCompacted checks a poll or a list-offsets request against a log that may be compacted. It
// hides the messages that compaction may have removed, except those in the reply, and then calls
// read to do the check.
func (x *logStep) readCompacted(read func() bool) bool {
	if !x.model.Compacts() {
		return read()
	}
	all, readable := x.entries, x.entries
	if !x.model.Stale(x.Op) {
		readable = all[machine.Seek(all, x.start.Lo):]
	}
	shown := map[int64]bool{offsets.Of(x.Answer.Position): x.F == operation.ListOffsets}
	for _, m := range x.model.MessagesOf[x.Index] {
		shown[m.At] = true
	}
	for k := range x.Answer.Records {
		shown[x.model.RecordOffset(x.Op, k)] = true
	}
	absent := slices.DeleteFunc(x.model.Superseded(readable), func(e machine.Entry) bool { return shown[e.Offset] })
	x.entries = withoutEntries(readable, absent)
	ok := read()
	passed := x.passed()
	absent = slices.DeleteFunc(absent, func(e machine.Entry) bool { return e.Offset < passed.Lo || e.Offset > passed.Hi })
	x.entries = withoutEntries(all, absent)
	for _, e := range absent {
		x.content -= e.Hash()
	}
	return ok
}

// passed returns the range of offsets that the poll scanned. A message in that range that the poll
// did not return was compacted, so no later read may return it.
//
// Each replica compacts independently. The range is therefore empty if reads may come from different
// replicas.
func (x *logStep) passed() offsets.Span {
	n := len(x.Answer.Records)
	if n == 0 || x.model.UndoneCuts || x.model.StaleReads {
		return offsets.Span{Lo: 0, Hi: -1}
	}
	s := offsets.Span{Lo: x.model.RecordOffset(x.Op, 0), Hi: x.model.RecordOffset(x.Op, n-1)}
	if x.Ask.Strategy == op.AtOffset {
		s.Lo = x.Ask.At.Offset
	}
	return s
}

// withoutEntries removes some entries, which are sorted newest first, from an immutable list.
func withoutEntries(entries, removed []machine.Entry) []machine.Entry {
	if len(removed) == 0 {
		return entries
	}
	out := make([]machine.Entry, 0, len(entries)-len(removed))
	for _, e := range entries {
		if n := len(removed) - 1; n >= 0 && removed[n] == e {
			removed = removed[:n]
		} else {
			out = append(out, e)
		}
	}
	return out
}

// compactedBy returns the index of an earlier poll that skipped message m, or NoOp if there is none.
// Such a poll shows that compaction had removed m. Only violation reports use the result.
func (x *logStep) compactedBy(m *machine.Message) int32 {
	for i := range int32(len(x.model.Ops)) {
		earlier := logStep{Execution: machine.Execution{Op: &x.model.Ops[i]}, logState: logState{model: x.model}}
		if s := earlier.passed(); earlier.Call < x.Return && s.Lo <= m.At && m.At <= s.Hi && !slices.Contains(x.model.MessagesOf[i], m) {
			return i
		}
	}
	return machine.NoOp
}
