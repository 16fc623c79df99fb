package traces

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"purgelab/impl/observe"
	"purgelab/model/op"
	"purgelab/model/undecided"
)

// The events of a trace of ReplyVersion that say what became of a write's reply. Neither reports a replica's state.
const (
	// Reply is a reply to a write. The specification says when it may be sent.
	Reply observe.Action = observe.Reply
	// NoReply states that a write got no reply, as after a crash. A trace therefore cannot omit one unnoticed.
	NoReply observe.Action = observe.NoReply
)

// Accepted is the kind of a Reply with which the metadata plane promises a purge, before any replica knows of it.
const Accepted = "accepted"

// Gone is the kind of a Reply to a poll whose records were removed after it had stored its bookmark.
const Gone = "gone"

// newerReplies lists the kinds of Reply that RequestVersion has added.
var newerReplies = []string{observe.Register, observe.Poll, Gone}

func isPollReply(kind string) bool { return kind == observe.Poll || kind == Gone }

// purgeAcks lists the values of Header.PurgeAck. The last two allow that reply.
var purgeAcks = []string{"", "applied", Accepted, "mixed"}

var replyRules = []Rule{
	{Action: Reply, Needs: words("kind"), May: words("op key offset count"), Kinds: slices.Concat(opKinds, []string{Accepted}, newerReplies),
		Group: words("r op k key o n g s"), Code: "traces: ReplyIndex"},
	{Action: NoReply, May: words("op"), Code: "traces: Unanswered"},
}

func concernsReply(a observe.Action) bool { return a == Reply || a == NoReply }

// A write is a committed request, or under reset-record a purge, which is no op.
type write struct {
	partition  op.Partition
	op         op.Number
	generation op.Generation // of that purge
}

func (w write) String() string {
	if w.op == 0 {
		return fmt.Sprintf("the purge to generation %d", w.generation)
	}
	return fmt.Sprintf("op %d", w.op)
}

// unanswered holds the writes that have neither a Reply nor a NoReply yet, each with its first event.
type unanswered struct {
	writes map[write]Line
	purged map[op.Partition]op.Generation // the highest generation that a ResetRecord has started
}

func newUnanswered() *unanswered {
	return &unanswered{map[write]Line{}, map[op.Partition]op.Generation{}}
}

func (u *unanswered) follow(l Line) {
	switch {
	case l.Action == Commit && (l.Kind != "other" || l.Request.Does != ""):
		u.writes[write{partition: l.Partition, op: l.Op}] = l
	case l.Action == ResetRecord && l.Generation > u.purged[l.Partition]:
		u.purged[l.Partition] = l.Generation
		u.writes[write{partition: l.Partition, generation: l.Generation}] = l
	case concernsReply(l.Action) && l.Op != 0:
		delete(u.writes, write{partition: l.Partition, op: l.Op})
	case l.Action == NoReply || l.Action == Reply && l.Kind == "purge":
		delete(u.writes, write{partition: l.Partition, generation: l.Generation})
	}
}

// sorted returns the writes in the order of their events.
func (u *unanswered) sorted() []write {
	return slices.SortedFunc(maps.Keys(u.writes), func(a, b write) int { return cmp.Compare(u.writes[a].Number, u.writes[b].Number) })
}

// Unanswered returns a NoReply, at the time of the last event, for each write so far that has no Reply. Pass them to
// Observe at the end of a trace of ReplyVersion, if every reply has been observed.
func (t *Writer) Unanswered() []observe.Event {
	var events []observe.Event
	for _, w := range t.unanswered.sorted() {
		first := t.unanswered.writes[w]
		events = append(events, observe.Event{Time: t.time, Replica: first.Replica, Partition: w.partition, Action: NoReply, Op: w.op, Generation: w.generation})
	}
	return events
}

// Replies says how far the validation of a trace covers the replies to writes.
type Replies struct {
	// Recorded is false for a trace of a version that has none.
	Recorded bool `json:"recorded"`
	Sent     int  `json:"sent"`
	Lost     int  `json:"lost"` // the writes with a NoReply
}

func (r Replies) String() string {
	if !r.Recorded {
		return fmt.Sprintf("replies to writes were not checked, because only version %d and later record them", ReplyVersion)
	}
	return fmt.Sprintf("replies to writes: %d checked, %d never sent", r.Sent, r.Lost)
}

// countReplies also returns the reason why t is undecided, if it omits a reply.
func countReplies(t *Trace) (r Replies, omission *undecided.Reason) {
	if t.Header.Version < ReplyVersion {
		return r, nil
	}
	r.Recorded = true
	u := newUnanswered()
	for _, l := range t.Lines {
		u.follow(l)
		switch l.Action {
		case Reply:
			r.Sent++
		case NoReply:
			r.Lost++
		}
	}
	if left := u.sorted(); len(left) > 0 {
		omission = undecided.NoOutcome.Because("%s, on line %d, has neither a Reply nor a NoReply", left[0], u.writes[left[0]].Number)
	}
	return r, omission
}

// replyReason explains why TLC rejected a Reply.
func replyReason(s step, f specState) string {
	const removal = "the reply says that the purge to generation %d is done, but "
	_, hasPurgeOps := f.state.Field("floor")
	switch commit := f.number("commit"); {
	case s.Kind == Accepted:
		return "the reply only promises a purge, which needs purgeAck accepted or mixed in the header"
	case s.Kind == "purge" && !hasPurgeOps:
		return fmt.Sprintf(removal+"the replica is at generation %d", s.Generation, f.number("now", "gen"))
	case s.Kind == "purge" && s.Op == 0:
		return fmt.Sprintf(removal+"no such purge is committed (the last committed op is %d)", s.Generation, commit)
	case s.Op == 0 && s.Kind == "other":
		return "the reply is a refusal, but names no op"
	case s.Op == 0:
		return fmt.Sprintf("the reply acknowledges %s that is not committed (the last committed op is %d)", requestText(s), commit)
	case int64(s.Op) > commit:
		return fmt.Sprintf("the reply concerns op %d, but the last committed op is %d", s.Op, commit)
	}
	return decisionReason(s, f)
}

func requestText(s step) string {
	switch {
	case s.Kind == "store":
		return "a store of " + s.Key
	case isPollReply(s.Kind):
		return "a poll"
	}
	return opText(s.Kind, s.Key, int64(s.Count), int64(s.Offset), int64(s.Generation))
}
