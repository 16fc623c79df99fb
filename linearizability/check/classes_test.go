package check_test

import (
	"testing"

	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// TestClasses checks, for each class of violation, one history that has it and similar histories
// that pass.
func TestClasses(t *testing.T) {
	a := appended(1, 2, pos(0, 0), "a")
	ab := []operation.Op{a, appended(3, 4, pos(0, 1), "b")}
	type history = []operation.Op
	with := func(first history, more ...operation.Op) history {
		return append(append(history(nil), first...), more...)
	}
	explained(t, broker.LostAppend, []int64{3, 5},
		with(ab, first(5, 6, pos(0, 0), "a")),
		[]history{
			with(ab[:1], appended(3, 7, pos(0, 1), "b"), first(5, 6, pos(0, 0), "a")),     // b is not acknowledged yet
			with(ab[:1], appended(3, 0, op.Position{}, "b"), first(5, 6, pos(0, 0), "a")), // b is never acknowledged
			with(ab, purged(5, 9, 1), first(6, 8, pos(1, 0))),                             // a purge removes the messages
		}...,
	)
	explained(t, broker.Duplicate, []int64{1, 5},
		with(ab, first(5, 6, pos(0, 0), "a", "b", "a")),
		[]history{with(ab, first(5, 6, pos(0, 0), "a", "b"))}...,
	)
	explained(t, broker.RetriedTwice, []int64{1, 5},
		history{again(a), appended(3, 4, pos(0, 1), "b"), first(5, 6, pos(0, 0), "a", "b", "a")},
		[]history{{again(a), appended(3, 4, pos(0, 1), "b"), first(5, 6, pos(0, 0), "a", "b")}}...,
	)
	explained(t, broker.Gap, []int64{1, 3},
		history{a, appended(3, 4, pos(0, 3), "b"), appended(5, 0, op.Position{}, "x"), appended(6, 7, pos(0, 4), "c")},
		[]history{{a, appended(3, 0, op.Position{}, "x", "y"), appended(5, 6, pos(0, 3), "b")}}...,
	)
	explained(t, broker.PositionReused, []int64{1, 3},
		history{a, appended(3, 4, pos(0, 0), "b")},
		[]history{{a, purged(3, 4, 1), appended(5, 6, pos(1, 0), "b")}}...,
	)
	explained(t, broker.WrongOrder, []int64{1, 3},
		history{appended(1, 2, pos(0, 1), "a"), appended(3, 4, pos(0, 0), "b")},
		[]history{{appended(1, 4, pos(0, 1), "a"), appended(2, 3, pos(0, 0), "b")}}...,
	)
	explained(t, broker.StaleRead, []int64{3, 5},
		history{a, purged(3, 4, 1), earliest(5, 6, pos(0, 0))},
		[]history{{a, purged(3, 6, 1), earliest(4, 5, pos(0, 0))}}...,
	)
	explained(t, broker.PurgedReturned, []int64{1, 3, 5},
		history{a, purged(3, 4, 1), first(5, 6, pos(1, 0), "a")},
		[]history{{a, purged(3, 6, 1), first(4, 5, pos(0, 0), "a")}}...,
	)
	explained(t, broker.OldBookmark, []int64{3, 5, 9},
		history{a, stored(3, 4, pos(0, 0)), purged(5, 6, 1), appended(7, 8, pos(1, 0), "b"), bookmarked(9, 10, pos(1, 0))},
		[]history{{a, stored(3, 4, pos(0, 0)), purged(5, 6, 1), appended(7, 8, pos(1, 0), "b"), stored(9, 0, pos(1, 0)), bookmarked(11, 12, pos(1, 0))}}...,
	)
	explained(t, broker.FreshSkipped, []int64{3, 5, 7},
		with(ab, stored(5, 6, pos(0, 0)), next(7, 8, pos(0, 2))),
		[]history{
			with(ab, stored(5, 6, pos(0, 0)), next(7, 8, pos(0, 1), "b")),
			with(ab, stored(5, 6, pos(0, 0)), stored(7, 0, pos(0, 1)), next(8, 9, pos(0, 2))),   // a store of unknown outcome
			with(ab, stored(5, 6, pos(0, 0)), trimmed(7, 8, pos(0, 2)), next(9, 10, pos(0, 2))), // the start has moved to that offset
			with(ab, stored(5, 7, pos(0, 1)), next(6, 8, pos(0, 2))),                            // a concurrent store
		}...,
	)
	explained(t, broker.BookmarkRewound, []int64{7, 9},
		with(ab, stored(5, 6, pos(0, 0)), stored(7, 8, pos(0, 1)), bookmarked(9, 10, pos(0, 0))),
		[]history{
			with(ab, stored(5, 8, pos(0, 0)), stored(6, 7, pos(0, 1)), bookmarked(9, 10, pos(0, 0))), // concurrent stores apply in either order
			with(ab, stored(5, 7, pos(0, 0)), stored(6, 8, pos(0, 1)), bookmarked(9, 10, pos(0, 0))),
			with(ab, stored(5, 0, pos(0, 0)), stored(7, 8, pos(0, 1)), bookmarked(9, 10, pos(0, 0))), // a store of unknown outcome applies late
		}...,
	)
	explained(t, broker.StartBack, []int64{5, 7},
		with(ab, trimmed(5, 6, pos(0, 1)), earliest(7, 8, pos(0, 0))),
		[]history{
			with(ab, trimmed(5, 8, pos(0, 1)), earliest(6, 7, pos(0, 0))),
			with(ab, trimmed(5, 6, pos(0, 1)), purged(7, 8, 1), earliest(9, 10, pos(1, 0))),
			with(ab, trimmed(5, 6, pos(0, 1)), earliest(7, 8, pos(0, 1))),
		}...,
	)
	explained(t, broker.LatestRegressed, []int64{3, 5, 7},
		with(ab[:1], appended(3, 0, op.Position{}, "b"), newest(5, 6, pos(0, 2)), newest(7, 8, pos(0, 1))),
		[]history{
			with(ab[:1], appended(3, 0, op.Position{}, "b"), newest(5, 8, pos(0, 2)), newest(6, 7, pos(0, 1))),
			with(ab[:1], appended(3, 0, op.Position{}, "b"), newest(5, 6, pos(0, 2)), purged(7, 8, 1), newest(9, 10, pos(1, 0))),
		}...,
	)
	explained(t, broker.WrongAcceptance, []int64{1, 3}, history{a, stored(3, 4, pos(0, 1)), appended(5, 6, pos(0, 1), "b")}, history{a, stored(3, 6, pos(0, 1)), appended(4, 5, pos(0, 1), "b")})
	explained(t, broker.PurgedReturned, []int64{1, 3, 7}, history{a, purged(3, 4, 1), appended(5, 6, pos(1, 0), "new"), first(7, 8, pos(1, 0), "a")})
	once := numbered(1, appended(1, 2, pos(0, 0), "a"))
	explained(t, broker.RetriedTwice, []int64{1, 3}, history{once, numbered(1, appended(3, 4, pos(0, 1), "a"))}, history{once, numbered(1, appended(3, 4, pos(0, 0), "a"))})
}

// A retried request does not hide a violation among the other operations.
func TestRetriesHideNothing(t *testing.T) {
	a := numbered(1, appended(1, 2, pos(0, 0), "a"))
	repeat := numbered(1, appended(3, 4, pos(0, 0), "a"))
	b := appended(5, 6, pos(0, 1), "b")
	explained(t, broker.LostAppend, []int64{5, 7},
		[]operation.Op{a, repeat, b, first(7, 8, pos(0, 0), "a")},
		[]operation.Op{a, repeat, b, first(7, 8, pos(0, 0), "a", "b")},
		// The retry gets the reply of the first attempt, whose message a purge has removed.
		[]operation.Op{a, purged(5, 6, 1), first(7, 8, pos(1, 0)), numbered(1, appended(9, 10, pos(0, 0), "a"))},
	)
}

// Data loss is a violation unless the history declares it with a new-incarnation operation.
func TestLossesAroundIncarnations(t *testing.T) {
	a, b := in(1, appended(1, 2, pos(0, 0), "a")), in(1, appended(3, 4, pos(0, 1), "b"))
	begin := begun(5, 6, 2, pos(0, 0), 1)
	empty := in(2, first(9, 10, pos(0, 0), "a"))
	explained(t, broker.LostAppend, []int64{3, 5},
		[]operation.Op{a, b, in(1, first(5, 6, pos(0, 0), "a")), begun(7, 8, 2, pos(0, 0), 1)},
		[]operation.Op{a, b, begin, empty}, // the new incarnation lost the suffix
		[]operation.Op{a, in(1, appended(3, 0, op.Position{}, "b")), begin, empty},
	)
	explained(t, broker.LostAppend, []int64{7, 9},
		[]operation.Op{a, b, begin, in(2, appended(7, 8, pos(0, 1), "c")), empty},
		[]operation.Op{a, b, begin, in(2, appended(7, 8, pos(0, 1), "c")), in(2, first(9, 10, pos(0, 0), "a", "c"))},
	)
	explained(t, broker.LostAppend, []int64{7, 9},
		[]operation.Op{a, b, begin, in(2, appended(7, 8, pos(0, 1), "c")), in(2, appended(9, 10, pos(0, 1), "d"))},
		[]operation.Op{a, b, begin, in(2, appended(7, 8, pos(0, 1), "c"))}, // c reuses the offset of b
	)
	// A purge requested in one incarnation may take effect in the next.
	stored2 := stored(9, 10, op.Position{Incarnation: 2})
	none := in(2, exchange(11, 12, op.Request{Kind: op.GetBookmark}, op.Reply{}))
	explained(t, broker.BookmarkRewound, []int64{9, 11},
		[]operation.Op{a, begin, stored2, none},
		[]operation.Op{a, in(1, exchange(3, 0, op.Request{Kind: op.Purge, Intent: 1}, op.Reply{})), begin, stored2, none},
		[]operation.Op{a, in(1, purged(3, 4, 1)), begin, stored2, none},                              // the lost purge is executed again
		[]operation.Op{a, in(1, stored(3, 4, pos(0, 0))), begin, none},                               // the bookmark is lost
		[]operation.Op{a, in(1, stored(3, 4, pos(0, 0))), begin, in(2, bookmarked(7, 8, pos(0, 0)))}, // the bookmark survives
	)
	// Sessions are lost, too.
	open := exchange(1, 2, op.Request{Kind: op.Register}, op.Reply{Session: 7})
	expired := numbered(1, exchange(7, 8, op.Request{Kind: op.Append, Payloads: []op.Payload{"c"}}, op.Reply{Code: op.SessionExpired}))
	expired.Ask.Incarnation = 2
	again := open
	again.Ask.Incarnation = 2
	explained(t, broker.RetriedTwice, []int64{1, 7}, []operation.Op{begun(0, 1, 2, pos(0, 0), 0), again, expired}, []operation.Op{open, begun(5, 6, 2, pos(0, 0), 0), expired})
}

// It is a violation if the start offset or the generation moves without a request.
func TestUnrequestedChanges(t *testing.T) {
	abc := appended(1, 2, pos(0, 0), "a", "b", "c")
	explained(t, broker.LostAppend, []int64{1, 3, 5},
		[]operation.Op{abc, trimmed(3, 4, pos(0, 1)), earliest(5, 6, pos(0, 2))},
		[]operation.Op{abc, trimmed(3, 4, pos(0, 1)), earliest(5, 6, pos(0, 1))},
		[]operation.Op{abc, trimmed(3, 4, pos(0, 1)), exchange(4, 0, op.Request{Kind: op.DeleteRecords, At: pos(0, 2)}, op.Reply{}), earliest(5, 6, pos(0, 2))},
		[]operation.Op{abc, trimmed(3, 4, pos(0, 1)), exchange(4, 0, op.Request{Kind: op.DeleteRecords, At: pos(0, -1)}, op.Reply{}), earliest(5, 6, pos(0, 3))},
	)
	explained(t, broker.LostAppend, []int64{1, 3, 4},
		[]operation.Op{abc, trimmed(3, 7, pos(0, 2)), earliest(4, 6, pos(0, 1))},
		[]operation.Op{abc, trimmed(3, 7, pos(0, 2)), earliest(4, 6, pos(0, 0))},
		[]operation.Op{abc, trimmed(3, 7, pos(0, 2)), earliest(4, 6, pos(0, 2))},
	)
	explained(t, broker.UnrequestedPurge, []int64{3, 5},
		[]operation.Op{abc, purged(3, 4, 1), earliest(5, 6, pos(2, 0))},
		[]operation.Op{abc, purged(3, 4, 1), earliest(5, 6, pos(1, 0))},
		[]operation.Op{abc, purged(3, 4, 1), exchange(4, 0, op.Request{Kind: op.Purge}, op.Reply{}), earliest(5, 6, pos(2, 0))},
	)
}

// The checker uses replies that prove that a bookmark (a stored consumer offset) existed without
// showing its value, such as a successful delete.
func TestImpliedBookmarks(t *testing.T) {
	a, set := appended(1, 2, pos(0, 0), "a"), stored(3, 4, pos(0, 0))
	explained(t, broker.OldBookmark, []int64{3, 5, 7},
		[]operation.Op{a, set, purged(5, 6, 1), deleted(7, 8, op.OK)},
		[]operation.Op{a, set, purged(5, 6, 1), deleted(7, 8, op.NotFound)},
		[]operation.Op{a, set, purged(5, 8, 1), deleted(6, 7, op.OK)},
		[]operation.Op{a, stored(3, 6, pos(0, 0)), purged(5, 7, 1), deleted(8, 9, op.NotFound)},
		// The higher purge came first, so the lower one removed nothing.
		[]operation.Op{a, purged(3, 4, 2), appended(5, 6, pos(2, 0), "b"), stored(7, 8, pos(2, 0)), purged(9, 10, 1), deleted(11, 12, op.OK)},
		[]operation.Op{a, purged(3, 4, 1), appended(5, 6, pos(1, 0), "b"), stored(7, 8, pos(1, 0)), purged(9, 10, 1), deleted(11, 12, op.OK)},
	)
	explained(t, broker.BookmarkRewound, []int64{5, 7},
		[]operation.Op{a, set, deleted(5, 6, op.OK), deleted(7, 8, op.OK)},
		[]operation.Op{a, set, stored(4, 0, pos(0, 0)), deleted(5, 6, op.OK), deleted(7, 8, op.OK)},
	)
	abc := appended(1, 2, pos(0, 0), "a", "b", "c")
	late := exchange(9, 10, op.Request{Kind: op.Poll, Reset: op.Latest, Max: 1}, op.Reply{Position: pos(0, 3)})
	explained(t, broker.FreshSkipped, []int64{1, 3, 9},
		[]operation.Op{abc, set, late},
		[]operation.Op{abc, set, trimmed(5, 6, pos(0, 2)), late}, // the bookmark is below the start
	)
	explained(t, broker.FreshSkipped, []int64{1, 3},
		[]operation.Op{a, deleted(3, 4, op.OK)},
		[]operation.Op{a, stored(2, 0, pos(0, 0)), deleted(3, 4, op.OK)},
	)
	refused := exchange(9, 10, op.Request{Kind: op.Poll, Reset: op.Fail, Max: 1}, op.Reply{Code: op.OffsetOutOfRange, Position: pos(0, -1), Start: 2, End: 2})
	ab := appended(1, 2, pos(0, 0), "a", "b")
	explained(t, broker.WrongRefusal, []int64{1, 7, 9},
		[]operation.Op{ab, set, deleted(5, 6, op.OK), trimmed(7, 8, pos(0, 2)), refused},
		[]operation.Op{ab, set, trimmed(7, 8, pos(0, 2)), refused},
	)
}

// Similar histories that break different guarantees get different classes of violation.
func TestSimilarViolations(t *testing.T) {
	a := appended(1, 2, pos(0, 0), "a", "b")
	twice := first(3, 4, pos(0, 0), "a", "b", "a")
	right := []operation.Op{a, first(3, 4, pos(0, 0), "a", "b")}
	explained(t, broker.Duplicate, []int64{1, 3}, []operation.Op{a, twice}, right)
	explained(t, broker.RetriedTwice, []int64{1, 3}, []operation.Op{again(a), twice}, right)
	explained(t, broker.RetriedTwice, []int64{1, 3}, []operation.Op{numbered(1, appended(1, 2, pos(0, 0), "a", "b")), twice}, right)

	set, gone := stored(3, 4, pos(0, 0)), deleted(5, 6, op.NotFound)
	right = []operation.Op{a, set, deleted(5, 6, op.OK)}
	explained(t, broker.BookmarkRewound, []int64{3, 5}, []operation.Op{a, set, gone}, right)
	explained(t, broker.BookmarkRewound, []int64{3, 5}, []operation.Op{a, set, again(gone)}, right)

	lost, beyond := stored(2, 0, pos(0, 3)), next(3, 4, pos(0, 4))
	right = []operation.Op{a, newest(5, 6, pos(0, 2))}
	explained(t, broker.WrongAcceptance, []int64{1, 3}, []operation.Op{a, lost, beyond, newest(5, 6, pos(0, 2))}, right)
	explained(t, broker.Gap, []int64{1, 3},
		[]operation.Op{a, newest(3, 4, pos(0, 4)), first(5, 6, pos(0, 0), "a", "b")}, right)
}

// It is a violation if a reply shows a message or an offset that no append produced.
func TestMessagesNeedAppends(t *testing.T) {
	a := appended(1, 2, pos(0, 0), "a")
	x := unknown(2, op.Request{Kind: op.Append, Payloads: []op.Payload{"x"}})
	explained(t, broker.Invented, []int64{1, 3},
		[]operation.Op{a, first(3, 4, pos(0, 0), "a", "x")},
		[]operation.Op{a, x, first(3, 4, pos(0, 0), "a", "x")},
	)
	explained(t, broker.Invented, []int64{1, 3},
		[]operation.Op{a, x, first(3, 4, pos(0, 0), "a", "y")},
		[]operation.Op{a, x, unknown(2, op.Request{Kind: op.Append, Payloads: []op.Payload{"y"}}), first(3, 4, pos(0, 0), "a", "y")},
	)
	beyond := stored(3, 4, pos(0, 1))
	explained(t, broker.WrongAcceptance, []int64{1, 3},
		[]operation.Op{a, beyond},
		[]operation.Op{a, x, beyond},
		[]operation.Op{a, appended(2, 6, pos(0, 1), "b"), beyond},
		[]operation.Op{in(1, a), begun(2, 3, 2, pos(0, 0), 1), in(2, appended(4, 5, pos(0, 1), "b")), stored(6, 7, op.Position{Incarnation: 2, Offset: 1})},
	)
	explained(t, broker.Gap, []int64{1, 3},
		[]operation.Op{a, x, newest(3, 4, pos(0, 3))},
		[]operation.Op{a, x, newest(3, 4, pos(0, 2))},
	)
}

// It is a violation if two replies name different incarnations (lifetimes) of a partition, and the
// history has no new-incarnation operation between them.
func TestOneIncarnation(t *testing.T) {
	a := in(1, appended(1, 2, pos(0, 0), "a"))
	explained(t, broker.StaleRead, []int64{1, 5},
		[]operation.Op{a, in(2, first(5, 6, pos(0, 0), "a"))},
		[]operation.Op{a, begun(3, 4, 2, pos(0, 0), 1), in(2, first(5, 6, pos(0, 0), "a"))},
		[]operation.Op{a, in(1, first(5, 6, pos(0, 0), "a"))},
	)
}

// The reply stale-sequence is valid only after the session has executed a higher sequence number.
func TestRefusedNumbers(t *testing.T) {
	refused := numbered(2, exchange(5, 6, op.Request{Kind: op.Append, Payloads: []op.Payload{"b"}}, op.Reply{Code: op.StaleSequence}))
	explained(t, broker.WrongRefusal, []int64{1, 5},
		[]operation.Op{numbered(1, appended(1, 2, pos(0, 0), "a")), refused},
		[]operation.Op{numbered(3, appended(1, 2, pos(0, 0), "a")), refused},
		[]operation.Op{numbered(3, unknown(1, op.Request{Kind: op.Append, Payloads: []op.Payload{"a"}})), refused},
	)
}

// A request that takes the sequence number of another one must be refused.
func TestRetryThatDiffers(t *testing.T) {
	original := numbered(1, appended(1, 2, pos(0, 0), "a"))
	refused := numbered(1, exchange(5, 6, op.Request{Kind: op.Append, Payloads: []op.Payload{"b"}}, op.Reply{Code: op.StaleSequence}))
	explained(t, broker.WrongAcceptance, []int64{1, 5},
		[]operation.Op{original, numbered(1, appended(5, 6, pos(0, 0), "b"))},
		[]operation.Op{original, refused},
	)
}

// A purge deletes a bookmark (a stored consumer offset) even if the request that stored it got no
// reply.
func TestPurgeDeletesUnconfirmedBookmarks(t *testing.T) {
	a, found := appended(1, 2, pos(0, 0), "a"), deleted(9, 10, op.OK)
	late := unknown(3, op.Request{Kind: op.StoreBookmark, At: pos(0, 0)})
	bare := unknown(3, op.Request{Kind: op.StoreBookmark, At: pos(0, 0), Bare: true})
	explained(t, broker.OldBookmark, []int64{5, 9},
		[]operation.Op{a, late, purged(5, 8, 1), bookmarked(6, 7, pos(0, 0)), found},
		[]operation.Op{a, late, purged(5, 8, 1), bookmarked(6, 7, pos(0, 0)), deleted(9, 10, op.NotFound)},
		[]operation.Op{a, late, purged(5, 11, 1), bookmarked(6, 7, pos(0, 0)), found},
		[]operation.Op{a, bare, purged(5, 6, 1), appended(7, 8, pos(1, 0), "b"), found},
	)
}

// An unanswered request to delete all records, if it takes effect, removes at least the records
// that were stored before its call.
func TestUnansweredDeletions(t *testing.T) {
	abc, d := appended(1, 2, pos(0, 0), "a", "b", "c"), appended(4, 5, pos(0, 3), "d")
	cut := func(call int64) operation.Op {
		return unknown(call, op.Request{Kind: op.DeleteRecords, At: pos(0, -1)})
	}
	explained(t, broker.LostAppend, []int64{1, 7},
		[]operation.Op{abc, d, cut(6), earliest(7, 8, pos(0, 3))},
		[]operation.Op{abc, d, cut(6), earliest(7, 8, pos(0, 4))},
		[]operation.Op{abc, cut(3), d, earliest(7, 8, pos(0, 3))},
	)
}

// A poll with reset=latest may jump to the end of the log only if the consumer's stored offset is
// below the log's start.
func TestPollsThatBeginAtTheEnd(t *testing.T) {
	abcd, set := appended(1, 2, pos(0, 0), "a", "b", "c", "d"), stored(3, 4, pos(0, 1))
	late := exchange(20, 21, op.Request{Kind: op.Poll, Reset: op.Latest, Max: 1}, op.Reply{Position: pos(0, 4)})
	last := unknown(5, op.Request{Kind: op.StoreBookmark, At: pos(0, 3)})
	explained(t, broker.FreshSkipped, []int64{1, 3, 6, 20},
		[]operation.Op{abcd, set, trimmed(6, 7, pos(0, 2)), late},
		[]operation.Op{abcd, set, trimmed(6, 7, pos(0, 3)), late}, // the bookmark is below the start
		[]operation.Op{abcd, set, trimmed(6, 7, pos(0, 4)), late}, // the same, with start = end
		[]operation.Op{abcd, set, last, trimmed(6, 7, pos(0, 2)), late},
		[]operation.Op{abcd, set, unknown(5, op.Request{Kind: op.DeleteRecords, At: pos(0, -1)}), trimmed(6, 7, pos(0, 2)), late},
	)
	// An auto-commit poll cannot lower the bookmark, unless the bookmark was deleted first.
	low := exchange(8, 9, op.Request{Kind: op.Poll, Strategy: op.First, AutoCommit: true, Max: 1}, op.Reply{Count: 1, Position: pos(0, 0), Records: records([]op.Payload{"a"})})
	set, cut := stored(3, 4, pos(0, 2)), trimmed(10, 11, pos(0, 3))
	explained(t, broker.FreshSkipped, []int64{1, 3, 10, 20},
		[]operation.Op{abcd, set, low, cut, late},
		[]operation.Op{abcd, set, unknown(5, op.Request{Kind: op.DeleteBookmark}), low, cut, late},
		[]operation.Op{abcd, set, unknown(5, op.Request{Kind: op.StoreBookmark, At: pos(0, 0)}), low, cut, late},
	)
	explained(t, broker.FreshSkipped, []int64{1, 3, 10, 20},
		[]operation.Op{abcd, stored(1, 2, pos(0, 3)), stored(3, 4, pos(0, 2)), low, cut, late},
		[]operation.Op{abcd, stored(2, 4, pos(0, 3)), stored(3, 5, pos(0, 2)), low, cut, late},
	)
	// After two concurrent polls, the bookmark is at least the higher of their last offsets.
	one := exchange(4, 5, op.Request{Kind: op.Poll, AutoCommit: true, Max: 1}, op.Reply{Count: 1, Position: pos(0, 0), Records: records([]op.Payload{"a"})})
	two := exchange(3, 6, op.Request{Kind: op.Poll, Strategy: op.First, AutoCommit: true, Max: 3}, op.Reply{Count: 3, Position: pos(0, 0), Records: records([]op.Payload{"a", "b", "c"})})
	explained(t, broker.FreshSkipped, []int64{1, 3, 10, 20},
		[]operation.Op{abcd, two, one, cut, late},
		[]operation.Op{abcd, two, one, unknown(7, op.Request{Kind: op.StoreBookmark, At: pos(0, 0)}), cut, late},
		[]operation.Op{abcd, two, one, last, cut, late},
		[]operation.Op{abcd, exchange(1, 2, op.Request{Kind: op.StoreBookmark, At: pos(0, 3), Bare: true}, op.Reply{}), two, cut, late},
		[]operation.Op{abcd, two, one, cut, exchange(20, 21, late.ReplicaRequest(), op.Reply{Position: pos(0, 3), Count: 1, Records: records([]op.Payload{"d"})})},
	)
	// The bookmark was stored in an older generation.
	ab, cut := appended(12, 13, pos(1, 0), "e", "f"), trimmed(14, 15, pos(1, 1))
	late = exchange(20, 21, late.ReplicaRequest(), op.Reply{Position: pos(1, 2)})
	explained(t, broker.OldBookmark, []int64{3, 5, 12, 20},
		[]operation.Op{abcd, stored(3, 4, pos(0, 1)), purged(5, 6, 1), ab, cut, late},
		[]operation.Op{abcd, stored(3, 4, pos(0, 1)), purged(5, 6, 1), ab, cut, stored(16, 17, pos(1, 1)), late},
	)
}
