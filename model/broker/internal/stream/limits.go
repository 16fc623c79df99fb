package stream

import (
	"cmp"
	"math"
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// An append to a stream with size limits has two steps. The first stores the message; from then on,
// the messages over the limit may be removed. The second removes any of them that remain. An append
// of unknown outcome has one step that does both. With Rules.LateLimits there is no second step, and a
// message may go only once the newer ones reach the limit.

func (m *Model) addAppend(s search.Step) {
	stored := m.Push(s, machine.Part{})
	if m.Ops[s.Op].Ask.Rollup != operation.NoRollup {
		m.addRollup(s.Op, stored)
	}
	if m.Limits.BySize() && !m.LateLimits && !s.Is(search.Optional) {
		s = m.NewStep(s.Op)
		s.After, s.Flags = stored, search.Observes // each append has its own removal step
		m.Push(s, machine.Part{Phase: machine.Secondary})
	}
}

// excess returns the position below which messages must be removed to satisfy the stream's retention
// limits, or 0 if they are satisfied, and the volume of the rest. The argument lists, newest first, the messages that
// the per-subject limit already removes; they do not count towards the other limits.
func (x *streamStep) excess(superseded []machine.Entry) (below int64, rest machine.Volume) {
	rest = x.volume
	for _, e := range superseded {
		rest = rest.Minus(machine.VolumeOf(e.Message))
	}
	for e := range x.live.from(x.measured) {
		if n := len(superseded) - 1; n >= 0 && superseded[n] == e {
			superseded = superseded[:n]
			continue
		}
		newer := rest.Minus(machine.VolumeOf(e.Message))
		if x.model.LateLimits && !newer.Reaches(&x.model.Limits) || !x.model.LateLimits && !rest.Exceeds(&x.model.Limits) {
			break
		}
		below, rest = e.Offset+1, newer
	}
	return below, rest
}

// exceedLimits applies the stream's retention limits after an append is stored.
func (x *streamStep) exceedLimits() {
	switch l := &x.model.Limits; {
	case !l.BySize():
	case x.model.Deadline(x.Index) == search.Forever && !x.model.LateLimits:
		x.enforceLimits()
	case l.Messages > 0 || l.Bytes > 0:
		below, rest := x.excess(x.superseded())
		x.expirable = max(x.expirable, below)
		if below > 0 && x.model.LateLimits && !x.model.Compacts() { // these messages may stay for long
			x.measured, x.volume = below, rest
		}
	}
}

func (x *streamStep) enforceLimits() {
	for _, e := range x.superseded() {
		x.remove(e.Offset+1, e.Subject)
	}
	x.compacted = x.end
	if below, _ := x.excess(nil); below > 0 {
		x.remove(below, "")
	}
}

// tracksSubjects reports whether each append enforces a limit per subject.
func (m *Model) tracksSubjects() bool { return m.Compacts() && !m.LateLimits }

// superseded lists, newest first, the entries that exceed the limit on messages per subject. With tracksSubjects, it
// visits only the stored messages of the subjects with a new one.
func (x *streamStep) superseded() (out []machine.Entry) {
	if !x.model.tracksSubjects() {
		return x.model.Superseded(x.live.all())
	}
	visited := map[string]bool{"": true}
	for fresh := range x.live.from(x.compacted) {
		if visited[fresh.Subject] {
			continue
		}
		visited[fresh.Subject] = true
		if fresh.Peers().Unplaced != nil {
			return x.model.Superseded(x.live.all())
		}
		out = slices.AppendSeq(out, x.storedOf(fresh.Peers(), x.end, x.model.Limits.PerSubject))
	}
	slices.SortFunc(out, func(a, b machine.Entry) int { return cmp.Compare(b.Offset, a.Offset) })
	return out
}

// selectBelow lists the stored messages below a position whose subjects match filter. In a compacted stream, it visits
// only those of a filter's single subject.
func (x *streamStep) selectBelow(below int64, filter string) (out []machine.Entry) {
	subject := x.model.OfSubject(filter)
	if subject.Placed == nil || subject.Unplaced != nil || !broker.IsLiteral(filter) {
		return x.selectLive(0, below, filter, math.MaxInt)
	}
	out = slices.Collect(x.storedOf(subject, below, 0))
	slices.Reverse(out)
	return out
}

// isSuperseded reports whether compaction may have removed e, because enough newer messages of its subject have been stored
// at one time. A deletion of one of those since then does not bring e back.
func (x *streamStep) isSuperseded(e machine.Entry) bool {
	needed := x.model.Limits.PerSubject
	if needed == 0 || e.Subject == "" {
		return false
	}
	placed, incomplete := x.model.Successors(e.Message, e.Offset)
	if incomplete && slices.Contains(x.model.Superseded(x.live.all()), e) {
		return true
	}
	for _, m := range e.Peers().Unplaced {
		if at, live := x.find(m); live && at > e.Offset {
			needed--
		}
	}
	var together []*machine.Message // those that may have been stored when the latest of them was appended
	for _, m := range placed {
		if m.At >= x.end {
			break
		}
		together = slices.DeleteFunc(together, func(older *machine.Message) bool { return x.model.deletedBefore(older, m) })
		together = append(together, m)
		if len(together) >= needed {
			return true
		}
	}
	return false
}

// mayLackTombstone checks a read that lacks a tombstone. Compaction drops one together with the values of its key, which
// is right unless the reader has got such a value, and so keeps it.
func (x *streamStep) mayLackTombstone(tombstone *machine.Message) bool {
	for _, older := range slices.Backward(tombstone.Predecessors()) {
		n := slices.IndexFunc(older.Readers, func(i int32) bool {
			poll := &x.model.Ops[i]
			return i == x.Index || request.Consumes(x.Op) && poll.Ask.Key == x.Ask.Key && poll.Return < x.Call
		})
		if n >= 0 {
			return older.Tombstone || x.Reject(broker.DeletedKey, machine.By(older.AppendedBy, tombstone.AppendedBy, older.Readers[n]),
				"the reader got %s, and not the tombstone %s, which deleted its key", older, tombstone)
		}
	}
	return true
}

// mayExpire reports whether a message may be removed without a request.
func (x *streamStep) mayExpire(e machine.Entry) bool { return e.Offset < x.removable() }

// removable returns the position below which a limit or a gradual purge may have removed messages.
func (s *streamState) removable() int64 { return max(s.expirable, s.aged, s.trimming.below) }

// readWithout returns an earlier read of the log which shows that message m, at a position, had been removed.
// It returns NoOp if there is none. Only violation reports use the result.
func (x *streamStep) readWithout(m *machine.Message, at int64) int32 {
	if x.Violation == nil || m.AppendedBy == machine.NoOp || x.model.StaleReads || x.model.ShortPolls {
		return machine.NoOp
	}
	for i := int32(len(x.model.Ops)) - 1; i >= 0; i-- {
		o := &x.model.Ops[i]
		if o.F != operation.Poll || !request.Granted(o) || o.Return >= x.Call || o.Call <= x.model.Ops[m.AppendedBy].Return || o.Ask.Subject != "" {
			continue
		}
		asked := o.Ask.Strategy == op.First || o.Ask.Strategy == op.AtOffset && offsets.Of(o.Ask.At) == at
		if records := o.Answer.Records; asked && (len(records) == 0 || offsets.Of(records[0].At) > at) {
			return i
		}
	}
	return machine.NoOp
}

// isPlainAppend reports whether o is an append that can remove messages only through a limit.
func isPlainAppend(o *operation.Op) bool { return o.F == operation.Append && !o.Removes() }
