package stream

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// streamStep applies one step to a copy of a state. Its methods return false if the reply
// contradicts the state.
type streamStep struct {
	machine.Execution
	streamState
	model *Model
	// cursor belongs to the step's consumer. moved says that the step changed it.
	cursor cursor
	moved  bool
	// variants is the number of the step's outcomes, if there are several.
	variants int
	// lastExpired is the newest message that the step assumed to have expired.
	lastExpired *machine.Message
}

// Apply implements machine.Model.
func (m *Model) Apply(from search.State, e machine.Execution, out []search.State) []search.State {
	s := from.(*streamState)
	for variants := 1; e.Variant < variants; e.Variant++ {
		x := streamStep{Execution: e, streamState: *s, model: m, cursor: s.cursors[e.Key]}
		ok := x.run()
		variants = x.variants
		switch {
		case !ok:
		case !x.moved && x.bounds == s.bounds:
			out = append(out, s)
		default:
			next := x.streamState
			if x.moved {
				next.cursors = slices.Clone(s.cursors)
				next.cursors[e.Key] = x.cursor
			}
			out = append(out, &next)
		}
	}
	return out
}

func (x *streamStep) run() bool {
	switch {
	case x.Phase == machine.Expiry:
		x.aged = max(x.aged, x.model.Expiry[x.Nth].End)
	case x.Phase == machine.Recent:
		return x.recent()
	case x.Phase == machine.Complete:
		return x.complete()
	case x.F == operation.Append && x.Phase == machine.Secondary:
		x.enforceLimits()
	case x.Phase == machine.Rollup:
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
	case x.F == operation.Purge && x.Phase == machine.Secondary:
		x.closeLedgers()
	case x.F == operation.Purge:
		x.skipAll()
	case x.F == operation.StoreBookmark:
		x.acknowledgeThrough()
	case x.Repositions():
		return x.reposition()
	case request.Consumes(x.Op) && x.cursor.existence == deleted:
		return x.Phase != machine.Primary || len(x.Answer.Records) == 0 || x.rejectDeleted()
	case x.F != operation.Poll:
		x.acknowledge()
	case x.Phase == machine.Blind:
		x.blindPoll()
	case x.Ask.Strategy != op.Next:
		return x.get()
	case x.Phase == machine.Secondary && x.model.Lagging(x.Op):
		return x.windowMayBeFull() || x.noneOverdue(x.cursor.next, offsets.Infinite)
	case x.Phase == machine.Secondary:
		return x.nothingDue(offsets.Infinite)
	default:
		return x.deliver()
	}
	return true
}

// latestPurge returns the index of the operation that last removed messages from the stream, or
// NoOp.
func (x *streamStep) latestPurge() int32 {
	if x.purges == nil {
		return machine.NoOp
	}
	return x.purges.op
}

// endIs checks the end position from a reply against the stream model's end, and records a violation
// if they conflict. A higher position is allowed if the broker may skip positions.
func (x *streamStep) endIs(at int64) bool {
	class := broker.LatestRegressed
	switch {
	case at == x.end || at > x.end && x.model.Holes:
		return true
	case at > x.end:
		class = broker.Gap
	}
	return x.Reject(class, machine.By(x.endBy, x.latestPurge()), "the reply shows position %s, but the next position is %s", x.model.Position(at), x.model.Position(x.end))
}

func (x *streamStep) append() bool {
	if x.model.tracksSubjects() && len(x.superseded()) == 0 {
		x.compacted = x.end // a step that removes nothing keeps no state, so it cannot note that
	}
	for _, m := range x.model.MessagesOf[x.Index] {
		if m.At != offsets.Unknown && !x.endIs(m.At) {
			return false
		}
		e := machine.Entry{Offset: max(m.At, x.end), Message: m}
		if m.At == offsets.Unknown && len(x.model.vacant) > 0 {
			e.Offset = x.unrecordedOffset()
		}
		x.live, x.content, x.end = x.live.with(e), x.content+e.Hash(), e.Offset+1
		x.volume = x.volume.Plus(machine.VolumeOf(m))
	}
	x.endBy = x.Index
	x.exceedLimits()
	x.extendTrimming()
	return true
}

