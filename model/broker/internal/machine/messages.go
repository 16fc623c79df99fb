package machine

import (
	"cmp"
	"slices"

	"github.com/cespare/xxhash/v2"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
	"purgelab/model/undecided"
)

// Message is what the whole history shows of one appended message.
type Message struct {
	Payload    op.Payload
	Subject    string
	ID         uint64
	Size       int64 // as counted by the byte limit; 0 if there is no such limit
	AppendedBy int32 // NoOp if the recording has no append of it
	// Shared says that several appends have this payload, so reads do not identify it.
	Shared bool
	// Recurs says that a poll may have read another copy of it.
	Recurs    bool
	Tombstone bool
	// Outside says that another writer has appended it during the history.
	Outside bool
	// Transaction is nil for a message outside any.
	Transaction *Transaction

	At, Timestamp       int64 // position and timestamp; each may be unknown
	PlacedBy, StampedBy int32 // the operations that show at and timestamp
	Readers             []int32
	// Stored is a time by which the message had been stored. Needed is a time at which it had not
	// yet been removed.
	Stored, Needed int64
	// Previous and next are its neighbours in the reply to a poll of a log.
	Previous, Next *Message
	// sentFrom is the first call of its append, and of those of its subject at higher positions. Only indexSubjects sets it and peers.
	sentFrom int64
	peers    *Subject
}

func (m *Message) String() string { return operation.Printable(m.Payload) }

// Identified reports whether the message's payload or timestamp may appear in a reply. If not, the
// checker treats it as interchangeable with similar messages.
func (m *Message) Identified() bool {
	return len(m.Readers) > 0 || m.Shared || m.Recurs || m.Timestamp != offsets.Unknown
}

// identity returns the value that represents the message in the hash of a model state. Messages that
// no reply mentions are hashed by subject and size alone, so that the checker can merge states that
// differ only in their order.
func (m *Message) identity() uint64 {
	if m.Identified() || m.Tombstone || m.Transaction != nil {
		return m.ID
	}
	return xxhash.Sum64String(m.Subject) + uint64(m.Size)
}

// messages holds all messages that appear in a partition's history, for lookup by operation or by
// position in the log.
type messages struct {
	Messages []*Message
	// MessagesOf lists, by operation, the messages that it appends, reads, settles or returns.
	MessagesOf [][]*Message
	// ByPosition are the messages with a known position, sorted. Preexisting are those without
	// an append.
	ByPosition, Preexisting []*Message
	// Sightings are the timestamps that replies show of payloads that may have been stored
	// more than once.
	Sightings map[op.Payload][]int64
	// spare and spareLists are the memory, allocated at once, for the elements of all and of.
	spare      []Message
	spareLists []*Message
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
	p.Messages, p.spare, p.spareLists = make([]*Message, 0, appended), make([]Message, appended), make([]*Message, appended+read)
	p.MessagesOf, p.Sightings = make([][]*Message, len(p.Ops)), map[op.Payload][]int64{}
	return appended
}

// newList returns a list for the n messages of one append or poll.
func (p *History) newList(n int) (list []*Message) {
	list, p.spareLists = p.spareLists[:n:n], p.spareLists[n:]
	return list
}

func (p *History) newMessage(payload op.Payload, appendedBy int32) *Message {
	if len(p.spare) == 0 {
		p.spare = make([]Message, 1)
	}
	m := &p.spare[0]
	p.spare, *m = p.spare[1:], Message{Payload: payload, ID: uint64(len(p.Messages)), AppendedBy: appendedBy, At: offsets.Unknown, Timestamp: offsets.Unknown, PlacedBy: NoOp, StampedBy: NoOp, Stored: search.Forever}
	if p.Limits.Bytes > 0 {
		m.Size = max(int64(len(payload)), p.Limits.PaddedTo) + p.Limits.MessageOverhead
	}
	p.Messages = append(p.Messages, m)
	return m
}

