package broker

import (
	"fmt"
	"math"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// streamModel is the sequential model of a stream, as in NATS JetStream: a log in which a purge may
// remove only the messages of some subjects, and in which each consumer's read position is tracked
// separately from its acknowledgements.
type streamModel struct {
	*History
	initial []search.State
	// firstBlindPurge is the first call of a purge of unknown outcome.
	firstBlindPurge int64
	// nakked lists the confirmed naks of each delivery.
	nakked map[delivery][]int32
	// acks lists the acks of each delivery, or is nil; see findAcks. A nil message stands for any.
	acks map[delivery][]int32
	// truncations is empty unless the broker is Pulsar.
	truncations activity
	purgeOrder  purgeOrder
	// vacant are the requested positions without a known message, sorted; only with Opaque.
	vacant []int64
	// repositions are the creations, deletions and seeks of each consumer.
	repositions map[string]activity
	// onlyPurges is set if no other request removes messages.
	onlyPurges bool
	gradual    bool // some purge is gradual
	ordered    bool // see timesRise
}

type delivery struct {
	key string
	*message
}

// streamState is the state of the stream model between two operations.
type streamState struct {
	streamBounds
	live    []entry
	cursors []cursor // by key
	endBy   int32
	purges  *removal
}

// streamBounds holds the scalar part of the stream model's state: the end position, the retention
// thresholds, a hash of the messages and the time. It is a separate struct so that == can compare it.
type streamBounds struct {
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
	time     int64  // see timeClock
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
	case len(s.live) > 0:
		return s.live[0].offset
	}
	return s.end
}

// selectLive lists at most n stored messages between the positions from and to whose subjects match
// filter.
func (s *streamState) selectLive(from, to int64, filter string, n int) []entry {
	first := seek(s.live, from)
	entries := s.live[first:max(first, seek(s.live, to))]
	if selectsAll(filter) {
		return entries[:min(n, len(entries))]
	}
	var out []entry
	selects := matcher(filter)
	for i := 0; i < len(entries) && len(out) < n; i++ {
		if selects(entries[i].subject) {
			if out == nil {
				out = make([]entry, 0, min(n, len(entries)-i))
			}
			out = append(out, entries[i])
		}
	}
	return out
}

func (s *streamState) Hash(key search.Key) uint64 {
	h := mix(s.content, s.end, s.start(), s.oldEnd, s.expirable, s.expired, s.aged, s.trimming.below, int64(s.trimming.running))
	for _, c := range selected(s.cursors, key) {
		h = mix(mix(h, c.next, c.cleared, c.acked, int64(c.existence), int64(len(c.unacked)), int64(len(c.returned))), c.unacked...)
		h = mix(h, c.returned...)
	}
	return h
}

const entryBytes = 24

func (s *streamState) Bytes() int { return len(s.live) * entryBytes }

func (s *streamState) Clock() search.Clock {
	return search.Clock{endClock: s.end, startClock: s.start(), timeClock: s.time}
}

func (s *streamState) String() string {
	return fmt.Sprintf("%d messages: %s", len(s.live), operation.DescribeList(len(s.live), func(k int) string { return s.live[k].message.String() }))
}