func (x *streamStep) listOffsets() bool {
	at, lowest := offsets.Of(x.Answer.Position), x.start()
	if x.model.Cursors {
		lowest = x.expired
	}
	switch {
	case at == offsets.Unknown:
		return x.firstAtTime(offsets.Infinite)
	case x.Ask.Which == op.LatestOffset, at > x.end && !x.model.Holes:
		return x.endIs(at)
	case at == 0 && x.end == 1:
		return true // a stream that was never written reports first sequence 0
	case x.model.Excerpt == broker.Sparse && !x.model.Cursors && x.Ask.Which == op.EarliestOffset:
		// Only a message that the excerpt appends is known to be stored or removed.
		if n, ok := x.model.PlacedAt(at); ok && at < x.end {
			if _, live := x.find(x.model.ByPosition[n]); !live {
				return x.startIsRemoved(at)
			}
		}
	case at < lowest && x.model.Excerpt != broker.Sparse:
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
	if x.Violation == nil {
		return false
	}
	appended, shown := int32(machine.NoOp), int32(machine.NoOp)
	purge := x.latestPurge()
	if n, ok := x.model.PlacedAt(at); ok {
		appended, purge = x.model.ByPosition[n].AppendedBy, x.removedBy(x.model.ByPosition[n], at)
	}
	for i := range int32(len(x.model.Ops)) {
		if o := &x.model.Ops[i]; o.F == operation.ListOffsets && o.Ask.Which == op.EarliestOffset && o.Return < x.Call && offsets.Of(o.Answer.Position) > at {
			shown = i
		}
	}
	if shown == machine.NoOp && purge != machine.NoOp && isPlainAppend(&x.model.Ops[purge]) {
		return x.Reject(broker.LimitExceeded, machine.By(appended, purge), "the reply shows the start at %s after later messages had filled the limit", x.model.Position(at))
	}
	if shown == machine.NoOp && purge != machine.NoOp && !request.Answered(&x.model.Ops[purge]) {
		return x.Reject(broker.PurgedReturned, machine.By(appended, purge),
			"the reply shows the start at %s, but other replies need a purge that removes that message", x.model.Position(at))
	}
	if latest := x.latestPurge(); shown == machine.NoOp && (latest == machine.NoOp || !x.model.Ops[latest].Removes()) && (appended == machine.NoOp || purge == machine.NoOp) {
		return x.Reject(broker.StaleStart, machine.By(appended, latest, x.endBy), "the reply shows the start at %s, where no message is stored", x.model.Position(at))
	}
	if shown == machine.NoOp && (appended == machine.NoOp || purge == machine.NoOp) {
		return x.Reject(broker.IgnoredDeletion, machine.By(appended, x.latestPurge()), "the reply shows the start at %s, but the earlier requests moved it beyond that", x.model.Position(at))
	}
	if shown == machine.NoOp && !x.model.Ops[purge].Removes() {
		return x.Reject(broker.StaleStart, machine.By(appended, purge), "the reply shows the start at %s, but an earlier reply needs that message to be gone", x.model.Position(at))
	}
	if shown == machine.NoOp {
		return x.Reject(broker.IgnoredDeletion, machine.By(appended, purge), "the reply shows the start at %s, but %s had to remove that message", x.model.Position(at), kindOfRemoval(&x.model.Ops[purge]))
	}
	return x.Reject(broker.StartBack, machine.By(appended, purge, shown), "the reply shows the start at %s, after it was at %s", x.model.Position(at), x.model.Ops[shown].Answer.Position)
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
		if e.Offset < x.aged && x.model.ExpiresApart(x.Op) {
			from = e.Offset + 1
			continue
		}
		if x.model.LateLimits && x.isSuperseded(e) {
			x.remove(e.Offset+1, e.Subject)
			continue
		}
		if e.Tombstone && x.model.Compacts() {
			if !x.mayLackTombstone(e.Message) {
				return false
			}
			x.remove(e.Offset+1, e.Subject)
			continue
		}
		// Pulsar trims no ledger that an existing subscription still needs.
		if x.mayExpire(e) && (x.model.Retention || !x.model.Cursors || !consumer || x.cursor.next == offsets.Unknown) {
			x.expire(e)
			continue
		}
		if consumer && slices.Contains(x.cursor.returned, e.Offset) {
			return x.Reject(broker.IgnoredNak, machine.By(e.AppendedBy, x.Delivery(x.model.History, e.Message), x.bindingNak(e.Message), x.latestPurge()), "%s did not get %s again after its nak", operation.Printable(x.Ask.Key), e.Message)
		}
		if consumer {
			return x.Reject(broker.FreshSkipped, machine.By(e.AppendedBy, x.cursor.by, x.latestPurge()),
				"%s did not get %s at %s, which %s", operation.Printable(x.Ask.Key), e.Message, x.model.Position(e.Offset), x.model.NoCause(""))
		}
		if x.Violation != nil {
			if purge := x.model.InterruptedPurge(e.Message, x.Index); purge != machine.NoOp {
				return x.Reject(broker.PartialPurge, machine.By(e.AppendedBy, purge), "%s at %s is missing, but the unanswered purge has not taken full effect", e.Message, x.model.Position(e.Offset))
			}
		}
		return x.Reject(broker.LostAppend, machine.By(e.AppendedBy, x.latestPurge(), x.pendingPurge()),
			"%s at %s is missing, but %s", e.Message, x.model.Position(e.Offset), x.model.NoCause(" it"))
	}
}