// indexMessages builds the index of a partition's messages, and reports the violations that need
// no search.
func (p *History) indexMessages() {
	byPayload, failed := make(map[op.Payload]*Message, p.allocate()), map[op.Payload]int32{}
	for i := range int32(len(p.Ops)) {
		switch o := &p.Ops[i]; {
		case o.F != operation.Append || p.Repeat[i]:
		case o.Outcome == operation.NoEffect || request.Refused(o):
			for _, payload := range o.Ask.Payloads {
				failed[payload] = i
			}
		default:
			p.indexAppend(i, byPayload)
		}
	}
	outside := p.indexOutside()
	lookUp := func(payload op.Payload, i int32) *Message {
		m := byPayload[payload]
		if m == nil {
			m = p.newMessage(payload, NoOp)
			byPayload[payload] = m
			if j, ok := failed[payload]; ok {
				p.Report(broker.AbortedRead, i, By(j), "%s was read, although its append failed", m)
			}
		}
		return m
	}
	for i := range int32(len(p.Ops)) {
		switch o := &p.Ops[i]; {
		case o.F == operation.Poll && request.Granted(o):
			p.MessagesOf[i] = p.newList(len(o.Answer.Records))
			for k, r := range o.Answer.Records {
				if r.Invented && byPayload[r.Payload] == nil {
					p.Report(broker.Invented, i, By(), "%s was read, but no operation appended it here, and no other writer can have", lookUp(r.Payload, i))
				}
				if r.Outside {
					p.MessagesOf[i][k] = outside[placeOf(r)]
				} else {
					p.MessagesOf[i][k] = lookUp(r.Payload, i)
				}
			}
			p.indexPoll(i)
		case (o.F == operation.Settle || o.F == operation.Return) && o.Outcome != operation.NoEffect:
			for _, payload := range o.Ask.Payloads {
				p.MessagesOf[i] = append(p.MessagesOf[i], lookUp(payload, i))
			}
		}
	}
	p.indexPositions()
}

func (p *History) indexAppend(i int32, byPayload map[op.Payload]*Message) {
	o := &p.Ops[i]
	p.MessagesOf[i] = p.newList(len(o.Ask.Payloads))
	for k, payload := range o.Ask.Payloads {
		m := p.newMessage(payload, i)
		m.Subject, m.Tombstone, m.Stored, p.MessagesOf[i][k] = o.SubjectOf(k), o.IsTombstone(k), o.Return, m
		if k == 0 {
			m.Size += p.Limits.AppendOverhead
		}
		if at := o.Answer.Position; at != nil && request.Granted(o) && (k == 0 || !p.Opaque) {
			m.At, m.PlacedBy, p.Ledgers = offsets.Of(at)+int64(k), i, p.Ledgers || at.Entry()
		}
		// With producer time, the messages of a batch may differ in their timestamps.
		if ts := p.Stamp(o.Answer.Timestamp); ts != offsets.Unknown && request.Granted(o) && (!p.ProducerTime || len(o.Ask.Payloads) == 1) {
			m.Timestamp, m.StampedBy = ts, i
		}
		first := byPayload[payload]
		if first == nil {
			byPayload[payload] = m
			continue
		}
		first.Shared, m.Shared = true, true
		p.sight(payload, first.Timestamp)
		p.sight(payload, m.Timestamp)
		if p.Kind != broker.Log {
			p.Unsupported = undecided.PayloadNotUnique.Because("payload %s is appended twice, and this contract needs unique payloads", m)
		}
	}
}

// RecordOffset returns the offset that a poll reports for a record.
func (p *History) RecordOffset(o *operation.Op, k int) int64 {
	if at := o.Answer.Records[k].At; at != nil {
		return offsets.Of(at)
	}
	first := cmp.Or(o.Answer.Records[0].At, o.Answer.Position)
	if first == nil || k > 0 && (p.Kind != broker.Log || p.HasGaps()) {
		return offsets.Unknown
	}
	return offsets.Of(first) + int64(k)
}

func (p *History) sight(payload op.Payload, timestamp int64) {
	if timestamp != offsets.Unknown && !slices.Contains(p.Sightings[payload], timestamp) {
		p.Sightings[payload] = append(p.Sightings[payload], timestamp)
	}
}

