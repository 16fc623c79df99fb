package broker

import (
	"slices"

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
	if !x.model.compacts() {
		return read()
	}
	all, readable := x.entries, x.entries
	if !x.model.stale(x.Op) {
		readable = all[seek(all, x.start.lo):]
	}
	shown := map[int64]bool{offsetOf(x.Answer.Position): x.F == operation.ListOffsets}
	for _, m := range x.model.of[x.index] {
		shown[m.at] = true
	}
	for k := range x.Answer.Records {
		shown[x.model.recordOffset(x.Op, k)] = true
	}
	absent := slices.DeleteFunc(x.model.superseded(readable), func(e entry) bool { return shown[e.offset] })
	x.entries = withoutEntries(readable, absent)
	ok := read()
	passed := x.passed()
	absent = slices.DeleteFunc(absent, func(e entry) bool { return e.offset < passed.lo || e.offset > passed.hi })
	x.entries = withoutEntries(all, absent)
	for _, e := range absent {
		x.content -= e.hash()
	}
	return ok
}

// passed returns the range of offsets that the poll scanned. A message in that range that the poll
// did not return was compacted, so no later read may return it.
//
// Each replica compacts independently. The range is therefore empty if reads may come from different
// replicas.
func (x *logStep) passed() span {
	n := len(x.Answer.Records)
	if n == 0 || x.model.UndoneCuts || x.model.StaleReads {
		return span{0, -1}
	}
	s := span{x.model.recordOffset(x.Op, 0), x.model.recordOffset(x.Op, n-1)}
	if x.Ask.Strategy == op.AtOffset {
		s.lo = x.Ask.At.Offset
	}
	return s
}

// withoutEntries removes some entries, which are sorted newest first, from an immutable list.
func withoutEntries(entries, removed []entry) []entry {
	if len(removed) == 0 {
		return entries
	}
	out := make([]entry, 0, len(entries)-len(removed))
	for _, e := range entries {
		if n := len(removed) - 1; n >= 0 && removed[n] == e {
			removed = removed[:n]
		} else {
			out = append(out, e)
		}
	}
	return out
}

// compactedBy returns the index of an earlier poll that skipped message m, or noOp if there is none.
// Such a poll shows that compaction had removed m. Only violation reports use the result.
func (x *logStep) compactedBy(m *message) int32 {
	for i := range int32(len(x.model.Ops)) {
		earlier := logStep{execution: execution{Op: &x.model.Ops[i]}, logState: logState{model: x.model}}
		if s := earlier.passed(); earlier.Call < x.Return && s.lo <= m.at && m.at <= s.hi && !slices.Contains(x.model.of[i], m) {
			return i
		}
	}
	return noOp
}
