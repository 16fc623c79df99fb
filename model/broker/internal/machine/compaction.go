package machine

import (
	"cmp"
	"slices"
	"sort"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Each replica of a log compacts by itself, so a message that one poll lacks may be in the next. What no replica may do
// is serve a value without the tombstone that deletes it. A reader cannot tell that from being slow, unless it gets the
// value in the same reply, or the tombstone is missing before its retention has passed since the value was read. That
// rule compares two replies, and so needs no search. Package log has the rules for a single reply.

// MayBeCleaned reports whether the topic's cleaner may have reached m by the given time.
func (p *History) MayBeCleaned(m *Message, time int64) bool {
	if !p.Limits.StatedCompaction || m.AppendedBy == NoOp {
		return p.Compacts()
	}
	c := p.Ops[m.AppendedBy].Wire().Compaction
	return c != nil && c.From <= time
}

// TombstonesExpire returns the first time at which the retention of tombstones has passed since the call of o.
func (p *History) TombstonesExpire(o *operation.Op) int64 {
	switch c := o.Wire().Compaction; {
	case p.Limits.StatedCompaction && c == nil:
		return operation.Never
	case p.Limits.StatedCompaction:
		return c.TombstonesExpire
	case p.Limits.TombstonesAged != nil:
		return min(p.Limits.TombstonesAged(o.Call), operation.Never-1) + 1
	}
	return o.Call
}

// MayBeSuperseded reports whether enough newer messages of its subject may have been committed by the given time for
// compaction to remove m, which must have an append.
func (p *History) MayBeSuperseded(m *Message, time int64) bool {
	if m.Subject == "" || !p.MayBeCleaned(m, time) {
		return false
	}
	placed, _ := p.Successors(m, m.At)
	placed = placed[:sort.Search(len(placed), func(n int) bool { return placed[n].sentFrom > time })]
	newer := 0
	for _, others := range [][]*Message{placed, m.Peers().Unplaced} {
		for _, other := range others {
			if other != m && p.Ops[other.AppendedBy].Call <= time && p.Latest(other.AppendedBy) >= p.Ops[m.AppendedBy].Call && other.MayBeCommitted(time) {
				newer++
			}
			if newer >= p.Limits.PerSubject {
				return true
			}
		}
	}
	return false
}

// MessageRead returns the message that is record k of a poll, or nil if equal payloads leave that open.
func (p *History) MessageRead(poll int32, k int) *Message {
	if m := p.MessagesOf[poll][k]; !m.Shared {
		return m
	}
	if n, ok := p.PlacedAt(p.RecordOffset(&p.Ops[poll], k)); ok {
		return p.ByPosition[n]
	}
	return nil
}

// OffsetRead returns the offset of record k of a poll, from that poll or from any other reply. It may be unknown.
func (p *History) OffsetRead(poll int32, k int) int64 {
	if at, m := p.RecordOffset(&p.Ops[poll], k), p.MessagesOf[poll][k]; at != offsets.Unknown || m.Shared {
		return at
	}
	return p.MessagesOf[poll][k].At
}

// Reach returns the offset below which a poll has returned or skipped every message from where it began, or 0.
func (p *History) Reach(poll int32) (reach int64) {
	if n := len(p.MessagesOf[poll]); n > 0 {
		reach = max(p.OffsetRead(poll, n-1)+1, 0)
	}
	if o := &p.Ops[poll]; o.Answer.ResumeAt != nil && o.Answer.Records != nil && *o.Answer.ResumeAt > offsets.Of(o.Ask.At) {
		reach = max(reach, *o.Answer.ResumeAt)
	}
	return reach
}

// skipped yields the appended messages that a poll has passed over.
func (p *History) skipped(poll int32, yield func(*Message)) {
	o, from, reach := &p.Ops[poll], int64(offsets.Unknown), p.Reach(poll)
	if o.Ask.Strategy == op.AtOffset {
		from = offsets.Of(o.Ask.At)
	} else if len(p.MessagesOf[poll]) > 0 {
		from = p.OffsetRead(poll, 0)
	}
	end := reach
	if p.Exhausts(o) && (!o.Ask.ReadCommitted || len(p.Transactions) == 0) { // a reader that is held up has passed nothing
		end = offsets.Infinite
	}
	n, _ := p.PlacedAt(from)
	for k := 0; from >= 0 && n < len(p.ByPosition) && p.ByPosition[n].At < end; n++ {
		m := p.ByPosition[n]
		for k < len(p.MessagesOf[poll]) && p.OffsetRead(poll, k) < m.At {
			k++
		}
		switch {
		case m.At >= reach && m.Stored >= o.Call:
			return
		case m.AppendedBy != NoOp && (k == len(p.MessagesOf[poll]) || p.OffsetRead(poll, k) != m.At):
			yield(m)
		}
	}
}

// checkCompaction reports a deleted key that returns. It also finds the transactions that must have aborted, and counts
// the polls that show the cleaner's work.
func (p *History) checkCompaction() {
	if p.subjects == nil || p.Kind != broker.Log {
		return
	}
	polls := p.EffectiveByCall(func(o *operation.Op) bool { return o.F == operation.Poll && request.Granted(o) && !o.Unread() })
	gone := map[*Message]bool{}
	for _, i := range polls {
		o, before := &p.Ops[i], len(gone)
		p.skipped(i, func(m *Message) {
			if !m.MayBeAborted() || !o.Ask.ReadCommitted {
				gone[m] = true
			}
			if m.MayBeAborted() && !m.Tombstone && !m.Transaction.Unrecorded && !p.MayBeSuperseded(m, o.Return) {
				m.Transaction.Aborted = true
			}
		})
		if len(gone) > before {
			p.Cleanings++
		}
	}
	readers := p.readersByPosition(polls)
	for _, i := range polls {
		p.skipped(i, func(m *Message) {
			if m.Tombstone && !m.MayBeAborted() && p.MayBeCleaned(m, p.Ops[i].Return) && !p.MayBeSuperseded(m, p.Ops[i].Return) {
				p.checkDeleted(m, i, readers)
			}
		})
	}
}

// readersByPosition is like Message.Readers, but also tells equal payloads apart.
func (p *History) readersByPosition(polls []int32) func(*Message) []int32 {
	ofShared := map[*Message][]int32{}
	for _, i := range polls {
		for k, named := range p.MessagesOf[i] {
			if m := p.MessageRead(i, k); named.Shared && m != nil {
				ofShared[m] = append(ofShared[m], i)
			}
		}
	}
	return func(m *Message) []int32 {
		if m.Shared {
			return ofShared[m]
		}
		return m.Readers
	}
}

// checkDeleted looks for a read of a value that contradicts the poll which lacks its tombstone.
func (p *History) checkDeleted(tombstone *Message, lacking int32, readers func(*Message) []int32) {
	o := &p.Ops[lacking]
	// A replica that has lost its log may copy both messages from one that has not compacted them.
	restored := slices.ContainsFunc(readers(tombstone), func(i int32) bool { return p.Ops[i].Call > o.Return && p.sameReplica(o, &p.Ops[i]) })
	for _, value := range tombstone.Peers().Placed {
		if value.At >= tombstone.At {
			return
		}
		for _, i := range readers(value) {
			read, cited := &p.Ops[i], By(value.AppendedBy, tombstone.AppendedBy, i, lacking)
			switch {
			case value.Tombstone || value.MayBeAborted():
			case i == lacking:
				p.Report(broker.DeletedKey, i, cited, "the poll returned %s without the tombstone %s, which deleted its key", value, tombstone)
			case read.Call > o.Return && p.sameReplica(o, read) && !restored:
				p.Report(broker.DeletedKey, i, cited, "%s was read from a replica that no longer had the tombstone %s, which deleted its key", value, tombstone)
			case read.Call < o.Return && o.Return < p.TombstonesExpire(read) && (p.sameReplica(o, read) || p.continues(o, read, value)):
				p.Report(broker.DeletedKey, lacking, cited, "%s was read, and its tombstone %s was gone before the retention of tombstones had passed", value, tombstone)
			}
		}
	}
}

// HasOneReplica reports whether all polls that name no replica see the same log.
func (p *History) HasOneReplica() bool { return !p.StaleReads && !p.UndoneCuts }

func (p *History) sameReplica(a, b *operation.Op) bool {
	if replica := cmp.Or(a.Wire().Replica, b.Wire().Replica); replica != 0 {
		return a.Wire().Replica == b.Wire().Replica
	}
	return p.HasOneReplica() || !p.StaleReads && a.Settled() && a.Under().Settled == b.Under().Settled
}

// continues reports whether the process that has read a value goes on to a later poll without beginning again.
func (p *History) continues(later, read *operation.Op, value *Message) bool {
	return later.Process == read.Process && later.Call > read.Return && !p.Any(func(o *operation.Op) bool {
		between := o.F == operation.Poll && o.Process == read.Process && read.Call < o.Call && o.Call <= later.Call
		return between && (o.Ask.Strategy != op.AtOffset || offsets.Of(o.Ask.At) <= value.At)
	})
}
