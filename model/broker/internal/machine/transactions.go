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
	"purgelab/model/undecided"
)

// The end of a transaction reaches a partition as a marker, some time after the end's call, and often after its reply.
// The marker changes only what read_committed returns. It is therefore no step, but a period:
//
//	Began ──── open ────┤ CommitCall ├┄┄ open or closed ┄┄┤ Closed ├──── closed
//
// The broker may abort a transaction by itself, so only one that commits is known to be open at any time.

// Transaction is the part of a transaction in one partition.
type Transaction struct {
	*operation.Transaction
	// First is its lowest message with a position, or nil. Lowest is an offset below which it holds up no reader.
	First  *Message
	Lowest int64
	// Began is the first call of its appends. Closed is a time by which it has its marker, or operation.Never, and
	// ClosedBy the read that shows that, or NoOp.
	Began, Closed int64
	ClosedBy      int32
	// Aborted is set if its outcome is unknown, and a poll lacks a message of it for no other reason.
	Aborted bool
}

// MayBeAborted reports whether m is in a transaction that is not known to have committed.
func (m *Message) MayBeAborted() bool { return m.Transaction != nil && !m.Transaction.Committed }

// MayBeCommitted reports whether m is in no transaction, or in one that may have committed by the given time.
func (m *Message) MayBeCommitted(time int64) bool {
	t := m.Transaction
	return t == nil || t.Unrecorded || !t.Aborted && t.CommitCall <= time
}

func (p *History) indexTransactions() {
	known := map[*operation.Transaction]*Transaction{}
	for i := range int32(len(p.Ops)) {
		o := &p.Ops[i]
		if o.Transaction == nil || len(p.MessagesOf[i]) == 0 {
			continue
		}
		t := known[o.Transaction]
		if t == nil {
			t = &Transaction{Transaction: o.Transaction, Lowest: offsets.Infinite, Began: o.Call, Closed: p.markerDeadline(o.Transaction), ClosedBy: NoOp}
			known[o.Transaction], p.Transactions = t, append(p.Transactions, t)
		}
		t.Began, t.Lowest = min(t.Began, o.Call), min(t.Lowest, p.endBefore(p.Base(i)))
		for _, m := range p.MessagesOf[i] {
			m.Transaction = t
			if m.At != offsets.Unknown && (t.First == nil || m.At < t.First.At) {
				t.First = m
			}
		}
	}
	if p.Kind != broker.Log || !p.Any(func(o *operation.Op) bool { return o.Ask.ReadCommitted }) {
		return
	}
	p.addEarlierTransaction()
	p.addOutsideTransaction()
	slices.SortStableFunc(p.Transactions, func(a, b *Transaction) int { return cmp.Compare(a.firstOffset(), b.firstOffset()) })
	p.closeByReads()
}

// endBefore returns the offset after the last message below another, or 0. Redpanda begins a transaction with a control
// batch in that gap.
func (p *History) endBefore(offset int64) int64 {
	if n, _ := p.PlacedAt(offset); n > 0 {
		return p.ByPosition[n-1].At + 1
	}
	return 0
}

func (t *Transaction) firstOffset() int64 {
	if t.First == nil {
		return offsets.Infinite
	}
	return t.First.At
}

// markerDeadline returns a time by which every partition has the marker of a transaction, or operation.Never.
func (p *History) markerDeadline(t *operation.Transaction) int64 {
	end := t.Acknowledgement()
	switch {
	case end == nil:
		return operation.Never
	case p.MarkerDeadline == nil:
		return end.Under().NextSettled
	}
	return min(end.Under().NextSettled, p.MarkerDeadline(end.Return))
}

// IsClosedBefore reports whether every partition must have the marker of a transaction before the given time.
func (p *History) IsClosedBefore(t *operation.Transaction, time int64) bool {
	return p.markerDeadline(t) < time
}

// addEarlierTransaction adds one that stands for those from before the history, which may hold up a reader too.
func (p *History) addEarlierTransaction() {
	t := &Transaction{Transaction: &operation.Transaction{CommitCall: operation.Never}, Closed: operation.Never, ClosedBy: NoOp}
	if n := slices.IndexFunc(p.ByPosition, func(m *Message) bool { return m.AppendedBy != NoOp }); n >= 0 {
		t.First = p.ByPosition[n]
	}
	if t.firstOffset() > 0 && p.Creation == NoOp && p.Excerpt == broker.Whole {
		p.Transactions = append(p.Transactions, t)
	}
}

// stableEnd returns the offset below which the reply to operation i shows every transaction to be closed.
func (p *History) stableEnd(i int32) int64 {
	switch o := &p.Ops[i]; {
	case !o.Ask.ReadCommitted || !request.Granted(o):
	case o.F == operation.Poll:
		return p.Reach(i)
	case o.Ask.Which == op.LatestOffset:
		return offsets.Of(o.Answer.Position)
	}
	return 0
}

// closeByReads lowers Closed to the first reply that has passed the beginning of each transaction.
func (p *History) closeByReads() {
	reads := p.EffectiveByCall(func(o *operation.Op) bool { return o.Ask.ReadCommitted })
	slices.SortStableFunc(reads, func(a, b int32) int { return cmp.Compare(p.Ops[a].Return, p.Ops[b].Return) })
	open := p.Transactions
	for _, i := range reads {
		for end := p.stableEnd(i); len(open) > 0 && open[0].firstOffset() < end; open = open[1:] {
			if t := open[0]; p.Ops[i].Return < t.Closed {
				t.Closed, t.ClosedBy = p.Ops[i].Return, i
			}
		}
	}
}

