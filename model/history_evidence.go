package model

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sort"

	"purgelab/model/op"
)

// evidence is what the replies of a whole history show about its unknown outcomes.
type evidence struct {
	*historyModel
	// firstSeen is the earliest return of a reply that shows a generation.
	firstSeen map[op.Generation]int64
	// ends is the highest end that any operation may need in a generation, or in
	// anyGeneration.
	ends    map[op.Generation]op.Offset
	intents map[op.Generation]int // purges by intent
	numbers map[requestNumber]int // of the sessions whose sequence numbers matter
	appends []placedAppend        // acknowledged, by position
	// messages are those of appends that may take effect without a reply.
	messages map[op.Payload]*sighting
	// unread replaces the payloads of appends that nobody read, which are interchangeable.
	unread map[int32]*op.Request
	// stamps are timestamps that replies show at a position without its payload, and asked
	// those from which polls of unknown outcome read.
	stamps map[op.Position][]op.Timestamp
	asked  []op.Timestamp
}

type requestNumber struct {
	session  op.Session
	sequence op.Sequence
}

type placedAppend struct {
	at        int64 // packed
	timestamp op.Timestamp
}

// sighting is what replies show of one message.
type sighting struct {
	incarnation op.Incarnation // that its append names
	appends     int
	stamps      []op.Timestamp
	// first is the read that returned first in that incarnation, and at is where it found
	// the message.
	first *Operation
	at    op.Position
}

func gatherEvidence(m *historyModel) *evidence {
	e := &evidence{
		historyModel: m,
		firstSeen:    map[op.Generation]int64{},
		ends:         map[op.Generation]op.Offset{},
		intents:      map[op.Generation]int{},
		numbers:      map[requestNumber]int{},
		messages:     map[op.Payload]*sighting{},
		unread:       map[int32]*op.Request{},
		stamps:       map[op.Position][]op.Timestamp{},
	}
	for i := range m.ops {
		e.addRequest(&m.ops[i])
	}
	for i := range m.ops {
		if m.ops[i].Reply != nil {
			e.addReply(&m.ops[i])
		}
	}
	slices.SortFunc(e.appends, func(a, b placedAppend) int { return cmp.Compare(a.at, b.at) })
	seen := func(p op.Payload) bool { return len(e.messages[p].stamps) > 0 }
	for i := range m.ops {
		if o := &m.ops[i]; o.Reply == nil && o.Request.Kind == op.Append && !slices.ContainsFunc(o.Request.Payloads, seen) {
			r := *o.Request
			r.Payloads = slices.Repeat([]op.Payload{unreadPayload}, len(r.Payloads))
			e.unread[int32(i)] = &r
		}
	}
	return e
}

// unreadPayload is not valid UTF-8, so no history file holds it.
const unreadPayload = "\xffunread"

func (e *evidence) needEnd(g op.Generation, end op.Offset) {
	if end > e.ends[g] {
		e.ends[g] = end
	}
}

func (e *evidence) addRequest(o *Operation) {
	r := o.Request
	if r.Kind == op.Purge {
		e.intents[r.Intent]++
	}
	if e.table.numbered(r) && e.table.repeats[r.Session] {
		e.numbers[requestNumber{r.Session, r.Sequence}]++
	}
	if r.Expected != nil {
		e.needEnd(r.Expected.Generation, r.Expected.Offset+1)
	}
	if o.Reply != nil && !(o.Again && e.reincarnated) || !r.Mutates() {
		return
	}
	if r.Bare {
		e.needEnd(anyGeneration, r.At.Offset+1)
	} else {
		e.needEnd(r.At.Generation, r.At.Offset+1)
	}
	if r.Kind == op.Poll && r.Strategy == op.AtTimestamp {
		e.asked = append(e.asked, r.Timestamp)
	}
	for _, p := range r.Payloads {
		if e.messages[p] == nil {
			e.messages[p] = &sighting{incarnation: r.Incarnation}
		}
		e.messages[p].appends++
	}
}

