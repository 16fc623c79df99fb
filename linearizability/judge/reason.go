package judge

import (
	"fmt"

	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/op"
)

// Class names a kind of violation.
type Class string

// The classes, in the words that testers of logs use.
const (
	LostAppend      Class = "lost append"
	Duplicate       Class = "duplicate"
	Gap             Class = "gap"
	PositionReused  Class = "position reused"
	WrongOrder      Class = "wrong order"
	StaleRead       Class = "stale read"
	PurgedReturned  Class = "purged message returned"
	OldBookmark     Class = "bookmark of an older generation used"
	FreshSkipped    Class = "fresh message skipped"
	BookmarkRewound Class = "bookmark rewound"
	StartBack       Class = "start moved back"
	LatestRegressed Class = "latest regressed"
	RetriedTwice    Class = "retry executed twice"
)

// promises is what each class breaks.
var promises = map[Class]string{
	LostAppend:      "an acknowledged message stays readable until a purge or a delete-records removes it",
	Duplicate:       "an append takes effect once",
	Gap:             "offsets are consecutive, and an append wrote each one",
	PositionReused:  "a position always holds the same message",
	WrongOrder:      "messages are stored in the order of their appends, and none is read before its append is called",
	StaleRead:       "a reply shows the state at an instant between its call and its return",
	PurgedReturned:  "a purged message is never read again",
	OldBookmark:     "a purge deletes all bookmarks",
	FreshSkipped:    "a consumer resumes after its last stored or auto-committed offset and skips no message",
	BookmarkRewound: "a bookmark holds the offset that was last stored or auto-committed",
	StartBack:       "within a generation the start offset is the highest delete-records cutoff and never decreases",
	LatestRegressed: "within a generation the end offset never decreases",
	RetriedTwice:    "a request with a sequence number is executed once, and its retries get the first reply",
}

// Reason is why a history has no order: the named operations alone have none.
type Reason struct {
	Class Class
	Ops   []int32 // indexes in the history, the decisive one last
	Note  string  // what the two that disagree say
}

// Promise is what the history breaks.
func (r *Reason) Promise() string { return promises[r.Class] }

// Decisive is the operation that completes the reason.
func (r *Reason) Decisive() int32 { return r.Ops[len(r.Ops)-1] }

// Shown are the operations with their times.
func (r *Reason) Shown(ops []model.Operation) []verdict.Shown {
	var out []verdict.Shown
	for _, i := range r.Ops {
		o := &ops[i]
		s := verdict.Shown{Line: o.Line, Process: o.Client, Call: o.Call, Request: model.DescribeRequest(o.Request), Answer: "unknown"}
		if o.Reply != nil {
			s.Return, s.Answer = o.Return, model.DescribeReply(o.Request, o.Reply)
		}
		out = append(out, s)
	}
	return out
}

// String is the class, and what disagrees.
func (r *Reason) String() string { return fmt.Sprintf("%s: %s", r.Class, r.Note) }

// Text prints a reason in one line, the operations after it.
func (r *Reason) Text(ops []model.Operation) string {
	text := r.String()
	for _, s := range r.Shown(ops) {
		text += "; " + s.String()
	}
	return text
}

func (h *hints) because(c Class, note string, ops ...int32) {
	h.reasons = append(h.reasons, Reason{c, ops, note})
}

// seek applies all rules.
func (h *hints) seek() {
	if !h.later { // else there may have been more
		h.oneIncarnation()
		h.refusedNumbers()
		if !h.begins {
			h.strays()
		}
	}
	if parts := h.parts(); parts != nil {
		for _, p := range parts {
			h.reasons = append(h.reasons, p.reasons()...)
		}
		return
	}
	h.repeats()
	h.rules()
}

// rules looks at answers each of which shows the partition at an instant of its own.
func (h *hints) rules() {
	if h.needs == nil {
		return
	}
	h.regressions()
	h.moved()
	h.unasked()
	if len(h.reasons) == 0 {
		h.gaps()
	}
	h.rewinds()
	if len(h.reasons) == 0 {
		h.beyond()
		h.resets()
	}
}

// completed is the last return among the operations of a reason.
func (h *hints) completed(r *Reason) (last int64) {
	for _, i := range r.Ops {
		if h.ops[i].Reply != nil {
			last = max(last, h.ops[i].Return)
		}
	}
	return last
}

