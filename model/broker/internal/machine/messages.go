package broker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// message is what the whole history shows of one appended message.
type message struct {
	payload op.Payload
	subject string
	id      uint64
	size    int64 // as counted by the byte limit; 0 if there is no such limit
	append  int32 // noOp if the recording has no append of it
	// shared says that several appends have this payload, so reads do not identify it.
	shared bool
	// recurs says that a poll may have read another copy of it.
	recurs bool

	at, timestamp       int64 // position and timestamp; each may be unknown
	placedBy, stampedBy int32 // the operations that show at and timestamp
	readers             []int32
	// stored is a time by which the message had been stored. needed is a time at which it had not
	// yet been removed.
	stored, needed int64
	// previous and next are its neighbours in the reply to a poll of a log.
	previous, next *message
}

func (m *message) String() string { return operation.Printable(m.payload) }

// identified reports whether the message's payload or timestamp may appear in a reply. If not, the
// checker treats it as interchangeable with similar messages.
func (m *message) identified() bool {
	return len(m.readers) > 0 || m.shared || m.recurs || m.timestamp != unknown
}

// identity returns the value that represents the message in the hash of a model state. Messages that
// no reply mentions are hashed by subject and size alone, so that the checker can merge states that
// differ only in their order.
func (m *message) identity() uint64 {
	if m.identified() {
		return m.id
	}
	return xxhash.Sum64String(m.subject) + uint64(m.size)
}

// messages holds all messages that appear in a partition's history, for lookup by operation or by
// position in the log.
type messages struct {
	all []*message
	// of lists, by operation, the messages that it appends, reads, settles or returns.
	of [][]*message
	// placed are the messages with a known position, sorted. Preexisting are those without
	// an append.
	placed, preexisting []*message
	// sightings are the timestamps that replies show of payloads that may have been stored
	// more than once.
	sightings map[op.Payload][]int64
	// spare and spareLists are the memory, allocated at once, for the elements of all and of.
	spare      []message
	spareLists []*message
}

// allocate makes room for the messages that the operations append and read, and returns how many
// they append.
func (p *History) allocate() (appended int) {
	read := 0
	for i := range p.Ops {
		if o := &p.Ops[i]; o.F == operation.Append {
			appended += len(o.Ask.Payloads)
		} else {
			read += len(o.Answer.Records)
		}
	}
	p.all, p.spare, p.spareLists = make([]*message, 0, appended), make([]message, appended), make([]*message, appended+read)
	p.of, p.sightings = make([][]*message, len(p.Ops)), map[op.Payload][]int64{}
	return appended
}

// newList returns a list for the n messages of one append or poll.
func (p *History) newList(n int) (list []*message) {
	list, p.spareLists = p.spareLists[:n:n], p.spareLists[n:]
	return list
}

func (p *History) newMessage(payload op.Payload, appendedBy int32) *message {
	if len(p.spare) == 0 {
		p.spare = make([]message, 1)
	}
	m := &p.spare[0]
	p.spare, *m = p.spare[1:], message{payload: payload, id: uint64(len(p.all)), append: appendedBy, at: unknown, timestamp: unknown, placedBy: noOp, stampedBy: noOp, stored: search.Forever}
	if p.Limits.Bytes > 0 {
		m.size = max(int64(len(payload)), p.Limits.PaddedTo) + p.Limits.MessageOverhead
	}
	p.all = append(p.all, m)
	return m
}

// indexMessages builds the index of a partition's messages, and reports the violations that need
// no search.
func (p *History) indexMessages() {
	byPayload, failed := make(map[op.Payload]*message, p.allocate()), map[op.Payload]int32{}
	for i := range int32(len(p.Ops)) {
		switch o := &p.Ops[i]; {
		case o.F != operation.Append || p.repeat[i]:
		case o.Outcome == operation.NoEffect || refused(o):
			for _, payload := range o.Ask.Payloads {
				failed[payload] = i
			}
		default:
			p.indexAppend(i, byPayload)
		}
	}
	lookUp := func(payload op.Payload, i int32) *message {
		m := byPayload[payload]
		if m == nil {
			m = p.newMessage(payload, noOp)
			byPayload[payload] = m
			if j, ok := failed[payload]; ok {
				p.report(AbortedRead, i, by(j), "%s was read, although its append failed", m)
			}
		}
		return m
	}
	for i := range int32(len(p.Ops)) {
		switch o := &p.Ops[i]; {
		case o.F == operation.Poll && granted(o):
			p.of[i] = p.newList(len(o.Answer.Records))
			for k := range o.Answer.Records {
				p.of[i][k] = lookUp(o.Answer.Records[k].Payload, i)
			}
			p.indexPoll(i)
		case (o.F == operation.Settle || o.F == operation.Return) && o.Outcome != operation.NoEffect:
			for _, payload := range o.Ask.Payloads {
				p.of[i] = append(p.of[i], lookUp(payload, i))
			}
		}
	}
	p.indexPositions()
}