func (e *evidence) addReply(o *Operation) {
	r, a := o.Request, o.Reply
	v := e.observe(o, a)
	switch {
	case r.Kind == op.NewIncarnation:
		v.generation, v.endMin = a.Position.Generation, a.End
		e.needEnd(a.Agreed.Generation, a.Agreed.Offset)
	case o.Partial:
		v.endMin = anyOffset
	}
	e.needEnd(v.generation, v.endMin)
	if first, seen := e.firstSeen[v.generation]; v.generation != anyGeneration && (!seen || o.Return < first) {
		e.firstSeen[v.generation] = o.Return
	}
	at := op.Position{Generation: a.Position.Generation, Offset: a.Position.Offset}
	switch era, known := e.eraOf(v.incarnation); {
	case r.Kind == op.Append && a.Code == op.OK && known && v.generation != anyGeneration && !e.repeated(r):
		e.appends = append(e.appends, placedAppend{era.pack(uint64(at.Generation), at.Offset), a.Timestamp})
	case r.Kind == op.ListOffsets && r.Which == op.OffsetForTimestamp && a.Found:
		e.stamps[at] = append(e.stamps[at], a.Timestamp)
	case a.Code == op.Gone && r.Strategy == op.AtTimestamp:
		e.stamps[at] = append(e.stamps[at], r.Timestamp)
	}
	for _, p := range r.Payloads {
		if s := e.messages[p]; s != nil {
			s.appends++
			s.stamps = append(s.stamps, a.Timestamp)
		}
	}
	for k, record := range a.Records {
		s := e.messages[record.Payload]
		if s == nil {
			continue
		}
		if !slices.Contains(s.stamps, record.Timestamp) {
			s.stamps = append(s.stamps, record.Timestamp)
		}
		own := !e.reincarnated || s.incarnation == a.Position.Incarnation
		if own && !o.Partial && a.Code == op.OK && (s.first == nil || o.Return < s.first.Return) {
			s.first, s.at = o, a.Position
			s.at.Offset += op.Offset(k)
		}
	}
}

// repeated reports whether a reply may be that of another request with the same number.
func (e *evidence) repeated(r *op.Request) bool {
	return e.numbers[requestNumber{r.Session, r.Sequence}] > 1
}

func (e *evidence) soleIntent(g op.Generation) bool { return e.intents[g] == 1 && e.intents[0] == 0 }

func (e *evidence) request(i int32) *op.Request { return cmp.Or(e.unread[i], e.ops[i].Request) }

// outcome returns the reply and the deadline of an unanswered operation that must have
// taken effect: an append whose message was read, a purge whose generation was seen, or an
// accepted purge. Otherwise the reply is nil.
func (e *evidence) outcome(i int32) (*op.Reply, int64) {
	o := &e.ops[i]
	r := o.Request
	for k, p := range r.Payloads {
		if s := e.messages[p]; s != nil && s.appends == 1 && s.first != nil {
			read := s.first.Reply
			reply := &op.Reply{Position: s.at, Timestamp: read.Records[s.at.Offset-read.Position.Offset].Timestamp}
			reply.Position.Offset -= op.Offset(k)
			return reply, max(o.Call, s.first.Return)
		}
	}
	if e.reincarnated {
		return nil, forever // a purge may take effect, be lost, and take effect again
	}
	if by, seen := e.firstSeen[r.Intent]; seen && e.hasIntent(r) && e.soleIntent(r.Intent) {
		return cmp.Or(o.Promise, &op.Reply{Position: op.Position{Incarnation: e.born, Generation: r.Intent}}), max(o.Call, by)
	}
	return o.Promise, forever
}

// choices lists the choices of an operation of unknown outcome that a reply can tell apart.
func (e *evidence) choices(s *historyState, i int32) []Choice {
	r := e.ops[i].Request
	out := []Choice{{}}
	switch {
	case r.Kind == op.Append:
		return e.appendChoices(s, r)
	case r.Kind == op.Purge && r.Intent == 0 && e.sem.Numbering == Restart:
		for _, g := range slices.Sorted(maps.Keys(e.firstSeen)) {
			if g > s.settled+1 {
				out = append(out, Choice{Generation: g})
			}
		}
	}
	return out
}

// appendChoices lists timestamps. The lowest one serves unless an operation names another.
// There is none if the offsets belong to an acknowledged append, or if no operation needs
// a longer log.
func (e *evidence) appendChoices(s *historyState, r *op.Request) []Choice {
	first, end := s.End(), s.End()+op.Offset(len(r.Payloads))
	latest := op.Timestamp(math.MaxInt64)
	n := sort.Search(len(e.appends), func(n int) bool { return e.appends[n].at >= s.era.pack(uint64(s.generation), first) })
	if n < len(e.appends) && e.appends[n].at < s.era.pack(uint64(anyGeneration), 0) {
		if e.appends[n].at < s.era.pack(uint64(s.generation), end) {
			return nil
		}
		if !e.untimed {
			latest = e.appends[n].timestamp
		}
	}
	var stamps []op.Timestamp
	for k, p := range r.Payloads {
		if seen := e.messages[p]; seen != nil {
			stamps = append(stamps, seen.stamps...)
		}
		at := op.Position{Offset: first + op.Offset(k)}
		if !e.bare {
			at.Generation = s.generation
		}
		stamps = append(stamps, e.stamps[at]...)
	}
	needed := first < max(e.ends[s.generation], e.ends[anyGeneration]) || s.start == first || e.table.repeats[r.Session]
	if needed {
		stamps = append(stamps, s.latest)
	}
	var out []Choice
	for _, ts := range append(stamps, e.asked...) {
		if c := (Choice{Timestamp: ts}); (ts > s.latest || needed && ts == s.latest) && ts <= latest && !slices.Contains(out, c) {
			out = append(out, c)
		}
	}
	return out
}