// reused: two appends are known to have written the same offset, by their own answers
// or by what polls show. A generation assigns an offset once, so that cannot be, unless
// both are the same numbered request.
func (h *hints) reused(a, b, reader int32, o op.Offset) {
	if x, y := h.ops[a].Request, h.ops[b].Request; x.Session != 0 && x.Session == y.Session && x.Sequence == y.Sequence {
		return
	}
	ops := []int32{a}
	for _, i := range []int32{h.witness(a), b, h.witness(b), reader} {
		if !contains(ops, i) {
			ops = append(ops, i)
		}
	}
	h.because(PositionReused, fmt.Sprintf("offset %d of generation %d was assigned to two appends", o, h.base(a).Generation), ops...)
}

// witness is the operation that shows where an append is.
func (h *hints) witness(i int32) int32 {
	if r, ok := h.read[i]; ok && h.ops[i].Reply == nil {
		return r.reader
	}
	return i
}

func contains(list []int32, i int32) bool {
	for _, x := range list {
		if x == i {
			return true
		}
	}
	return false
}

// misplaced explains a poll that shows message m at p, where owner wrote another message
// (-1: no append is known to have written there). A message that one append wrote once has
// one position, so it must not be known at another. If that position is in an older
// generation, the purge is the better explanation, whatever else p holds.
func (h *hints) misplaced(poll int32, p op.Position, m op.Payload, owner int32) {
	var at op.Position
	w, known := h.writer(m)
	if known {
		at, known = h.position(w.op)
		at.Offset += w.nth
	}
	switch {
	case known && at.Generation < p.Generation:
		note := fmt.Sprintf("%s was read in generation %d, although it was purged with generation %d", m, p.Generation, at.Generation)
		h.because(PurgedReturned, note, h.shown(w.op, poll)...)
	case owner >= 0 && h.ops[owner].Reply != nil:
		other := h.ops[owner].Request.Payloads[p.Offset-h.first(owner)]
		h.because(PositionReused, fmt.Sprintf("%s was acknowledged at %s, but a poll returned %s there", other, p, m), owner, poll)
	case len(h.writers[m]) == 0:
		h.stray = append(h.stray, stray{poll, p, m})
	case !known, at == p:
	case !h.readAt(w, at):
		h.because(PositionReused, fmt.Sprintf("%s was acknowledged at %s but read at %s", m, at, p), h.shown(w.op, poll)...)
	default:
		class, r := Duplicate, h.ops[w.op].Request
		if h.ops[w.op].Again || r.Session != 0 && r.Sequence != 0 {
			class = RetriedTwice
		}
		h.because(class, fmt.Sprintf("%s is at %s and at %s", m, at, p), h.shown(w.op, poll)...)
	}
}

// readAt tells whether a poll shows a message of an append where the append is known to
// be.
func (h *hints) readAt(w nth, p op.Position) bool {
	m := h.ops[w.op].Request.Payloads[w.nth]
	for i := range h.ops {
		a := h.ops[i].Reply
		if a == nil || a.Position.Generation != p.Generation {
			continue
		}
		if k := p.Offset - a.Position.Offset; k >= 0 && k < op.Offset(len(a.Records)) && a.Records[k].Payload == m {
			return true
		}
	}
	return false
}

// shown lists an append, who shows where it is, and another poll.
func (h *hints) shown(a, poll int32) []int32 {
	if w := h.witness(a); w != a && w != poll {
		return []int32{a, w, poll}
	}
	return []int32{a, poll}
}

// position is where an append is known to be.
func (h *hints) position(i int32) (op.Position, bool) {
	if a := h.ops[i].Reply; a != nil {
		return a.Position, a.Code == op.OK
	}
	r, ok := h.read[i]
	return r.base, ok
}

// writer is the only append of a message.
func (h *hints) writer(m op.Payload) (nth, bool) {
	if h.writers == nil {
		h.writers = map[op.Payload][]nth{}
		for i := range h.ops {
			if r := h.ops[i].Request; r.Kind == op.Append {
				for k, p := range r.Payloads {
					h.writers[p] = append(h.writers[p], nth{int32(i), op.Offset(k)})
				}
			}
		}
	}
	w := h.writers[m]
	if len(w) != 1 {
		return nth{}, false
	}
	return w[0], true
}