func (p *History) indexAppend(i int32, byPayload map[op.Payload]*message) {
	o := &p.Ops[i]
	p.of[i] = p.newList(len(o.Ask.Payloads))
	for k, payload := range o.Ask.Payloads {
		m := p.newMessage(payload, i)
		m.subject, m.stored, p.of[i][k] = o.Ask.Subject, o.Return, m
		if k == 0 {
			m.size += p.Limits.AppendOverhead
		}
		if at := o.Answer.Position; at != nil && granted(o) && (k == 0 || !p.Opaque) {
			m.at, m.placedBy, p.ledgers = offsetOf(at)+int64(k), i, p.ledgers || at.Entry()
		}
		// With producer time, the messages of a batch may differ in their timestamps.
		if ts := p.stamp(o.Answer.Timestamp); ts != unknown && granted(o) && (!p.ProducerTime || len(o.Ask.Payloads) == 1) {
			m.timestamp, m.stampedBy = ts, i
		}
		first := byPayload[payload]
		if first == nil {
			byPayload[payload] = m
			continue
		}
		first.shared, m.shared = true, true
		p.sight(payload, first.timestamp)
		p.sight(payload, m.timestamp)
		if p.Kind != Log {
			p.Unsupported = fmt.Sprintf("payload %s is appended twice, and this contract needs unique payloads", m)
		}
	}
}

// recordOffset returns the offset that a poll reports for a record.
func (p *History) recordOffset(o *operation.Op, k int) int64 {
	if at := o.Answer.Records[k].At; at != nil {
		return offsetOf(at)
	}
	first := cmp.Or(o.Answer.Records[0].At, o.Answer.Position)
	if first == nil || k > 0 && (p.Kind != Log || p.hasGaps()) {
		return unknown
	}
	return offsetOf(first) + int64(k)
}

func (p *History) sight(payload op.Payload, timestamp int64) {
	if timestamp != unknown && !slices.Contains(p.sightings[payload], timestamp) {
		p.sightings[payload] = append(p.sightings[payload], timestamp)
	}
}

// mayBeCopy reports whether a poll may have read a duplicate of message m. If m's append was retried
// or got no reply, the partition may store m again after it restarts as a new incarnation.
func (p *History) mayBeCopy(poll *operation.Op, m *message) bool {
	if !p.rollsBack || m.append == noOp {
		return false
	}
	o, at := &p.Ops[m.append], poll.Answer.Position
	return (!answered(o) || o.Again) && !(isTagged(at) && at.Incarnation == o.Ask.Incarnation)
}

func (p *History) indexPoll(i int32) {
	o := &p.Ops[i]
	if len(p.of[i]) > limit(o) {
		p.report(Oversized, i, by(), "the poll asked for %d records and got %d", limit(o), len(p.of[i]))
	}
	for k, m := range p.of[i] {
		record := &o.Answer.Records[k]
		if m.shared || p.mayBeCopy(o, m) {
			if k == 0 && p.recordOffset(o, 0) == unknown {
				p.Unsupported = fmt.Sprintf("payload %s may have been stored twice and is read without a position", m)
			}
			m.recurs = true
			p.sight(m.payload, p.stamp(record.Timestamp))
			continue
		}
		// A stale read of a log whose offsets restart has no step, but it cannot return older messages after newer ones.
		if k > 0 && m.append == noOp && p.of[i][k-1].append != noOp && p.stale(o) && p.Restarts && p.excerpt == Whole {
			p.report(Invented, i, by(p.of[i][k-1].append), "%s was read after %s, but no operation appended it", m, p.of[i][k-1])
		}
		m.readers, m.stored = append(m.readers, i), min(m.stored, o.Return)
		if p.showsStored(i) {
			m.needed = max(m.needed, o.Call)
		}
		if m.append != noOp && o.Return < p.Ops[m.append].Call {
			p.report(WrongOrder, i, by(m.append), "%s was read before its append was called", m)
		}
		if k > 0 && m.previous == nil && p.of[i][k-1].next == nil && !p.of[i][k-1].shared && !p.rollsBack {
			m.previous, p.of[i][k-1].next = p.of[i][k-1], m
		}
		p.ledgers = p.ledgers || record.At != nil && record.At.Entry()
		switch at := p.recordOffset(o, k); {
		case at == unknown || at == m.at:
		case m.at == unknown:
			m.at, m.placedBy = at, i
		default:
			p.reportMoved(i, m, at)
		}
		switch ts := p.stamp(record.Timestamp); {
		case ts == unknown || ts == m.timestamp:
		case m.timestamp == unknown:
			m.timestamp, m.stampedBy = ts, i
		case p.Kind == Log && !p.Protocol:
			p.report(WrongTimestamp, i, by(m.stampedBy), "%s has the timestamps %d and %d", m, m.timestamp, ts)
		}
	}
}

