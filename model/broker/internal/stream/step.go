package broker

import (
	"cmp"
	"math"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// streamStep applies one step to a copy of a state. Its methods return false if the reply
// contradicts the state.
type streamStep struct {
	execution
	streamState
	model *streamModel
	// cursor belongs to the step's consumer. moved says that the step changed it.
	cursor cursor
	moved  bool
	// variants is the number of the step's outcomes, if there are several.
	variants int
	// lastExpired is the newest message that the step assumed to have expired.
	lastExpired *message
}

func (m *streamModel) apply(from search.State, e execution, out []search.State) []search.State {
	s := from.(*streamState)
	for variants := 1; e.variant < variants; e.variant++ {
		x := streamStep{execution: e, streamState: *s, model: m, cursor: s.cursors[e.key]}
		ok := x.run()
		variants = x.variants
		switch {
		case !ok:
		case !x.moved && x.streamBounds == s.streamBounds:
			out = append(out, s)
		default:
			next := x.streamState
			if x.moved {
				next.cursors = slices.Clone(s.cursors)
				next.cursors[e.key] = x.cursor
			}
			out = append(out, &next)
		}
	}
	return out
}

func (x *streamStep) run() bool {
	switch {
	case x.phase == expiry:
		x.aged = max(x.aged, x.model.expiry[x.nth].end)
	case x.F == operation.Append && x.phase == secondary:
		x.enforceLimits()
	case x.phase == rollup:
		x.rollUp()
	case x.DeletesMessage():
		return x.deleteMessage()
	case x.F == operation.Count:
		return x.count()
	case x.F == operation.Append:
		return x.append()
	case x.F == operation.ListOffsets:
		return x.listOffsets()
	case isGradual(x.Op):
		x.gradualPurge()
	case x.F == operation.Purge && !x.model.Cursors:
		return x.purge()
	case x.F == operation.Purge && x.phase == secondary:
		x.closeLedgers()
	case x.F == operation.Purge:
		x.skipAll()
	case x.F == operation.StoreBookmark:
		x.acknowledgeThrough()
	case x.Repositions():
		return x.reposition()
	case consumes(x.Op) && x.cursor.existence == deleted:
		return x.phase != primary || len(x.Answer.Records) == 0 || x.rejectDeleted()
	case x.F != operation.Poll:
		x.acknowledge()
	case x.phase == blind:
		x.blindPoll()
	case x.Ask.Strategy != op.Next:
		return x.get()
	case x.phase == secondary:
		return x.nothingDue(infinite)
	default:
		return x.deliver()
	}
	return true
}

// latestPurge returns the index of the operation that last removed messages from the stream, or
// noOp.
func (x *streamStep) latestPurge() int32 {
	if x.purges == nil {
		return noOp
	}
	return x.purges.op
}

// endIs checks the end position from a reply against the stream model's end, and records a violation
// if they conflict. A higher position is allowed if the broker may skip positions.
func (x *streamStep) endIs(at int64) bool {
	class := LatestRegressed
	switch {
	case at == x.end || at > x.end && x.model.Holes:
		return true
	case at > x.end:
		class = Gap
	}
	return x.reject(class, by(x.endBy, x.latestPurge()), "the reply shows position %s, but the next position is %s", x.model.position(at), x.model.position(x.end))
}

func (x *streamStep) append() bool {
	for _, m := range x.model.of[x.index] {
		if m.at != unknown && !x.endIs(m.at) {
			return false
		}
		e := entry{offset: max(m.at, x.end), message: m}
		if m.at == unknown && len(x.model.vacant) > 0 {
			e.offset = x.unrecordedOffset()
		}
		x.live, x.content, x.end = extend(x.live, e), x.content+e.hash(), e.offset+1
	}
	x.endBy = x.index
	x.exceedLimits()
	x.extendTrimming()
	return true
}

func (x *streamStep) listOffsets() bool {
	at, lowest := offsetOf(x.Answer.Position), x.start()
	if x.model.Cursors {
		lowest = x.expired
	}
	switch {
	case at == unknown:
		return x.firstAtTime(infinite)
	case x.Ask.Which == op.LatestOffset, at > x.end && !x.model.Holes:
		return x.endIs(at)
	case at == 0 && x.end == 1:
		return true // a stream that was never written reports first sequence 0
	case x.model.excerpt == Sparse && !x.model.Cursors && x.Ask.Which == op.EarliestOffset:
		// Only a message that the excerpt appends is known to be stored or removed.
		if n, ok := x.model.placedAt(at); ok && at < x.end {
			if _, live := x.find(x.model.placed[n]); !live {
				return x.startIsRemoved(at)
			}
		}
	case at < lowest && x.model.excerpt != Sparse:
		return x.startIsRemoved(at)
	case x.Ask.Which == op.OffsetForTimestamp:
		return x.firstAtTime(at)
	}
	x.oldStart = max(x.oldStart, min(at, x.oldEnd))
	return x.noneIn(0, at, "") && (x.model.Holes || at == x.start() || x.startIsRemoved(at))
}

// startIsRemoved records the violation for a reply that says the stream starts at a message that was
// already removed. It always returns false, so that a failing check can return its result.
func (x *streamStep) startIsRemoved(at int64) bool {
	if x.violation == nil {
		return false
	}
	appended, shown := int32(noOp), int32(noOp)
	purge := x.latestPurge()
	if n, ok := x.model.placedAt(at); ok {
		appended, purge = x.model.placed[n].append, x.removedBy(x.model.placed[n], at)
	}
	for i := range int32(len(x.model.Ops)) {
		if o := &x.model.Ops[i]; o.F == operation.ListOffsets && o.Ask.Which == op.EarliestOffset && o.Return < x.Call && offsetOf(o.Answer.Position) > at {
			shown = i
		}
	}
	if shown == noOp && purge != noOp && isPlainAppend(&x.model.Ops[purge]) {
		return x.reject(LimitExceeded, by(appended, purge), "the reply shows the start at %s after later messages had filled the limit", x.model.position(at))
	}
	if shown == noOp && purge != noOp && !answered(&x.model.Ops[purge]) {
		return x.reject(PurgedReturned, by(appended, purge),
			"the reply shows the start at %s, but other replies need a purge that removes that message", x.model.position(at))
	}
	if latest := x.latestPurge(); shown == noOp && (latest == noOp || !x.model.Ops[latest].Removes()) && (appended == noOp || purge == noOp) {
		return x.reject(StaleStart, by(appended, latest, x.endBy), "the reply shows the start at %s, where no message is stored", x.model.position(at))
	}
	if shown == noOp && (appended == noOp || purge == noOp) {
		return x.reject(IgnoredDeletion, by(appended, x.latestPurge()), "the reply shows the start at %s, but the earlier requests moved it beyond that", x.model.position(at))
	}
	if shown == noOp && !x.model.Ops[purge].Removes() {
		return x.reject(StaleStart, by(appended, purge), "the reply shows the start at %s, but an earlier reply needs that message to be gone", x.model.position(at))
	}
	if shown == noOp {
		return x.reject(IgnoredDeletion, by(appended, purge), "the reply shows the start at %s, but %s had to remove that message", x.model.position(at), kindOfRemoval(&x.model.Ops[purge]))
	}
	return x.reject(StartBack, by(appended, purge, shown), "the reply shows the start at %s, after it was at %s", x.model.position(at), x.model.Ops[shown].Answer.Position)
}

// noneIn reports whether the stream can be free of messages in the positions [from, to) whose
// subject matches filter, as a reply implies. If retention can explain a message's absence, noneIn
// assumes that it expired and removes it from the model. Any other such message is a violation.
func (x *streamStep) noneIn(from, to int64, filter string) bool {
	for {
		found := x.selectLive(from, to, filter, 1)
		if len(found) == 0 {
			return true
		}
		e, consumer := found[0], x.F == operation.Poll && x.Ask.Strategy == op.Next
		if e.offset < x.aged && x.model.expiresApart(x.Op) {
			from = e.offset + 1
			continue
		}
		// Pulsar trims no ledger that an existing subscription still needs.
		if x.mayExpire(e) && (x.model.Retention || !x.model.Cursors || !consumer || x.cursor.next == unknown) {
			x.expire(e)
			continue
		}
		if consumer && slices.Contains(x.cursor.returned, e.offset) {
			return x.reject(IgnoredNak, by(e.append, x.delivery(x.model.History, e.message), x.bindingNak(e.message), x.latestPurge()), "%s did not get %s again after its nak", operation.Printable(x.Ask.Key), e.message)
		}
		if consumer {
			return x.reject(FreshSkipped, by(e.append, x.cursor.by, x.latestPurge()),
				"%s did not get %s at %s, which %s", operation.Printable(x.Ask.Key), e.message, x.model.position(e.offset), x.model.noCause(""))
		}
		if x.violation != nil {
			if purge := x.model.interruptedPurge(e.message, x.index); purge != noOp {
				return x.reject(PartialPurge, by(e.append, purge), "%s at %s is missing, but the unanswered purge has not taken full effect", e.message, x.model.position(e.offset))
			}
		}
		return x.reject(LostAppend, by(e.append, x.latestPurge(), x.pendingPurge()),
			"%s at %s is missing, but %s", e.message, x.model.position(e.offset), x.model.noCause(" it"))
	}
}

// pendingPurge returns the index of an unanswered purge that is newer than the last purge applied,
// or noOp if there is none. A violation report cites it as a possible cause of a missing message.
func (x *streamStep) pendingPurge() int32 {
	for i := x.index; x.violation != nil && i > x.latestPurge(); i-- {
		if o := &x.model.Ops[i]; o.F == operation.Purge && o.Outcome == operation.Unknown {
			return i
		}
	}
	return noOp
}

func (x *streamStep) expire(through entry) {
	x.remove(through.offset+1, "")
	if x.lastExpired = through.message; x.model.Cursors {
		x.expired = through.offset + 1
	}
}

// remove removes the messages below a position whose subjects match filter.
func (x *streamStep) remove(below int64, filter string) {
	n, removed, selects := seek(x.live, below), 0, matcher(filter)
	for _, e := range x.live[:n] {
		if selects(e.subject) {
			x.content, x.time, removed = x.content-e.hash(), max(x.time, e.needed), removed+1
		}
	}
	if removed == n {
		x.live = x.live[n:]
	} else if removed > 0 {
		x.live = slices.DeleteFunc(slices.Clone(x.live), func(e entry) bool { return e.offset < below && selects(e.subject) })
	}
	if selectsAll(filter) {
		x.oldStart = max(x.oldStart, min(below, x.oldEnd))
	}
	x.purges = &removal{op: x.index, below: below, end: x.end, filter: filter, earlier: x.purges}
}

// find returns the position of a message, or unknown, and whether it is stored.
func (x *streamStep) find(m *message) (at int64, live bool) {
	if m.append == noOp {
		return m.at, m.at >= x.oldStart && m.at < x.oldEnd
	}
	i := seek(x.live, m.at)
	if m.at == unknown {
		i = slices.IndexFunc(x.live, func(e entry) bool { return e.message == m })
	}
	if i < 0 || i == len(x.live) || x.live[i].message != m {
		return m.at, false
	}
	return x.live[i].offset, true
}

// readable checks that a poll may return message m, and returns m's position. The message must still
// be stored, unless behind is true, which means that the reader may lag and see removed messages.
func (x *streamStep) readable(m *message, behind bool) (at int64, ok bool) {
	at, live := x.find(m)
	switch {
	case m.subject != "" && !Matches(x.Ask.Subject, m.subject):
		return at, x.reject(Invented, by(m.append), "%s has the subject %s", m, operation.Printable(m.subject))
	case m.append == noOp && at >= x.oldEnd:
		return at, x.reject(Invented, by(), "%s was read, but no operation appended it", m)
	case at >= x.end:
		return at, x.reject(Gap, by(m.append, x.endBy), "%s was read at %s, but the next position is %s", m, x.model.position(at), x.model.position(x.end))
	case live || behind || at < x.aged && x.model.expiresApart(x.Op):
		return at, true
	}
	remover := x.removedBy(m, at)
	if remover != noOp && isPlainAppend(&x.model.Ops[remover]) {
		if shown := x.readWithout(m, at); shown != noOp {
			return at, x.reject(PurgedReturned, by(m.append, remover, shown), "%s was read again after a limit had removed it", m)
		}
		return at, x.reject(LimitExceeded, by(m.append, remover), "%s was read after later messages had filled the limit", m)
	}
	return at, x.reject(PurgedReturned, by(m.append, remover), "%s was read after it had been removed", m)
}

// removedBy returns the index of the operation that removed message m, or noOp if there is none.
// Only violation reports use the result.
func (x *streamStep) removedBy(m *message, at int64) int32 {
	purge := int32(noOp)
	for r := x.purges; r != nil && x.violation != nil; r = r.earlier {
		if (at >= r.from || r.from == 0) && at < min(r.below, r.end) && Matches(r.filter, m.subject) && (at != unknown || purge == noOp) {
			purge = r.op
		}
	}
	return purge
}

// get checks a read that does not begin at a consumer's position, such as a get by sequence.
func (x *streamStep) get() bool {
	stale, records := x.model.stale(x.Op), x.model.of[x.index]
	// A Pulsar reader is a cursor too, so a concurrent truncation moves it past stored messages.
	skips := x.model.truncations.overlaps(x.Op)
	exhausts := x.model.exhausts(x.Op) || refused(x.Op)
	from, to := max(offsetOf(x.Ask.At), 0), int64(infinite)
	// anchored says that the request fixes where the read begins.
	anchored := x.Ask.Strategy == op.First || x.Ask.Strategy == op.Last && exhausts
	if x.Ask.Strategy == op.AtOffset {
		anchored = len(x.model.placed) > 0
		if !x.model.Cursors && !x.model.Opaque && x.Ask.Subject == "" && x.Ask.Key != operation.NewConsumer && (limit(x.Op) == 1 || x.Ask.Max == nil || refused(x.Op)) {
			to = from + 1 // a get by sequence
		}
	}
	if !anchored || x.Ask.Strategy != op.AtOffset {
		from = 0
	}
	first, last := int(x.nth), x.model.readAtOnce(x.index)
	if first > 0 {
		previous, _ := x.find(records[first-1])
		from, anchored, last = previous+1, previous != unknown, first+1
	}
	records, exhausts = records[first:last], exhausts && last == len(records)
	if x.Ask.Strategy == op.First && x.Ask.Subject == "" && first == 0 && len(records) == 0 && exhausts && !skips {
		x.oldStart = x.oldEnd // no message from before the recording is left
	}
	for _, m := range records {
		at, ok := x.readable(m, stale)
		switch {
		case !ok:
			return false
		case at < from && at != unknown && m == x.model.of[x.index][0]:
			return x.reject(WrongStart, by(m.append), "the poll from %s began at %s at %s", x.model.position(from), m, x.model.position(at))
		case at < from && at != unknown:
			return x.reject(WrongOrder, by(m.append), "the poll returned %s at %s, where it had reached %s", m, x.model.position(at), x.model.position(from))
		case anchored && !stale && !skips && !x.noneIn(from, at, x.Ask.Subject), !anchored && at != unknown && !x.firstAtTime(at):
			return false
		}
		from, anchored = at+1, true
	}
	newest := x.Ask.Strategy == op.Last && !stale && (!x.model.mayBeShort(x.Op) || len(records) == limit(x.Op))
	if anchored && !skips && (exhausts || newest) && !x.noneIn(from, to, x.Ask.Subject) {
		return false
	}
	if len(records) == 0 {
		return !exhausts || x.firstAtTime(infinite)
	}
	if x.Ask.AutoCommit {
		x.advance(from)
	}
	if _, live := x.find(records[0]); !live && !stale {
		if newer := x.lastExpired; newer != nil {
			return x.reject(LostAppend, by(records[0].append, newer.append), "%s is missing, although the poll returned the older message %s", newer, records[0])
		}
		return x.reject(PurgedReturned, by(records[0].append, x.removedBy(records[0], records[0].at)), "%s was read after it had been removed", records[0])
	}
	return true
}

// sampledEnd returns the position up to which a purge removes messages. The broker reads the
// stream's end first and removes messages later, so concurrent appends may survive. The checker
// tries every end that the broker may have read; x.variant is the index of the current guess.
func (x *streamStep) sampledEnd(candidates []entry) int64 {
	first := len(x.live)
	for first > 0 && x.model.storedBy(x.live[first-1].message) >= x.Call {
		first--
	}
	if first == len(x.live) {
		x.variants = 1
		return x.end
	}
	survivors := candidates[seek(candidates, x.live[first].offset):]
	if x.variants = len(survivors) + 1; x.variant == 0 || x.variant > len(survivors) {
		return x.end
	}
	return survivors[len(survivors)-x.variant].offset
}

// purge applies a JetStream purge or a Redis XTRIM. A sequence or keep argument of 0 means unset.
func (x *streamStep) purge() bool {
	filter, below := x.Ask.Subject, offsetOf(x.Ask.At)
	selected := x.selectLive(0, infinite, filter, math.MaxInt)
	// old is an upper bound on the number of purged messages that predate the recording.
	old := x.oldEnd - x.oldStart
	switch n := keep(x.Op); {
	case below > 0:
		old = min(old, max(below-x.oldStart, 0))
	case n == 0 && x.model.Opaque:
		below = x.end
	case n == 0:
		below = x.sampledEnd(selected)
	case n <= len(selected):
		below = selected[len(selected)-n].offset
	default:
		below = 0
	}
	removed := seek(selected, below)
	if count := x.Answer.Count; count != nil {
		switch surplus := removed - int(*count); {
		case surplus > 0 && x.mayExpire(selected[surplus-1]):
			x.expire(selected[surplus-1])
		case surplus > 0 || int64(-surplus) > old:
			return x.wrongCount(selected[:removed], old)
		}
	}
	x.remove(min(below, x.end), filter)
	if below > x.end && selectsAll(filter) && !x.model.Opaque {
		x.end, x.endBy = below, x.index
	}
	return true
}

// wrongCount rejects a purge whose count is not that of the selected messages. Up to old more may
// predate the recording.
func (x *streamStep) wrongCount(selected []entry, old int64) bool {
	if x.violation == nil {
		return false
	}
	count, bound, n := int64(*x.Answer.Count), "", int64(len(selected))
	expirable := int64(seek(selected, x.removable()))
	switch {
	case old == 0 && expirable == 0:
	case count < n:
		bound, n = "at least ", n-expirable
	default:
		bound, n = "at most ", n+old
	}
	format := "the purge reports %d removed messages, but it selects %s%d"
	if x.model.dependsOnOrder(&x.execution) {
		format += " in one order of the concurrent requests, and no other order fits"
	}
	return x.reject(WrongCount, by(x.latestPurge(), x.endBy), format, count, bound, n)
}

// closeLedgers applies a Pulsar truncation, which lets the broker delete every closed ledger (storage
// segment). A ledger closes when it is full or the broker restarts, and the history may show neither. The
// model therefore assumes that the newest ledger is closed, unless a later message is written to it.
func (x *streamStep) closeLedgers() {
	current := x.end - 1
	if x.model.ledgers {
		placed, ledger := x.model.placed, current>>entryBits
		next, _ := slices.BinarySearchFunc(placed, x.end, func(m *message, at int64) int { return cmp.Compare(m.at, at) })
		if current = x.end; next < len(placed) && placed[next].at>>entryBits == ledger {
			current = ledger << entryBits
		}
	}
	x.expirable = max(x.expirable, current)
	x.purges = &removal{op: x.index, earlier: x.purges}
}