func newStream(p *History) *streamModel {
	m := &streamModel{History: p, nakked: map[delivery][]int32{}, firstBlindPurge: search.Forever}
	for i := range p.Ops {
		// Pulsar's client delays naks, so a Pulsar nak guarantees nothing.
		if o := &p.Ops[i]; o.F == operation.Return && granted(o) && !p.Cursors {
			for _, named := range p.of[i] {
				d := delivery{o.Ask.Key, named}
				m.nakked[d] = append(m.nakked[d], int32(i))
			}
		}
	}
	m.truncations = p.activityOf(func(o *operation.Op) bool { return p.Cursors && o.F == operation.Purge && o.Ask.Key == "" })
	if p.Cursors {
		m.findSubscriptions()
	}
	if p.Cursors && p.has(operation.Count) || m.tracksAcks() {
		m.findAcks()
	}
	if p.any((*operation.Op).Repositions) {
		m.repositions = map[string]activity{}
		for _, key := range p.names {
			m.repositions[key] = p.activityOf(func(o *operation.Op) bool { return o.Repositions() && o.Ask.Key == key })
		}
	}
	m.onlyPurges, m.gradual = !p.any(removesOutOfOrder), p.any(isGradual)
	if p.Opaque {
		m.prepareOpaque()
	}
	m.ordered = m.timesRise()
	empty := m.firstPosition()
	for _, end := range p.initialEnds(empty, m.neededEnd) {
		s := &streamState{cursors: slices.Repeat([]cursor{{next: unknown, by: p.creation, clearedBy: noOp}}, len(p.names)), endBy: p.creation}
		s.end, s.oldStart, s.oldEnd, s.aged = end, empty, end, p.expiry.at(0)
		if p.Retention {
			s.expirable = infinite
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
func (m *streamModel) firstPosition() int64 {
	if m.Cursors || len(m.placed) > 0 && m.placed[0].at == 0 {
		return 0
	}
	return 1
}

func (m *streamModel) Initial() []search.State { return m.initial }

// canWait reports whether the linearizability search can postpone one step until after another
// without missing a valid order. The arguments optional and required are the indexes of the two
// steps. All of these must hold:
//   - The first step is a publish that got no reply and was never read.
//   - The second step is valid without that publish's sequence numbers and messages.
//   - No purge of unknown outcome can remove those messages in between.
func (m *streamModel) canWait(from search.State, optional, required int32) bool {
	s, i := from.(*streamState), m.Steps[required].Op
	o, need := &m.Ops[i], m.neededEnd(i)
	switch {
	case !m.Steps[optional].Is(search.Forced) || m.firstBlindPurge <= m.Steps[required].Return || m.Retention || m.Limits.isSet() || m.Limits.Unacked > 0 || s.end < need.lo:
		return false
	case !m.onlyPurges || m.gradual || o.F == operation.Count:
		return false
	case o.F != operation.Purge:
		return need.lo == need.hi || o.F != operation.Append && o.F != operation.StoreBookmark && o.F != operation.CreateConsumer && !isBlind(o)
	case o.Answer.Count == nil:
		return false
	}
	return len(s.selectLive(0, infinite, o.Ask.Subject, math.MaxInt)) >= int(*o.Answer.Count)+keep(o)
}

// neededEnd returns the range of stream end positions that is consistent with the reply to operation
// i. For example, a poll that returned position 5 implies an end of at least 6.
func (m *streamModel) neededEnd(i int32) span {
	o := &m.Ops[i]
	need := atLeast(0)
	switch at := offsetOf(o.Answer.Position); {
	case o.F == operation.Append && m.base(i) != unknown:
		return exactly(m.base(i))
	case !granted(o):
	case o.F == operation.ListOffsets && at != unknown && o.Ask.Which == op.LatestOffset:
		return exactly(at)
	case o.F == operation.ListOffsets:
		need.lo = max(at, 0)
	case o.DeletesMessage():
		need.lo = offsetOf(o.Ask.At) + 1
	case o.F == operation.Count && checksCount(o) && *o.Answer.Count > 0:
		need.lo = int64(*o.Answer.Count) + m.firstPosition()
	case o.F == operation.Poll:
		for _, read := range m.of[i] {
			need.lo = max(need.lo, read.at+1)
		}
	}
	return need
}

func (m *streamModel) add(i int32) {
	o := &m.Ops[i]
	s, needed := m.step(i), !refused(o)
	if o.F == operation.Append {
		s, needed = m.appendStep(i, func(o *operation.Op) string { return o.Ask.Rollup.String() })
	}
	end := m.neededEnd(i)
	if s.Hi[endClock] = end.hi; !m.Holes {
		s.Lo[endClock] = end.lo
	} else if m.Opaque {
		s.Lo[endClock] = m.lowestEnd(end.lo)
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
		if at := offsetOf(o.Answer.Position); at != unknown && granted(o) {
			s.Flags = search.Observes
			if !m.Holes {
				s.Hi[startClock] = max(at, 1)
			}
			m.push(s, part{})
		} else if granted(o) && notFound(o) && m.checksTime(o) {
			s.Flags = search.Observes
			m.push(s, part{})
		}
	case isGradual(o):
		m.addGradualPurge(s)
	case o.F == operation.Purge:
		m.addPurge(s)
	case o.F == operation.Append:
		m.addAppend(s)
	case o.Repositions():
		m.addReposition(s)
	case o.F == operation.Return && !answered(o): // an unacked message may be redelivered anyway
	case o.F != operation.StoreBookmark && !slices.ContainsFunc(m.of[i], func(named *message) bool { return m.nakked[delivery{o.Ask.Key, named}] != nil }):
		// An ack that cancels no nak only forbids a redelivery, so it enables no other step.
		if s.Key, s.Flags = m.keys[o.Ask.Key], search.Observes; answered(o) {
			m.push(s, part{})
		}
	default:
		s.Key = m.keys[o.Ask.Key]
		m.push(s, part{})
	}
}

// addPoll adds the poll s to the linearizability search. A consumer's poll is not atomic, because
// the server distributes messages one at a time among concurrent polls. Each of its records
// therefore gets its own linearization point.
func (m *streamModel) addPoll(s search.Step) {
	o := &m.Ops[s.Op]
	if consumes(o) {
		s.Key = m.keys[o.Ask.Key]
	}
	switch {
	case isBlind(o):
		if consumes(o) {
			s.Class = m.class(o.F, s.Key, o.Ask.Strategy, o.Ask.Subject, limit(o))
			m.push(s, part{phase: blind})
		}
	case o.Ask.Strategy != op.Next:
		if !consumes(o) {
			s.Flags = search.Observes
		}
		if !m.stale(o) || len(m.of[s.Op]) > 0 {
			s.After = m.push(s, part{})
		}
		for k := m.readAtOnce(s.Op); k < len(m.of[s.Op]); k++ {
			s.After = m.push(s, part{nth: int32(k)})
		}
	default:
		for k, read := range m.of[s.Op] {
			s.Lo[endClock] = max(read.at+1, 0)
			s.After = m.push(s, part{nth: int32(k)})
		}
		if m.exhausts(o) && !m.lagging(o) {
			s.Flags = search.Observes
			m.push(s, part{phase: secondary})
		}
	}
}

// readAtOnce returns how many of the leading records of poll i are modelled as one atomic read. That
// is normally all of them. A Pulsar reader, however, also receives messages that are appended during
// the poll, and each of those gets its own, later linearization point.
func (m *streamModel) readAtOnce(i int32) int {
	o, records := &m.Ops[i], m.of[i]
	if m.Cursors && !consumes(o) && o.Ask.Strategy != op.Last {
		if k := slices.IndexFunc(records, func(r *message) bool { return r.append != noOp && m.deadline(r.append) >= o.Call }); k >= 0 {
			return max(k, 1)
		}
	}
	return len(records)
}

func (m *streamModel) addPurge(s search.Step) {
	o := &m.Ops[s.Op]
	if !answered(o) {
		m.firstBlindPurge = min(m.firstBlindPurge, o.Call)
	}
	if !m.Cursors {
		if o.Answer.Count != nil && *o.Answer.Count == 0 {
			s.Flags |= search.Observes
		}
		m.push(s, part{})
		return
	}
	for key := search.Key(1); int(key) < len(m.names); key++ {
		if o.Ask.Key == "" || o.Ask.Key == m.names[key] {
			s.Key = key
			m.pushPurge(s, part{key: key})
		}
	}
	if o.Ask.Key == "" {
		s.Key = search.Shared
		m.pushPurge(s, part{phase: secondary})
	}
}