// showsStored reports whether the messages that poll i returned cannot have been removed before its call.
func (p *History) showsStored(i int32) bool {
	o := &p.Ops[i]
	return !p.stale(o) && !p.lagging(o) && !p.expiresApart(o) && !p.repeat[i] && !p.rollsBack
}

// reportMoved reports a message that a poll shows at a second position.
func (p *History) reportMoved(poll int32, m *message, at int64) {
	first, second := p.Ops[m.placedBy].Answer.Position, p.Ops[poll].Answer.Position
	if isTagged(first) && isTagged(second) && first.Generation < second.Generation {
		purge := p.purgeEnding(int64(first.Generation))
		if purge == noOp || generationOf(&p.Ops[purge]) > int64(second.Generation) {
			purge = p.purgeBetween(m.placedBy, poll)
		}
		p.report(PurgedReturned, poll, by(m.append, m.placedBy, purge),
			"%s was read in generation %d, although it was purged with generation %d", m, second.Generation, first.Generation)
		return
	}
	readThere := func(i int32) bool {
		k := slices.Index(p.of[i], m)
		return p.recordOffset(&p.Ops[i], k) == m.at
	}
	n := slices.IndexFunc(m.readers, readThere)
	if n < 0 {
		p.report(PositionReused, poll, by(m.append), "%s was acknowledged at %s but read at %s", m, p.position(m.at), p.position(at))
		return
	}
	class := Duplicate
	if m.append != noOp && (p.Ops[m.append].Again || p.numbered(&p.Ops[m.append])) {
		class = RetriedTwice
	}
	p.report(class, poll, by(m.append, m.readers[n]), "%s is at %s and at %s", m, p.position(m.at), p.position(at))
}

func (p *History) indexPositions() {
	p.placed = make([]*message, 0, len(p.all))
	for _, m := range p.all {
		if m.append == noOp && len(m.readers) > 0 && p.creation != noOp {
			p.report(Invented, m.readers[0], by(p.creation), "%s was read from the new topic, but no operation appended it there", m)
		}
		if m.at != unknown && p.Kind != Queue {
			p.placed = append(p.placed, m)
		} else if m.append == noOp && len(m.readers) > 0 && !p.Backlog {
			p.report(Invented, m.readers[0], by(), "%s was read, but no operation appended it", m)
		}
	}
	p.sortPlaced()
	unique := !p.reusesOffsets()
	var appended *message // the lowest message that has a recorded append
	for n, m := range p.placed {
		switch {
		case unique && n > 0 && p.placed[n-1].at == m.at && !p.sameRequest(p.placed[n-1], m):
			other := p.placed[n-1]
			p.report(PositionReused, m.placedBy, by(other.append, other.placedBy, m.append),
				"position %s holds both %s and %s", p.position(m.at), other, m)
		case m.append != noOp:
			appended = cmp.Or(appended, m)
		case unique && appended != nil:
			p.report(Invented, m.placedBy, by(appended.append), "%s was read at %s, but no operation appended it", m, p.position(m.at))
		default:
			p.preexisting = append(p.preexisting, m)
		}
	}
	if unique && len(p.Violations) == 0 {
		p.checkAppendOrder()
	}
}