// mayBeCopy reports whether a poll may have read a duplicate of message m. If m's append was retried
// or got no reply, the partition may store m again after it restarts as a new incarnation.
func (p *History) mayBeCopy(poll *operation.Op, m *Message) bool {
	if !p.RollsBack || m.AppendedBy == NoOp {
		return false
	}
	o, at := &p.Ops[m.AppendedBy], poll.Answer.Position
	return (!request.Answered(o) || o.Again) && !(offsets.IsTagged(at) && at.Incarnation == o.Ask.Incarnation)
}

func (p *History) indexPoll(i int32) {
	o := &p.Ops[i]
	if len(p.MessagesOf[i]) > request.Limit(o) {
		p.Report(broker.Oversized, i, By(), "the poll asked for %d records and got %d", request.Limit(o), len(p.MessagesOf[i]))
	}
	for k, m := range p.MessagesOf[i] {
		record := &o.Answer.Records[k]
		if m.Shared || p.mayBeCopy(o, m) {
			if k == 0 && p.RecordOffset(o, 0) == offsets.Unknown {
				p.Unsupported = undecided.PositionNotRecorded.Because("payload %s may have been stored twice and is read without a position", m)
			}
			m.Recurs = true
			p.sight(m.Payload, p.Stamp(record.Timestamp))
			continue
		}
		// A stale read of a log whose offsets restart has no step, but it cannot return older messages after newer ones.
		if k > 0 && m.AppendedBy == NoOp && p.MessagesOf[i][k-1].AppendedBy != NoOp && p.Stale(o) && p.Restarts && p.Excerpt == broker.Whole {
			p.Report(broker.Invented, i, By(p.MessagesOf[i][k-1].AppendedBy), "%s was read after %s, but no operation appended it", m, p.MessagesOf[i][k-1])
		}
		m.Readers, m.Stored = append(m.Readers, i), min(m.Stored, o.Return)
		if p.ShowsStored(i) {
			m.Needed = max(m.Needed, o.Call)
		}
		if m.AppendedBy != NoOp && o.Return < p.Ops[m.AppendedBy].Call {
			p.Report(broker.WrongOrder, i, By(m.AppendedBy), "%s was read before its append was called", m)
		}
		if k > 0 && m.Previous == nil && p.MessagesOf[i][k-1].Next == nil && !p.MessagesOf[i][k-1].Shared && !p.RollsBack {
			m.Previous, p.MessagesOf[i][k-1].Next = p.MessagesOf[i][k-1], m
		}
		p.Ledgers = p.Ledgers || record.At != nil && record.At.Entry()
		switch at := p.RecordOffset(o, k); {
		case at == offsets.Unknown || at == m.At:
		case m.At == offsets.Unknown:
			m.At, m.PlacedBy = at, i
		default:
			p.reportMoved(i, m, at)
		}
		switch ts := p.Stamp(record.Timestamp); {
		case ts == offsets.Unknown || ts == m.Timestamp:
		case m.Timestamp == offsets.Unknown:
			m.Timestamp, m.StampedBy = ts, i
		case p.Kind == broker.Log && !p.Protocol:
			p.Report(broker.WrongTimestamp, i, By(m.StampedBy), "%s has the timestamps %d and %d", m, m.Timestamp, ts)
		}
	}
}

// ShowsStored reports whether the messages that poll i returned cannot have been removed before its call.
func (p *History) ShowsStored(i int32) bool {
	o := &p.Ops[i]
	return !p.Stale(o) && !p.Lagging(o) && !p.ExpiresApart(o) && !p.Repeat[i] && !p.RollsBack
}