// pendingPurge returns the index of an unanswered purge that is newer than the last purge applied,
// or NoOp if there is none. A violation report cites it as a possible cause of a missing message.
func (x *streamStep) pendingPurge() int32 {
	for i := x.Index; x.Violation != nil && i > x.latestPurge(); i-- {
		if o := &x.model.Ops[i]; o.F == operation.Purge && o.Outcome == operation.Unknown {
			return i
		}
	}
	return machine.NoOp
}

func (x *streamStep) expire(through machine.Entry) {
	x.remove(through.Offset+1, "")
	if x.lastExpired = through.Message; x.model.Cursors {
		x.expired = through.Offset + 1
	}
}

// remove removes the messages below a position whose subjects match filter.
func (x *streamStep) remove(below int64, filter string) {
	if broker.SelectsAll(filter) {
		for e := range x.live.between(0, below) {
			x.forget(e)
		}
		x.live, x.oldStart = x.live.withoutBelow(below), max(x.oldStart, min(below, x.oldEnd))
	} else {
		removed := x.selectBelow(below, filter)
		for _, e := range removed {
			x.forget(e)
		}
		x.live = x.live.without(removed...)
	}
	x.purges = &removal{op: x.Index, below: below, end: x.end, filter: filter, earlier: x.purges}
}

// forget takes a message that is being removed out of the state's summaries.
func (x *streamStep) forget(e machine.Entry) {
	x.content, x.time = x.content-e.Hash(), max(x.time, e.Needed)
	if e.Offset >= x.measured {
		x.volume = x.volume.Minus(machine.VolumeOf(e.Message))
	}
}

// find returns the position of a message, or unknown, and whether it is stored.
func (x *streamStep) find(m *machine.Message) (at int64, live bool) {
	if m.AppendedBy == machine.NoOp {
		return m.At, m.At >= x.oldStart && m.At < x.oldEnd
	}
	return x.live.find(m)
}

