// Package stream models a log with subjects and delivery cursors: NATS JetStream, Pulsar and Redis.
package stream

import (
	"fmt"
	"slices"

	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Model is the sequential model of a stream, as in NATS JetStream: a log in which a purge may
// remove only the messages of some subjects, and in which each consumer's read position is tracked
// separately from its acknowledgements.
type Model struct {
	*machine.History
	initial []search.State
	// firstBlindPurge is the first call of a purge of unknown outcome.
	firstBlindPurge int64
	// nakked lists the confirmed naks of each delivery.
	nakked map[delivery][]int32
	// acks lists the acks of each delivery, or is nil; see findAcks. A nil message stands for any.
	acks map[delivery][]int32
	// ackIndexes has an index for each consumer, and byPosition all messages, those without a position first; only if tracksAcks.
	ackIndexes map[string]*ackIndex
	byPosition []*machine.Message
	// truncations is empty unless the broker is Pulsar.
	truncations machine.Activity
	purgeOrder  purgeOrder
	// vacant are the requested positions without a known message, sorted; only with Opaque.
	vacant []int64
	// repositions are the creations, deletions and seeks of each consumer.
	repositions map[string]machine.Activity
	// deletedBy holds, for each position, the time of the reply that has acknowledged its deletion; only with LateLimits.
	deletedBy map[int64]int64
	// onlyPurges is set if no other request removes messages.
	onlyPurges bool
	gradual    bool // some purge is gradual
	ordered    bool // see timesRise
}

type delivery struct {
	key string
	*machine.Message
}

// streamState is the state of the stream model between two operations.
type streamState struct {
	bounds
	live    entryList
	cursors []cursor // by key
	endBy   int32
	purges  *removal
	// volume measures the stored messages from the position measured on. No subject exceeds its limit, except through a
	// message from the position compacted on. subjects.go explains deleted. They only save work, and so are not hashed.
	volume              machine.Volume
	measured, compacted int64
	deleted             *offsets.Set
}

// bounds holds the scalar part of the stream model's state: the end position, the retention
// thresholds, a hash of the messages and the time. It is a separate struct so that == can compare it.
type bounds struct {
	end int64
	// Positions from oldStart to oldEnd may hold messages from before the recording.
	oldStart, oldEnd int64
	// expirable is the position below which messages may be removed without a request.
	expirable int64
	// expired is the position below which messages have been removed without a request.
	expired int64
	// aged is the position below which messages may have reached the limit on their age.
	aged     int64
	trimming trimming
	content  uint64 // hash of live
	time     int64  // see TimeClock
}

// removal records what an operation removed, for explanations.
type removal struct {
	op               int32
	from, below, end int64
	filter           string
	earlier          *removal
}

func (s *streamState) start() int64 {
	switch {
	case s.oldStart < s.oldEnd:
		return s.oldStart
	case len(s.live.slots) > 0:
		return s.live.slots[0].Offset
	}
	return s.end
}

// selectLive lists at most n stored messages between the positions from and to whose subjects match
// filter.
func (s *streamState) selectLive(from, to int64, filter string, n int) []machine.Entry {
	return s.live.first(n, from, to, filter)
}

func (s *streamState) Hash(key search.Key) uint64 {
	h := machine.Mix(s.content, s.end, s.start(), s.oldEnd, s.expirable, s.expired, s.aged, s.trimming.below, int64(s.trimming.running))
	for _, c := range machine.Selected(s.cursors, key) {
		h = machine.Mix(machine.Mix(h, c.next, c.cleared, c.acked, int64(c.existence), int64(len(c.unacked)), int64(len(c.returned))), c.unacked...)
		h = machine.Mix(h, c.returned...)
	}
	return h
}

const entryBytes = 24

func (s *streamState) Bytes() int { return s.live.len() * entryBytes }

func (s *streamState) Clock() search.Clock {
	return search.Clock{machine.EndClock: s.end, machine.StartClock: s.start(), machine.TimeClock: s.time}
}

func (s *streamState) String() string {
	return fmt.Sprintf("%d messages: %s", s.live.len(), operation.DescribeList(s.live.len(), func(k int) string { return s.live.at(k).Message.String() }))
}

// New returns the model of a stream for a history. It may add violations that need no search.
func New(p *machine.History) *Model {
	m := &Model{History: p, nakked: map[delivery][]int32{}, firstBlindPurge: search.Forever}
	for i := range p.Ops {
		// Pulsar's client delays naks, so a Pulsar nak guarantees nothing.
		if o := &p.Ops[i]; o.F == operation.Return && request.Granted(o) && !p.Cursors {
			for _, named := range p.MessagesOf[i] {
				d := delivery{o.Ask.Key, named}
				m.nakked[d] = append(m.nakked[d], int32(i))
			}
		}
	}
	m.truncations = p.ActivityOf(func(o *operation.Op) bool { return p.Cursors && o.F == operation.Purge && o.Ask.Key == "" })
	if p.Cursors {
		m.findSubscriptions()
	}
	if p.Cursors && p.Has(operation.Count) || m.tracksAcks() {
		m.findAcks()
	}
	if p.Any((*operation.Op).Repositions) {
		m.repositions = map[string]machine.Activity{}
		for _, key := range p.Names {
			m.repositions[key] = p.ActivityOf(func(o *operation.Op) bool { return o.Repositions() && o.Ask.Key == key })
		}
	}
	m.onlyPurges, m.gradual = !p.Any(removesOutOfOrder), p.Any(isGradual)
	if m.tracksAcks() {
		m.indexAcks()
	}
	if p.Opaque {
		m.prepareOpaque()
	}
	m.ordered = m.timesRise()
	empty := m.firstPosition()
	for _, end := range p.InitialEnds(empty, m.neededEnd) {
		s := &streamState{cursors: slices.Repeat([]cursor{{next: offsets.Unknown, by: p.Creation, clearedBy: machine.NoOp}}, len(p.Names)), endBy: p.Creation}
		s.end, s.oldStart, s.oldEnd, s.aged = end, empty, end, p.Expiry.At(0)
		if p.Retention {
			s.expirable = offsets.Infinite
		}
		m.initial = append(m.initial, s)
	}
	if !p.Cursors {
		m.checkPurges()
		m.compareGauges()
	}
	if p.Limits.AckDeadline != nil {
		m.checkAckWait()
	}
	if !p.Cursors && !p.Retention && m.onlyPurges {
		m.checkSurvivors()
	}
	return m
}

// firstPosition is the end of a stream that was never written.
func (m *Model) firstPosition() int64 {
	if m.Cursors || len(m.ByPosition) > 0 && m.ByPosition[0].At == 0 {
		return 0
	}
	return 1
}

// Initial implements machine.Model.
func (m *Model) Initial() []search.State { return m.initial }

// CanWait reports whether the linearizability search can postpone one step until after another
// without missing a valid order. The arguments optional and required are the indexes of the two
// steps. All of these must hold:
//   - The first step is a publish that got no reply and was never read.
//   - The second step is valid without that publish's sequence numbers and messages.
//   - No purge of unknown outcome can remove those messages in between.
func (m *Model) CanWait(from search.State, optional, required int32) bool {
	s, i := from.(*streamState), m.Steps[required].Op
	o, need := &m.Ops[i], m.neededEnd(i)
	switch {
	case !m.Steps[optional].Is(search.Forced) || m.firstBlindPurge <= m.Steps[required].Return || m.Retention || m.Limits.IsSet() || m.Limits.Unacked > 0 || s.end < need.Lo:
		return false
	case !m.onlyPurges || m.gradual || o.F == operation.Count:
		return false
	case o.F != operation.Purge:
		return need.Lo == need.Hi || o.F != operation.Append && o.F != operation.StoreBookmark && o.F != operation.CreateConsumer && !request.IsBlind(o)
	case o.Answer.Count == nil:
		return false
	}
	return s.live.count(0, o.Ask.Subject) >= int(*o.Answer.Count)+request.Keep(o)
}

// neededEnd returns the range of stream end positions that is consistent with the reply to operation
// i. For example, a poll that returned position 5 implies an end of at least 6.
func (m *Model) neededEnd(i int32) offsets.Span {
	o := &m.Ops[i]
	need := offsets.AtLeast(0)
	switch at := offsets.Of(o.Answer.Position); {
	case o.F == operation.Append && m.Base(i) != offsets.Unknown:
		return offsets.Exactly(m.Base(i))
	case !request.Granted(o):
	case o.F == operation.ListOffsets && at != offsets.Unknown && o.Ask.Which == op.LatestOffset:
		return offsets.Exactly(at)
	case o.F == operation.ListOffsets:
		need.Lo = max(at, 0)
	case o.DeletesMessage():
		need.Lo = offsets.Of(o.Ask.At) + 1
	case o.F == operation.Count && request.ChecksCount(o) && *o.Answer.Count > 0:
		need.Lo = int64(*o.Answer.Count) + m.firstPosition()
	case o.F == operation.Poll:
		for _, read := range m.MessagesOf[i] {
			need.Lo = max(need.Lo, read.At+1)
		}
	}
	return need
}

// Add implements machine.Model.
func (m *Model) Add(i int32) {
	o := &m.Ops[i]
	s, needed := m.NewStep(i), !request.Refused(o)
	if o.F == operation.Append {
		s, needed = m.AppendStep(i, func(o *operation.Op) string { return o.Ask.Rollup.String() })
	}
	end := m.neededEnd(i)
	if s.Hi[machine.EndClock] = end.Hi; !m.Holes {
		s.Lo[machine.EndClock] = end.Lo
	} else if m.Opaque {
		s.Lo[machine.EndClock] = m.lowestEnd(end.Lo)
	}
	switch {
	case o.F == operation.Poll && (needed || o.Answer.Code == op.NotFound):
		m.addPoll(s)
	case o.DeletesMessage():
		m.addDeletion(s)
	case !needed:
	case o.F == operation.Count:
		m.addCount(s)
	case o.F == operation.ListOffsets:
		if at := offsets.Of(o.Answer.Position); at != offsets.Unknown && request.Granted(o) {
			s.Flags = search.Observes
			if !m.Holes {
				s.Hi[machine.StartClock] = max(at, 1)
			}
			m.Push(s, machine.Part{})
		} else if request.Granted(o) && request.NotFound(o) && m.checksTime(o) {
			s.Flags = search.Observes
			m.Push(s, machine.Part{})
		}
	case isGradual(o):
		m.addGradualPurge(s)
	case o.F == operation.Purge:
		m.addPurge(s)
	case o.F == operation.Append:
		m.addAppend(s)
	case o.Repositions():
		m.addReposition(s)
	case o.F == operation.Return && !request.Answered(o): // an unacked message may be redelivered anyway
	case o.F != operation.StoreBookmark && !slices.ContainsFunc(m.MessagesOf[i], func(named *machine.Message) bool { return m.nakked[delivery{o.Ask.Key, named}] != nil }):
		// An ack that cancels no nak only forbids a redelivery, so it enables no other step.
		if s.Key, s.Flags = m.Keys[o.Ask.Key], search.Observes; request.Answered(o) {
			m.Push(s, machine.Part{})
		}
	default:
		s.Key = m.Keys[o.Ask.Key]
		m.Push(s, machine.Part{})
	}
}

// addPoll adds the poll s to the linearizability search. A consumer's poll is not atomic, because
// the server distributes messages one at a time among concurrent polls. Each of its records
// therefore gets its own linearization point.
func (m *Model) addPoll(s search.Step) {
	o := &m.Ops[s.Op]
	if request.Consumes(o) {
		s.Key = m.Keys[o.Ask.Key]
	}
	switch {
	case request.IsBlind(o):
		if request.Consumes(o) {
			s.Class = m.ClassOf(o.F, s.Key, o.Ask.Strategy, o.Ask.Subject, request.Limit(o))
			m.Push(s, machine.Part{Phase: machine.Blind})
		}
	case o.Ask.Strategy != op.Next:
		if !request.Consumes(o) {
			s.Flags = search.Observes
		}
		if !m.Stale(o) || len(m.MessagesOf[s.Op]) > 0 {
			s.After = m.Push(s, machine.Part{})
		}
		for k := m.readAtOnce(s.Op); k < len(m.MessagesOf[s.Op]); k++ {
			s.After = m.Push(s, machine.Part{Nth: int32(k)})
		}
	default:
		for k, read := range m.MessagesOf[s.Op] {
			s.Lo[machine.EndClock] = max(read.At+1, 0)
			s.After = m.Push(s, machine.Part{Nth: int32(k)})
		}
		if m.Exhausts(o) && (!m.Lagging(o) || m.HorizonOf(o) > 0) {
			s.Flags = search.Observes
			m.Push(s, machine.Part{Phase: machine.Secondary})
		}
	}
}

// readAtOnce returns how many of the leading records of poll i are modelled as one atomic read. That
// is normally all of them. A Pulsar reader, however, also receives messages that are appended during
// the poll, and each of those gets its own, later linearization point.
func (m *Model) readAtOnce(i int32) int {
	o, records := &m.Ops[i], m.MessagesOf[i]
	if m.Cursors && !request.Consumes(o) && o.Ask.Strategy != op.Last {
		if k := slices.IndexFunc(records, func(r *machine.Message) bool {
			return r.AppendedBy != machine.NoOp && m.Deadline(r.AppendedBy) >= o.Call
		}); k >= 0 {
			return max(k, 1)
		}
	}
	return len(records)
}

func (m *Model) addPurge(s search.Step) {
	o := &m.Ops[s.Op]
	if !request.Answered(o) {
		m.firstBlindPurge = min(m.firstBlindPurge, o.Call)
	}
	if !m.Cursors {
		if o.Answer.Count != nil && *o.Answer.Count == 0 {
			s.Flags |= search.Observes
		}
		m.Push(s, machine.Part{})
		return
	}
	for key := search.Key(1); int(key) < len(m.Names); key++ {
		if o.Ask.Key == "" || o.Ask.Key == m.Names[key] {
			s.Key = key
			m.pushPurge(s, machine.Part{Key: key})
		}
	}
	if o.Ask.Key == "" {
		s.Key = search.Shared
		m.pushPurge(s, machine.Part{Phase: machine.Secondary})
	}
}