// reportMoved reports a message that a poll shows at a second position.
func (p *History) reportMoved(poll int32, m *Message, at int64) {
	first, second := p.Ops[m.PlacedBy].Answer.Position, p.Ops[poll].Answer.Position
	if offsets.IsTagged(first) && offsets.IsTagged(second) && first.Generation < second.Generation {
		purge := p.purgeEnding(int64(first.Generation))
		if purge == NoOp || request.GenerationOf(&p.Ops[purge]) > int64(second.Generation) {
			purge = p.PurgeBetween(m.PlacedBy, poll)
		}
		p.Report(broker.PurgedReturned, poll, By(m.AppendedBy, m.PlacedBy, purge),
			"%s was read in generation %d, although it was purged with generation %d", m, second.Generation, first.Generation)
		return
	}
	readThere := func(i int32) bool {
		k := slices.Index(p.MessagesOf[i], m)
		return p.RecordOffset(&p.Ops[i], k) == m.At
	}
	n := slices.IndexFunc(m.Readers, readThere)
	if n < 0 {
		p.Report(broker.PositionReused, poll, By(m.AppendedBy), "%s was acknowledged at %s but read at %s", m, p.Position(m.At), p.Position(at))
		return
	}
	class := broker.Duplicate
	if m.AppendedBy != NoOp && (p.Ops[m.AppendedBy].Again || p.Numbered(&p.Ops[m.AppendedBy])) {
		class = broker.RetriedTwice
	}
	p.Report(class, poll, By(m.AppendedBy, m.Readers[n]), "%s is at %s and at %s", m, p.Position(m.At), p.Position(at))
}