// readable checks that a poll may return message m, and returns m's position. The message must still
// be stored, unless behind is true, which means that the reader may lag and see removed messages.
func (x *streamStep) readable(m *machine.Message, behind bool) (at int64, ok bool) {
	at, live := x.find(m)
	switch {
	case m.Subject != "" && !broker.Matches(x.Ask.Subject, m.Subject):
		return at, x.Reject(broker.Invented, machine.By(m.AppendedBy), "%s has the subject %s", m, operation.Printable(m.Subject))
	case m.AppendedBy == machine.NoOp && at >= x.oldEnd:
		return at, x.Reject(broker.Invented, machine.By(), "%s was read, but no operation appended it", m)
	case at >= x.end:
		return at, x.Reject(broker.Gap, machine.By(m.AppendedBy, x.endBy), "%s was read at %s, but the next position is %s", m, x.model.Position(at), x.model.Position(x.end))
	case live || behind || at < x.aged && x.model.ExpiresApart(x.Op):
		return at, true
	}
	remover := x.removedBy(m, at)
	if remover != machine.NoOp && isPlainAppend(&x.model.Ops[remover]) {
		if shown := x.readWithout(m, at); shown != machine.NoOp {
			return at, x.Reject(broker.PurgedReturned, machine.By(m.AppendedBy, remover, shown), "%s was read again after a limit had removed it", m)
		}
		return at, x.Reject(broker.LimitExceeded, machine.By(m.AppendedBy, remover), "%s was read after later messages had filled the limit", m)
	}
	return at, x.Reject(broker.PurgedReturned, machine.By(m.AppendedBy, remover), "%s was read after it had been removed", m)
}

// removedBy returns the index of the operation that removed message m, or NoOp if there is none.
// Only violation reports use the result.
func (x *streamStep) removedBy(m *machine.Message, at int64) int32 {
	purge := int32(machine.NoOp)
	for r := x.purges; r != nil && x.Violation != nil; r = r.earlier {
		if (at >= r.from || r.from == 0) && at < min(r.below, r.end) && broker.Matches(r.filter, m.Subject) && (at != offsets.Unknown || purge == machine.NoOp) {
			purge = r.op
		}
	}
	return purge
}

// get checks a read that does not begin at a consumer's position, such as a get by sequence.
func (x *streamStep) get() bool {
	stale, records := x.model.Stale(x.Op), x.model.MessagesOf[x.Index]
	// A Pulsar reader is a cursor too, so a concurrent truncation moves it past stored messages.
	skips := x.model.truncations.Overlaps(x.Op)
	exhausts := x.model.Exhausts(x.Op) || request.Refused(x.Op)
	from, to := max(offsets.Of(x.Ask.At), 0), int64(offsets.Infinite)
	// anchored says that the request fixes where the read begins.
	anchored := x.Ask.Strategy == op.First || x.Ask.Strategy == op.Last && exhausts
	if x.Ask.Strategy == op.AtOffset {
		anchored = len(x.model.ByPosition) > 0
		if x.getsBySequence() {
			to = from + 1
		}
	}
	if !anchored || x.Ask.Strategy != op.AtOffset {
		from = 0
	}
	first, last := int(x.Nth), x.model.readAtOnce(x.Index)
	if first > 0 {
		previous, _ := x.find(records[first-1])
		from, anchored, last = previous+1, previous != offsets.Unknown, first+1
	}
	records, exhausts = records[first:last], exhausts && last == len(records)
	if x.Ask.Strategy == op.First && x.Ask.Subject == "" && first == 0 && !skips {
		beginsWithNew := len(records) > 0 && records[0].AppendedBy != machine.NoOp && !stale && !x.model.Cursors && x.model.Excerpt == broker.Whole
		if beginsWithNew || len(records) == 0 && exhausts {
			x.oldStart = x.oldEnd // no message from before the recording is left
		}
	}
	for _, m := range records {
		at, ok := x.readable(m, stale)
		switch {
		case !ok:
			return false
		case at < from && at != offsets.Unknown && m == x.model.MessagesOf[x.Index][0]:
			return x.Reject(broker.WrongStart, machine.By(m.AppendedBy), "the poll from %s began at %s at %s", x.model.Position(from), m, x.model.Position(at))
		case at < from && at != offsets.Unknown:
			return x.Reject(broker.WrongOrder, machine.By(m.AppendedBy), "the poll returned %s at %s, where it had reached %s", m, x.model.Position(at), x.model.Position(from))
		case anchored && !stale && !skips && !x.noneIn(from, at, x.Ask.Subject), !anchored && at != offsets.Unknown && !x.firstAtTime(at):
			return false
		}
		from, anchored = at+1, true
	}
	newest := x.Ask.Strategy == op.Last && !stale && (!x.model.MayBeShort(x.Op) || len(records) == request.Limit(x.Op))
	if anchored && !skips && (exhausts || newest) && !x.noneIn(from, to, x.Ask.Subject) {
		return false
	}
	if len(records) == 0 {
		return !exhausts || x.firstAtTime(offsets.Infinite)
	}
	if x.Ask.AutoCommit {
		x.advance(from)
	}
	if _, live := x.find(records[0]); !live && !stale {
		if newer := x.lastExpired; newer != nil {
			return x.Reject(broker.LostAppend, machine.By(records[0].AppendedBy, newer.AppendedBy), "%s is missing, although the poll returned the older message %s", newer, records[0])
		}
		return x.Reject(broker.PurgedReturned, machine.By(records[0].AppendedBy, x.removedBy(records[0], records[0].At)), "%s was read after it had been removed", records[0])
	}
	return true
}

