package traces

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// This file passes the committed requests to TraceRequests.tla, which describes their fields and decides what each does.

// checkRequest validates the field request of event e.
func (h Header) checkRequest(e observe.Event) error {
	q := e.Request
	polls := q.Does == observe.Poll
	switch {
	case e.Action == Reply && e.Kind == observe.Register:
		if q.Session == 0 || q != (observe.Request{Session: q.Session}) {
			return errors.New("the Reply to a registration must have a request with the session, and nothing else")
		}
		return nil
	case q == observe.Request{}:
		return nil
	case e.Action != Commit:
		return fmt.Errorf("%s does not use the field \"request\"", e.Action)
	case h.Version < RequestVersion:
		return fmt.Errorf("request needs version %d in the header", RequestVersion)
	case q.Does != "" && (e.Kind != "other" || !polls && q.Does != observe.Register):
		return fmt.Errorf("request: does %q: must be %q or %q, in a Commit of kind other", q.Does, observe.Register, observe.Poll)
	case q.Does == observe.Register && q.Session == 0:
		return missingField("request: register", "session")
	case q.Producer && e.Kind != "append":
		return errors.New("request: only an append can have a producer")
	case !q.Producer && (q.Epoch != 0 || q.Resume):
		return errors.New("request: epoch and resume need a producer")
	case q.Sequence < -1 || q.Sequence > maxInt || q.Epoch < -1 || q.Epoch > maxInt:
		return fmt.Errorf("request: sequence %d, epoch %d: each must be between -1 and %d", q.Sequence, q.Epoch, maxInt)
	case q.At.Set && q.At.Offset != requestOffset(e):
		return fmt.Errorf("request: at %s: must have the request's offset, %d", q.At, requestOffset(e))
	case q.At.Set && e.Kind != "store" && e.Kind != "advance" && !polls:
		return errors.New("request: only a store, an advance or a poll can have at")
	case q.Expected.Set && e.Kind != "advance" && e.Kind != "purge":
		return errors.New("request: only an advance or a purge can have expected")
	case polls:
		return checkPoll(q)
	case q.Key != "" || q.Strategy != "" || q.Reset != "" || q.Offset != 0 || q.Max != 0:
		return errors.New("request: only a poll can have key, strategy, reset, offset or max")
	}
	return nil
}

func checkPoll(q observe.Request) error {
	switch {
	case q.Key == "":
		return missingField("request: poll", "key")
	case strings.ContainsAny(q.Key, "\"\\\n"):
		return fmt.Errorf("request: key %q: quotes, backslashes and newlines are not allowed", q.Key)
	case q.Max == 0:
		return missingField("request: poll", "max")
	}
	_, strategyErr := op.ParseStrategy(cmp.Or(q.Strategy, op.Next.String()))
	_, resetErr := op.ParseReset(cmp.Or(q.Reset, op.Earliest.String()))
	if err := cmp.Or(strategyErr, resetErr); err != nil {
		return fmt.Errorf("request: %w", err)
	}
	return nil
}

func requestOffset(commit observe.Event) op.Offset {
	if commit.Request.Does == observe.Poll {
		return commit.Request.Offset
	}
	return commit.Offset
}

// An asked is a request as TraceRequests reads it. Many requests have the same record, so the fields that vary most are apart.
type asked struct {
	record  string
	numbers [len(askedNumbers)]int
}

var askedNumbers = [...]string{"o", "s", "seq", "digest", "eo", "got"}

// requests returns the request of each op of each incarnation, from op 1. whole says that the trace has the field request.
func (a *partitionLog) requests(whole bool) [][]asked {
	var out [][]asked
	for i := range a.incarnations {
		l := &a.incarnations[i]
		names := &l.names
		list := []asked{names.asked(observe.Event{Kind: "other"}, observe.Event{}, whole)}
		for n, last := op.Number(firstOp+1), l.last(); n <= last; n++ {
			list = append(list, names.asked(l.commits[n], l.effects[n], whole))
		}
		out = append(out, list)
	}
	return out
}

// A numbering replaces sessions, producers and digests by small numbers.
type numbering map[name]int