func (p *History) indexPositions() {
	p.ByPosition = make([]*Message, 0, len(p.Messages))
	for _, m := range p.Messages {
		if m.AppendedBy == NoOp && len(m.Readers) > 0 && p.Creation != NoOp && !m.Outside {
			p.Report(broker.Invented, m.Readers[0], By(p.Creation), "%s was read from the new topic, but no operation appended it there", m)
		}
		if m.At != offsets.Unknown && p.Kind != broker.Queue {
			p.ByPosition = append(p.ByPosition, m)
		} else if m.AppendedBy == NoOp && len(m.Readers) > 0 && !p.Backlog {
			p.Report(broker.Invented, m.Readers[0], By(), "%s was read, but no operation appended it", m)
		}
	}
	p.sortPlaced()
	unique := !p.ReusesOffsets()
	var appended *Message // the lowest message that has a recorded append
	for n, m := range p.ByPosition {
		switch {
		case unique && n > 0 && p.ByPosition[n-1].At == m.At && !p.sameRequest(p.ByPosition[n-1], m):
			other := p.ByPosition[n-1]
			p.Report(broker.PositionReused, m.PlacedBy, By(other.AppendedBy, other.PlacedBy, m.AppendedBy),
				"position %s holds both %s and %s", p.Position(m.At), other, m)
		case m.AppendedBy != NoOp:
			appended = cmp.Or(appended, m)
		case unique && appended != nil && !m.Outside:
			p.Report(broker.Invented, m.PlacedBy, By(appended.AppendedBy), "%s was read at %s, but no operation appended it", m, p.Position(m.At))
		default:
			p.Preexisting = append(p.Preexisting, m)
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
		ID uint64
	}
	keys := make([]key, len(p.ByPosition))
	for n, m := range p.ByPosition {
		keys[n] = key{m.At, m.ID}
	}
	slices.SortFunc(keys, func(a, b key) int {
		if a.at != b.at {
			return cmp.Compare(a.at, b.at)
		}
		return cmp.Compare(a.ID, b.ID)
	})
	for n, k := range keys {
		p.ByPosition[n] = p.Messages[k.ID]
	}
}

// checkAppendOrder reports a violation if offsets contradict real-time order: message B was sent
// after message A was acknowledged, but B has the lower offset.
func (p *History) checkAppendOrder() {
	var latest *Message // of those at lower positions, the one whose append was called last
	for _, m := range p.ByPosition {
		switch {
		case m.AppendedBy == NoOp || m.Shared:
		case latest != nil && p.Ops[m.AppendedBy].Return < p.Ops[latest.AppendedBy].Call:
			p.Report(broker.WrongOrder, latest.AppendedBy, By(m.AppendedBy, m.PlacedBy, latest.PlacedBy), "%s was sent after %s had been acknowledged, and is stored before it", latest, m)
			return
		case latest == nil || p.Ops[m.AppendedBy].Call > p.Ops[latest.AppendedBy].Call:
			latest = m
		}
	}
}

// PlacedAt searches p.placed, the sorted list of messages with known offsets, for the given offset.
// Like slices.BinarySearch, it returns an index and whether a message was found.
func (p *History) PlacedAt(at int64) (int, bool) {
	return slices.BinarySearchFunc(p.ByPosition, at, func(m *Message, at int64) int { return cmp.Compare(m.At, at) })
}

// sameRequest reports whether two messages are those of a request and its retry.
func (p *History) sameRequest(a, b *Message) bool {
	return a.AppendedBy != NoOp && b.AppendedBy != NoOp && a.AppendedBy != b.AppendedBy &&
		p.Numbered(&p.Ops[a.AppendedBy]) && request.NumberOf(&p.Ops[a.AppendedBy]) == request.NumberOf(&p.Ops[b.AppendedBy])
}

// Has reports whether the history contains an operation of type f, such as a purge, that may have
// taken effect.
func (p *History) Has(f string) bool {
	for i := range p.Ops {
		if p.Ops[i].F == f && p.Ops[i].Outcome != operation.NoEffect {
			return true
		}
	}
	return false
}

// Deadline returns the latest time at which operation i can be linearized. That is the time of its
// reply or, for an append without a reply, of the first read of one of its messages. If nothing
// proves that the operation took effect, the result is search.Forever.
func (p *History) Deadline(i int32) int64 {
	o := &p.Ops[i]
	if request.Answered(o) {
		return o.Return
	}
	deadline := int64(search.Forever)
	if o.F == operation.Append {
		for _, m := range p.MessagesOf[i] {
			deadline = min(deadline, max(m.Stored, o.Call))
		}
	}
	if deadline == search.Forever {
		return deadline
	}
	return min(deadline, o.Under().Fence)
}

// Latest is the last instant at which an operation can take effect, if it ever does.
func (p *History) Latest(i int32) int64 { return min(p.Deadline(i), p.Ops[i].Under().Fence) }

// StoredBy returns an upper bound on the time at which the broker stored message m. It does not
// imply that m was stored.
func (p *History) StoredBy(m *Message) int64 { return min(m.Stored, p.Ops[m.AppendedBy].Under().Fence) }

// Base is the offset of the first message of an append, or unknown.
func (p *History) Base(i int32) int64 {
	for k, m := range p.MessagesOf[i] {
		if m.At != offsets.Unknown {
			return m.At - int64(k)
		}
	}
	return offsets.Unknown
}

// AppendStep converts append i into a step for the linearizability search, and reports whether the
// search needs it.
//
// An append that got no reply and was never read only uses up offsets, so such appends of equal size
// are interchangeable. They are not needed if the broker may skip offsets anyway. With Rules.Opaque
// they are always needed, because a purge may count their messages as removed. So they are if they can displace others.
func (p *History) AppendStep(i int32, classSuffix func(*operation.Op) string) (s search.Step, needed bool) {
	s = p.NewStep(i)
	if !s.Is(search.Optional) {
		return s, !request.Refused(&p.Ops[i])
	}
	s.Flags |= search.Forced
	if slices.ContainsFunc(p.MessagesOf[i], (*Message).Identified) {
		return s, true
	}
	displaces := p.Kind == broker.Log && p.Compacts() || p.LateLimits && p.Limits.BySize()
	if o := &p.Ops[i]; displaces && (o.Ask.Wire != nil || o.Ask.Tombstone || o.Transaction != nil) {
		return s, true
	}
	s.Class = p.ClassOf(operation.Append, len(p.MessagesOf[i]), p.Ops[i].Ask.Subject, classSuffix(&p.Ops[i]))
	for _, m := range p.MessagesOf[i] {
		if m.Size > 0 {
			s.Class = p.ClassOf("size", s.Class, m.Size)
		}
	}
	return s, !p.Holes || p.Opaque || displaces
}