// getsBySequence reports whether a poll by offset may ask for one position, and not for the next stored message.
func (x *streamStep) getsBySequence() bool {
	plain := !x.model.Cursors && !x.model.Opaque && x.Ask.Subject == "" && x.Ask.Key != operation.NewConsumer
	return plain && (request.Limit(x.Op) == 1 || x.Ask.Max == nil || request.Refused(x.Op))
}

// sampledEnd returns the position up to which a purge removes messages. The broker reads the
// stream's end first and removes messages later, so concurrent appends may survive. The checker
// tries every end that the broker may have read; x.variant is the index of the current guess.
func (x *streamStep) sampledEnd(candidates entryList) int64 {
	first := x.live.len()
	for first > 0 && x.model.StoredBy(x.live.at(first-1).Message) >= x.Call {
		first--
	}
	if first == x.live.len() {
		x.variants = 1
		return x.end
	}
	survivors := candidates.withoutBelow(x.live.at(first).Offset)
	x.variants = survivors.len() + 1
	if x.Variant == 0 || x.Variant > survivors.len() {
		return x.end
	}
	return survivors.at(survivors.len() - x.Variant).Offset
}

// purge applies a JetStream purge or a Redis XTRIM. A sequence or keep argument of 0 means unset.
func (x *streamStep) purge() bool {
	filter, below := x.Ask.Subject, offsets.Of(x.Ask.At)
	selected := x.live.matching(filter)
	// old is an upper bound on the number of purged messages that predate the recording.
	old := x.oldEnd - x.oldStart
	switch n := request.Keep(x.Op); {
	case below > 0:
		old = min(old, max(below-x.oldStart, 0))
	case n == 0 && x.model.Opaque:
		below = x.end
	case n == 0:
		below = x.sampledEnd(selected)
	case n <= selected.len():
		below = selected.at(selected.len() - n).Offset
	default:
		below = 0
	}
	removed := selected.countBelow(below)
	if count := x.Answer.Count; count != nil {
		switch surplus := removed - int(*count); {
		case surplus > 0 && x.mayExpire(selected.at(surplus-1)):
			x.expire(selected.at(surplus - 1))
		case surplus > 0 || int64(-surplus) > old:
			return x.wrongCount(selected.all()[:removed], old)
		}
	}
	x.remove(min(below, x.end), filter)
	if below > x.end && broker.SelectsAll(filter) && !x.model.Opaque {
		x.end, x.endBy = below, x.Index
	}
	return true
}

// wrongCount rejects a purge whose count is not that of the selected messages. Up to old more may
// predate the recording.
func (x *streamStep) wrongCount(selected []machine.Entry, old int64) bool {
	if x.Violation == nil {
		return false
	}
	count, bound, n := int64(*x.Answer.Count), "", int64(len(selected))
	expirable := int64(machine.Seek(selected, x.removable()))
	switch {
	case old == 0 && expirable == 0:
	case count < n:
		bound, n = "at least ", n-expirable
	default:
		bound, n = "at most ", n+old
	}
	format := "the purge reports %d removed messages, but it selects %s%d"
	if x.model.DependsOnOrder(&x.Execution) {
		format += " in one order of the concurrent requests, and no other order fits"
	}
	return x.Reject(broker.WrongCount, machine.By(x.latestPurge(), x.endBy), format, count, bound, n)
}