// OpenFrom returns the lowest offset at which an open transaction may hold up a read, or offsets.Infinite.
func (p *History) OpenFrom(read *operation.Op) int64 {
	lowest := int64(offsets.Infinite)
	for n := 0; n < len(p.Transactions) && read.Ask.ReadCommitted; n++ {
		if t := p.Transactions[n]; t.Began <= read.Return && read.Call <= t.Closed {
			lowest = min(lowest, t.Lowest)
		}
	}
	return lowest
}

// TransactionBefore returns the last transaction of the history that begins at or below an offset, or nil. It requires
// a read_committed read in the history.
func (p *History) TransactionBefore(offset int64) *Transaction {
	n := sort.Search(len(p.Transactions), func(n int) bool { return p.Transactions[n].firstOffset() > offset })
	if n == 0 || p.Transactions[n-1].Ends == nil {
		return nil
	}
	return p.Transactions[n-1]
}

// EndOf returns the last end of a transaction, or NoOp if the partition does not have it.
func (p *History) EndOf(t *Transaction) int32 { return p.LastEnd(t.Transaction) }

// LastEnd is EndOf for a transaction that need not have a message in the partition.
func (p *History) LastEnd(t *operation.Transaction) int32 {
	if len(t.Ends) == 0 {
		return NoOp
	}
	end := &t.Ends[len(t.Ends)-1]
	return int32(slices.IndexFunc(p.Ops, func(o operation.Op) bool {
		return o.F == operation.EndTransaction && o.Call == end.Call && o.Ask.Transaction == end.Ask.Transaction
	}))
}

// checkFences reports a commit that is acknowledged after a newer producer has aborted its transaction.
func (p *History) checkFences() {
	fences := map[string]int32{}
	for _, i := range p.EffectiveByCall(func(o *operation.Op) bool { return o.F == operation.EndTransaction && request.Granted(o) }) {
		o := &p.Ops[i]
		switch fence, fenced := fences[o.Ask.Transaction]; {
		case fenced && *o.Ask.Committed && p.Ops[fence].Return < o.Call:
			p.Report(broker.WrongAcceptance, i, By(fence), "the commit was acknowledged, although a newer producer had aborted its transaction")
		case !fenced && o.Wire().Fences:
			fences[o.Ask.Transaction] = i
		}
	}
}

// checkIsolation reports the read_committed reads that show what had not been committed.
func (p *History) checkIsolation() {
	reads := p.EffectiveByCall(func(o *operation.Op) bool { return o.Ask.ReadCommitted && request.Granted(o) })
	if len(p.Transactions) == 0 || len(reads) == 0 {
		return
	}
	// latest[n] is the one of the first n+1 transactions that commits last, or nil if none commits.
	latest := make([]*Transaction, len(p.Transactions))
	for n, t := range p.Transactions {
		latest[n] = latest[max(n-1, 0)]
		if t.Committed && (latest[n] == nil || t.CommitCall > latest[n].CommitCall) {
			latest[n] = t
		}
	}
	for _, i := range reads {
		p.checkCommitted(i)
		end := p.stableEnd(i)
		n := sort.Search(len(latest), func(n int) bool { return p.Transactions[n].firstOffset() >= end }) - 1
		if n < 0 || latest[n] == nil || latest[n].CommitCall <= p.Ops[i].Return || p.mayBeCut(latest[n].First, p.Ops[i].Return) {
			continue
		}
		t := latest[n]
		p.Report(broker.UncommittedRead, i, By(t.First.AppendedBy, p.EndOf(t)), "read_committed went beyond %s while its transaction was open", t.First)
	}
}

func (p *History) checkCommitted(poll int32) {
	for k := range p.MessagesOf[poll] {
		m := p.MessageRead(poll, k)
		if m == nil || m.Transaction == nil || m.Transaction.CommitCall <= p.Ops[poll].Return {
			continue
		}
		switch t := m.Transaction; {
		case t.Unrecorded:
			p.Unsupported = undecided.EndNotRecorded.Because("read_committed returned a message of a transaction, and the history has no end-transaction")
		case t.CommitCall == operation.Never && t.Acknowledgement() != nil:
			p.Report(broker.UncommittedRead, poll, By(m.AppendedBy, p.EndOf(t)), "read_committed returned %s, although its transaction was aborted", m)
		default:
			p.Report(broker.UncommittedRead, poll, By(m.AppendedBy, p.EndOf(t)), "read_committed returned %s, although no commit of its transaction had been sent", m)
		}
		return
	}
}

// mayBeCut reports whether the start may have passed a message by the given time. A replica that begins there may not
// know of its transaction.
func (p *History) mayBeCut(m *Message, time int64) bool {
	return p.Retention || p.Expiry.At(time) > m.At || p.Any(func(o *operation.Op) bool {
		return o.Removes() && o.Outcome != operation.NoEffect && !request.Refused(o) && o.Call <= time && highestCutoff(o) > m.At
	})
}