// bySession is the kind of name that a session has.
const bySession = "session"

type name struct {
	of    string
	value uint64
}

func (m *numbering) of(what string, value uint64) int {
	if *m == nil {
		*m = numbering{}
	}
	key := name{what, value}
	if _, ok := (*m)[key]; !ok {
		(*m)[key] = len(*m)
	}
	return (*m)[key]
}

// asked converts a Commit. effect is the event in which a replica first applied the op, or zero.
func (m *numbering) asked(c, effect observe.Event, whole bool) asked {
	seen := "whole"
	if !whole {
		seen = effectSeen(effect)
	}
	if !whole && c.Kind == "other" && effect.Kind == "store" { // a poll
		c = effect
	}
	q := c.Request
	numbered, got := "no", op.Offset(-1)
	switch {
	case q.Producer:
		numbered = "producer"
	case q.Session != 0:
		numbered = bySession
	}
	if effect.Kind == "store" {
		got = effect.Offset
	}
	record := fmt.Sprintf(`[k |-> "%s", key |-> "%s", n |-> %d, g |-> %d, inc |-> %d, numbered |-> "%s", epoch |-> %d, resumes |-> %s, `+
		`ai |-> %d, ag |-> %d, ei |-> %d, eg |-> %d, from |-> "%s", reset |-> "%s", seen |-> "%s"]`,
		cmp.Or(q.Does, c.Kind), cmp.Or(q.Key, c.Key), clamp(int64(c.Count)+int64(q.Max)), commitGeneration(c), clamp(max(q.Incarnation, 1)),
		numbered, q.Epoch, tlaBool(q.Resume), incarnationOf(q.At), clamp(q.At.Generation), incarnationOf(q.Expected), clamp(q.Expected.Generation),
		cmp.Or(q.Strategy, op.Next.String()), cmp.Or(q.Reset, op.Earliest.String()), seen)
	return asked{record, [...]int{
		clamp(requestOffset(c)), m.of(numbered, q.Session), int(q.Sequence), m.of("digest", uint64(q.Digest)), clamp(q.Expected.Offset), int(got),
	}}
}

func effectSeen(effect observe.Event) string {
	switch {
	case effect.Action == "":
		return "never"
	case effect.Action == PurgeDuplicate || effect.Kind == "other":
		return "none"
	}
	return "effect"
}

// clamp brings a number that a client chose into TLC's range. No log reaches the bounds, so the request fares the same.
func clamp[T ~int64 | ~uint32](n T) int { return int(min(max(int64(n), -1), maxInt-1)) }

func incarnationOf(p observe.Position) int {
	if !p.Set {
		return -1
	}
	return clamp(p.Incarnation)
}

// lineage returns, as a TLA+ set, the position up to which each incarnation matches its predecessor.
func (a *partitionLog) lineage() string {
	var out []string
	for _, i := range slices.Sorted(maps.Keys(a.starts)) {
		at := commonPosition(a.starts[i])
		out = append(out, fmt.Sprintf("[inc |-> %d, i |-> %d, g |-> %d, o |-> %d]", i, clamp(at.Incarnation), clamp(at.Generation), clamp(at.Offset)))
	}
	return strings.Join(out, ", ")
}

// encodeRequests returns the numbers that stand for the requests of each incarnation.
func (e *encoder) encodeRequests(lists [][]asked) [][]int {
	out := make([][]int, len(lists))
	for i, list := range lists {
		for _, q := range list {
			out[i] = append(out[i], e.word(q.record))
			for _, n := range q.numbers {
				out[i] = append(out[i], e.word(strconv.Itoa(n))) // as a number, one large sequence would widen all others
			}
		}
	}
	return out
}

func (e *encoder) writeRequests(b *bufio.Writer, width int) {
	var fields []string
	for place, f := range askedNumbers {
		fields = append(fields, fmt.Sprintf("%s |-> TraceWord(t, i + %d)", f, place+1))
	}
	fmt.Fprintf(b, "TraceRequest(t, i) == [%s] @@ TraceWord(t, i)\n", strings.Join(fields, ", "))
	writeLists(b, "TraceAsked", e.requests, 1+len(askedNumbers), "TraceRequest", width)
}

