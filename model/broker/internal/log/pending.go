package log

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
)

// A transaction's bookmark takes its place among the consumer's others when it is stored, but no read shows it before the
// transaction's marker. A read shows the newest bookmark that is committed (OffsetMetadataManager.replayEndTransactionMarker).
// For example, if a transaction stores 5, a plain request stores 7, and the transaction commits, the bookmark is 7.
// As for messages, the marker is no step, but a period; see transactions.go in package machine.

// pendingBookmark is an immutable list of the bookmarks of transactions that no read has shown.
type pendingBookmark struct {
	offset      int64
	by          int32
	transaction *operation.Transaction
	older       *pendingBookmark
	hash        uint64
}

func (older *pendingBookmark) with(b pendingBookmark) *pendingBookmark {
	b.older, b.hash = older, machine.Mix(older.sum(), int64(b.by))
	return &b
}

func (b *pendingBookmark) sum() uint64 {
	if b == nil {
		return 0
	}
	return b.hash
}

// mayCommitBy reports whether a transaction may have committed by the given time.
func mayCommitBy(t *operation.Transaction, time int64) bool {
	return t.Unrecorded || t.CommitCall <= time
}

// neverCommits reports whether o is in a transaction of which no commit was sent.
func neverCommits(o *operation.Op) bool {
	return o.Transaction != nil && !mayCommitBy(o.Transaction, operation.Never-1)
}

func (x *logStep) addPending(offset int64) {
	if !neverCommits(x.Op) {
		x.mark.pending = x.mark.pending.with(pendingBookmark{offset: offset, by: x.Index, transaction: x.Transaction})
	}
}

// isClosed reports whether the read must show b, or a newer bookmark.
func (x *logStep) isClosed(b *pendingBookmark) bool {
	return b.transaction.Committed && (x.Wire().Stable || x.model.IsClosedBefore(b.transaction, x.Call))
}

// closedPending returns the newest such bookmark, or nil.
func (x *logStep) closedPending() *pendingBookmark {
	b := x.mark.pending
	for b != nil && !x.isClosed(b) {
		b = b.older
	}
	return b
}

// takePending makes the oldest pending bookmark that explains a reply the consumer's own, and reports whether there is one.
func (x *logStep) takePending(shown offsets.Span) bool {
	var candidates []*pendingBookmark
	found, seen := -1, map[*operation.Transaction]bool{}
	for b := x.mark.pending; b != nil; b = b.older {
		// A transaction commits only the last bookmark that it has stored.
		if !seen[b.transaction] && mayCommitBy(b.transaction, x.Return) && shown.Lo <= b.offset && b.offset <= shown.Hi {
			found = len(candidates)
		}
		candidates, seen[b.transaction] = append(candidates, b), true
		if x.isClosed(b) {
			break
		}
	}
	if found < 0 {
		return false
	}
	x.mark.Span, x.mark.by, x.mark.pending = offsets.Exactly(candidates[found].offset), candidates[found].by, nil
	for _, newer := range slices.Backward(candidates[:found]) {
		x.mark.pending = x.mark.pending.with(*newer)
	}
	return true
}

// rejectIfTransactional rejects a reply that shows a wrong bookmark, if a transaction is the likely cause.
func (x *logStep) rejectIfTransactional(shown offsets.Span) bool {
	m, key := x.model, operation.Printable(x.Ask.Key)
	stored := int32(slices.IndexFunc(m.Ops, func(o operation.Op) bool {
		uncommitted := o.F == operation.StoreBookmark && o.Transaction != nil && !mayCommitBy(o.Transaction, x.Return)
		return uncommitted && o.Ask.Key == x.Ask.Key && o.Call <= x.Return && shown == offsets.Exactly(m.lastRead(&o, o.Ask.At.Offset))
	}))
	switch closed := x.closedPending(); {
	case stored != machine.NoOp:
		x.Reject(broker.UncommittedRead, machine.By(stored, m.LastEnd(m.Ops[stored].Transaction), x.mark.by),
			"the reply shows %s for %s, although no commit of its transaction had been sent", m.describeBookmark(shown), key)
	case closed != nil && !mayCommitBy(closed.transaction, x.Return):
		x.Reject(broker.UncommittedRead, machine.By(closed.by, m.LastEnd(closed.transaction)),
			"a stable read of the bookmark of %s succeeded while an open transaction had stored it", key)
	case closed != nil:
		x.Reject(broker.BookmarkRewound, machine.By(closed.by, m.LastEnd(closed.transaction), x.mark.by),
			"the reply shows %s for %s, although a transaction has committed %s", m.describeBookmark(shown), key, m.describeBookmark(offsets.Exactly(closed.offset)))
	default:
		return false
	}
	return true
}

// isVoid reports whether o is a store-bookmark without a reply that no read can show.
func isVoid(o *operation.Op) bool {
	return o.F == operation.StoreBookmark && !request.Answered(o) && neverCommits(o)
}