// sortPlaced sorts p.placed by position, and equal positions by id. It sorts copies of those keys,
// because following a pointer for each comparison is several times slower.
func (p *History) sortPlaced() {
	type key struct {
		at int64
		id uint64
	}
	keys := make([]key, len(p.placed))
	for n, m := range p.placed {
		keys[n] = key{m.at, m.id}
	}
	slices.SortFunc(keys, func(a, b key) int {
		if a.at != b.at {
			return cmp.Compare(a.at, b.at)
		}
		return cmp.Compare(a.id, b.id)
	})
	for n, k := range keys {
		p.placed[n] = p.all[k.id]
	}
}

// checkAppendOrder reports a violation if offsets contradict real-time order: message B was sent
// after message A was acknowledged, but B has the lower offset.
func (p *History) checkAppendOrder() {
	var latest *message // of those at lower positions, the one whose append was called last
	for _, m := range p.placed {
		switch {
		case m.append == noOp || m.shared:
		case latest != nil && p.Ops[m.append].Return < p.Ops[latest.append].Call:
			p.report(WrongOrder, latest.append, by(m.append, m.placedBy, latest.placedBy), "%s was sent after %s had been acknowledged, and is stored before it", latest, m)
			return
		case latest == nil || p.Ops[m.append].Call > p.Ops[latest.append].Call:
			latest = m
		}
	}
}

// placedAt searches p.placed, the sorted list of messages with known offsets, for the given offset.
// Like slices.BinarySearch, it returns an index and whether a message was found.
func (p *History) placedAt(at int64) (int, bool) {
	return slices.BinarySearchFunc(p.placed, at, func(m *message, at int64) int { return cmp.Compare(m.at, at) })
}

// sameRequest reports whether two messages are those of a request and its retry.
func (p *History) sameRequest(a, b *message) bool {
	return a.append != noOp && b.append != noOp && a.append != b.append &&
		p.numbered(&p.Ops[a.append]) && numberOf(&p.Ops[a.append]) == numberOf(&p.Ops[b.append])
}

// has reports whether the history contains an operation of type f, such as a purge, that may have
// taken effect.
func (p *History) has(f string) bool {
	for i := range p.Ops {
		if p.Ops[i].F == f && p.Ops[i].Outcome != operation.NoEffect {
			return true
		}
	}
	return false
}

// deadline returns the latest time at which operation i can be linearized. That is the time of its
// reply or, for an append without a reply, of the first read of one of its messages. If nothing
// proves that the operation took effect, the result is search.Forever.
func (p *History) deadline(i int32) int64 {
	o := &p.Ops[i]
	if answered(o) {
		return o.Return
	}
	deadline := int64(search.Forever)
	if o.F == operation.Append {
		for _, m := range p.of[i] {
			deadline = min(deadline, max(m.stored, o.Call))
		}
	}
	if deadline == search.Forever {
		return deadline
	}
	return min(deadline, o.Under().Fence)
}

// latest is the last instant at which an operation can take effect, if it ever does.
func (p *History) latest(i int32) int64 { return min(p.deadline(i), p.Ops[i].Under().Fence) }

// storedBy returns an upper bound on the time at which the broker stored message m. It does not
// imply that m was stored.
func (p *History) storedBy(m *message) int64 { return min(m.stored, p.Ops[m.append].Under().Fence) }

// base is the offset of the first message of an append, or unknown.
func (p *History) base(i int32) int64 {
	for k, m := range p.of[i] {
		if m.at != unknown {
			return m.at - int64(k)
		}
	}
	return unknown
}

// appendStep converts append i into a step for the linearizability search, and reports whether the
// search needs it.
//
// An append that got no reply and was never read only uses up offsets, so such appends of equal size
// are interchangeable. They are not needed if the broker may skip offsets anyway. With Rules.Opaque
// they are always needed, because a purge may count their messages as removed.
func (p *History) appendStep(i int32, classSuffix func(*operation.Op) string) (s search.Step, needed bool) {
	s = p.step(i)
	if !s.Is(search.Optional) {
		return s, !refused(&p.Ops[i])
	}
	if s.Flags |= search.Forced; slices.ContainsFunc(p.of[i], (*message).identified) {
		return s, true
	}
	s.Class = p.class(operation.Append, len(p.of[i]), p.Ops[i].Ask.Subject, classSuffix(&p.Ops[i]))
	for _, m := range p.of[i] {
		if m.size > 0 {
			s.Class = p.class("size", s.Class, m.size)
		}
	}
	return s, !p.Holes || p.Opaque
}