// decisionReason explains the rejection of a step that contradicts the decision on its op. It returns "" for other steps.
func decisionReason(s step, f specState) string {
	by := f.number("decided", "by")
	if by < 0 {
		return ""
	}
	request := fmt.Sprintf("op %d is %s", s.Op, f.op("asked"))
	switch {
	case by == 0:
		request += ", which its session refuses"
	case by != int64(s.Op):
		request += fmt.Sprintf(", a retry of op %d", by)
	}
	if s.Action == Reply {
		return decidedReplyReason(s, f, request)
	}
	did := "has no effect"
	switch {
	case s.Action == PurgeBegin || s.Action == PurgeComplete:
		did = "purges"
	case s.Action == Materialize && s.Kind != "other":
		did = "is applied as " + opText(s.Kind, s.Key, int64(s.Count), int64(s.Offset), 0)
	}
	if kind := f.text("does", "k"); kind == "none" || kind == "settle" || by != int64(s.Op) {
		return fmt.Sprintf("%s, and must have no effect, but it %s", request, did)
	}
	return fmt.Sprintf("%s, and must take effect as %s, but it %s", request, f.op("does"), did)
}

func decidedReplyReason(s step, f specState, request string) string {
	switch kind := f.text("asked", "k"); {
	case s.Kind == "other":
		return fmt.Sprintf("the reply refuses op %d, which took effect or had nothing to change: %s", s.Op, request)
	case kind == observe.Poll && isPollReply(s.Kind):
		return pollReplyReason(s, f, request)
	case kind == observe.Register && s.Kind == kind && f.number("decided", "by") == 0:
		return fmt.Sprintf("the reply acknowledges op %d, which opens a session that is open already", s.Op)
	case kind == observe.Register && s.Kind == kind:
		return fmt.Sprintf("the reply gives session %d, but op %d opens another", s.Request.Session, s.Op)
	case s.Kind != kind, s.Key != f.text("asked", "key"), int64(s.Count) != f.number("asked", "n"), kind == "purge" && int64(s.Generation) > f.number("asked", "g"):
		return fmt.Sprintf("the reply acknowledges %s, but %s", requestText(s), request)
	case f.text("decided", "ok") == "FALSE":
		return fmt.Sprintf("the reply acknowledges %s that had no effect: %s", requestText(s), request)
	case kind == "append" && int64(s.Offset) != f.number("decided", "o"):
		return fmt.Sprintf("the reply gives offset %d, but the messages of op %d begin at offset %d", s.Offset, f.number("decided", "by"), f.number("decided", "o"))
	case kind == "append":
		return fmt.Sprintf("the reply gives generation %d, but the messages of op %d are in generation %d", s.Generation, f.number("decided", "by"), f.number("decided", "g"))
	case kind == "advance" && int64(s.Offset) != f.number("decided", "o"):
		return fmt.Sprintf("the reply gives start %d, but op %d leaves the start at %d", s.Offset, f.number("decided", "by"), f.number("decided", "o"))
	}
	return fmt.Sprintf("the reply acknowledges %s that had no effect: %s", requestText(s), request)
}

func pollReplyReason(s step, f specState, request string) string {
	reply := fmt.Sprintf("the reply gives %d records from offset %d of generation %d", s.Count, s.Offset, s.Generation)
	by, from, g := f.number("decided", "by"), f.number("decided", "o"), f.number("decided", "g")
	switch count := f.number("polled"); {
	case by == 0 || f.text("decided", "ok") == "FALSE":
		return fmt.Sprintf("%s, but the poll must be refused: %s", reply, request)
	case from < 0:
		return fmt.Sprintf("%s, which does not fit the log and the bookmark that op %d leaves", reply, by)
	case from != int64(s.Offset) || count != int64(s.Count) || g != int64(s.Generation):
		return fmt.Sprintf("%s, but op %d reads %d from offset %d of generation %d", reply, by, count, from, g)
	}
	return fmt.Sprintf("the reply says that the records of op %d are gone, but nothing has removed them", by)
}
