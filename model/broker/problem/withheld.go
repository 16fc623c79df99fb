package problem

import (
	"cmp"
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// An empty poll is often valid whatever the broker holds: an allowance may excuse it, or the history may lack the
// positions that would contradict it. This file finds the messages that a broker could have lost behind such polls.

// retained returns the acknowledged messages that no request, abort or compaction may have removed.
func (p *Partition) retained() []*machine.Message {
	if p.retainedMessages != nil {
		return p.retainedMessages
	}
	removals := p.indexRemovals()
	p.retainedMessages = []*machine.Message{}
	delivered := map[*machine.Message]bool{} // a client acks or naks only what it has got, even if the history lacks that reply
	for _, i := range p.EffectiveByCall(func(o *operation.Op) bool { return o.F == operation.Settle || o.F == operation.Return }) {
		for _, m := range p.MessagesOf[i] {
			delivered[m] = len(m.Readers) == 0
		}
	}
	for _, m := range p.Messages {
		if m.AppendedBy == machine.NoOp || !request.Granted(&p.Ops[m.AppendedBy]) || m.Shared || m.Recurs || p.RollsBack || m.Stored < p.RemovedBefore || delivered[m] {
			continue
		}
		compacted := (p.Kind == broker.Log || p.Compacts()) && p.mayBeCompacted(m)
		if !m.MayBeAborted() && !compacted && !removals.maySelect(m) {
			p.retainedMessages = append(p.retainedMessages, m)
		}
	}
	return p.retainedMessages
}

func (p *Partition) mayBeCompacted(m *machine.Message) bool {
	const end = operation.Never - 1
	expires := m.Tombstone && p.TombstonesExpire(&p.Ops[m.AppendedBy]) <= end || m.Subject == "" && p.Limits.StatedCompaction
	return expires && p.MayBeCleaned(m, end) || p.MayBeSuperseded(m, end)
}

// heldUp returns a message that the last read_committed poll to reach the end did not get, although the transactions
// before it had ended, or nil. Only a marker that is still on its way explains that.
func (p *Partition) heldUp() *machine.Message {
	polls := p.EffectiveByCall(func(o *operation.Op) bool {
		return o.Ask.ReadCommitted && o.F == operation.Poll && request.Granted(o) && p.Exhausts(o)
	})
	if len(polls) == 0 {
		return nil
	}
	poll, open := &p.Ops[polls[len(polls)-1]], int64(offsets.Infinite)
	for _, t := range p.Transactions {
		if end := t.Acknowledgement(); t.Began > 0 && poll.Call <= t.Closed && (end == nil || end.Return >= poll.Call) {
			open = min(open, t.Lowest)
		}
	}
	from := max(p.OpenFrom(poll), offsets.Of(poll.Ask.At))
	for _, m := range p.retained() {
		got := slices.ContainsFunc(m.Readers, func(i int32) bool { return p.Ops[i].Ask.ReadCommitted })
		if from <= m.At && m.At < open && m.Stored < poll.Call && !got {
			return m
		}
	}
	return nil
}

// heldUpBookmark returns the last write of a consumer's bookmark if a transaction has committed it, and the last read
// after that shows another. Otherwise it returns nil.
func (p *Partition) heldUpBookmark() *operation.Op {
	writes, reads := map[string]*operation.Op{}, map[string]*operation.Op{}
	for _, i := range p.EffectiveByCall(func(o *operation.Op) bool { return o.Ask.Key != "" && !request.Refused(o) }) {
		switch o := &p.Ops[i]; {
		case o.F == operation.GetBookmark && request.Granted(o):
			reads[o.Ask.Key] = o
		case o.Writes() && (o.Transaction == nil || o.Transaction.CommitCall != operation.Never):
			writes[o.Ask.Key] = o
		}
	}
	for _, key := range p.Names {
		write, read := writes[key], reads[key]
		if write == nil || read == nil || write.F != operation.StoreBookmark || write.Transaction == nil || !request.Granted(write) {
			continue
		}
		end := write.Transaction.Acknowledgement()
		if write.Transaction.Committed && end != nil && end.Return < read.Call && offsets.Of(read.Answer.Position) != offsets.Of(write.Ask.At) {
			return write
		}
	}
	return nil
}

// asksFor reports whether a poll that was sent after the acknowledgement of m may have selected it.
func (p *Partition) asksFor(poll *operation.Op, m *machine.Message) bool {
	switch {
	case poll.Call <= m.Stored, p.Kind == broker.Stream && !broker.Matches(poll.Ask.Subject, m.Subject):
		return false
	case poll.Ask.Strategy == op.AtOffset:
		return m.At == offsets.Unknown || m.At >= offsets.Of(poll.Ask.At)
	case poll.Ask.Strategy == op.AtTimestamp:
		return m.Timestamp == offsets.Unknown || m.Timestamp >= p.Stamp(poll.Ask.Timestamp)
	}
	return true
}

// Awaited is an acknowledged message that no request may have removed.
type Awaited struct {
	Payload     op.Payload
	HasPosition bool
	// Stored is a time by which it had been stored, and LastRead the last reply that returned it, or 0.
	Stored, LastRead int64
}

// AwaitedBy returns the messages that a poll asks for, and that were acknowledged before it was sent. Where their
// positions are known, the lowest comes first.
func (p *Partition) AwaitedBy(poll *operation.Op) (awaited []Awaited) {
	if p.Opaque { // p.Ops has the ranks of the positions
		i := slices.IndexFunc(p.Ops, func(o operation.Op) bool { return o.Line == poll.Line && o.Call == poll.Call })
		if i < 0 {
			return nil
		}
		poll = &p.Ops[i]
	}
	open := p.OpenFrom(poll)
	asked := slices.DeleteFunc(slices.Clone(p.retained()), func(m *machine.Message) bool { return !p.asksFor(poll, m) || m.At >= open })
	slices.SortStableFunc(asked, func(a, b *machine.Message) int { return cmp.Compare(a.At, b.At) })
	for _, m := range asked {
		a := Awaited{Payload: m.Payload, HasPosition: m.At != offsets.Unknown, Stored: m.Stored}
		for _, i := range m.Readers {
			a.LastRead = max(a.LastRead, p.Ops[i].Return)
		}
		awaited = append(awaited, a)
	}
	return awaited
}

func anyMessage(*machine.Message) bool { return true }

// unreturned returns a selected message of retained that no poll returned, although one of the given polls asks for it.
func (p *Partition) unreturned(polls []int32, selects func(*machine.Message) bool) *machine.Message {
	if len(polls) == 0 {
		return nil
	}
	for _, m := range p.retained() {
		if len(m.Readers) == 0 && selects(m) && slices.ContainsFunc(polls, func(i int32) bool { return p.asksFor(&p.Ops[i], m) }) {
			return m
		}
	}
	return nil
}

// withheld returns a selected message that the given empty polls may show to be lost, or nil. Either no poll returned it, or a read
// by position missed it, and no later poll returned anything that the read had missed.
func (p *Partition) withheld(polls []int32, selects func(*machine.Message) bool) *machine.Message {
	if m := p.unreturned(polls, selects); m != nil {
		return m
	}
	for _, i := range slices.Backward(polls) {
		if poll := &p.Ops[i]; poll.Ask.Strategy != op.Next {
			if m := p.missedForGood(poll); m != nil && selects(m) {
				return m
			}
		}
	}
	return nil
}

func (p *Partition) missedForGood(poll *operation.Op) (first *machine.Message) {
	for _, m := range slices.Backward(p.retained()) {
		if !p.asksFor(poll, m) {
			continue
		}
		if first = m; slices.ContainsFunc(m.Readers, func(i int32) bool { return p.Ops[i].Return > poll.Call }) {
			return nil
		}
	}
	return first
}

// withheldUnder returns a message that the polls which an allowance excuses may show to be lost, or nil.
func (p *Partition) withheldUnder(excused []int32) *machine.Message {
	empty := slices.DeleteFunc(slices.Clone(excused), func(i int32) bool { return !returnsNothing(&p.Ops[i]) })
	if len(empty) == 0 || !p.AcceptedPurges {
		return p.withheld(empty, anyMessage)
	}
	// The allowance also lets a late purge wait for later messages. That is credible only if a poll returns one afterwards.
	var lastRead int64
	for o := range p.Operations {
		if len(o.Answer.Records) > 0 {
			lastRead = max(lastRead, o.Return)
		}
	}
	return p.withheld(p.EffectiveByCall(returnsNothing), func(m *machine.Message) bool { return m.Stored > lastRead })
}

// returnsNothing reports whether a poll was empty or refused.
func returnsNothing(o *operation.Op) bool {
	return request.IsEmptyPoll(o) || o.F == operation.Poll && request.Refused(o)
}
