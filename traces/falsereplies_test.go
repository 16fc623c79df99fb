package traces

import (
	"flag"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/traces/tlc"
)

// The matrix of false replies has a cell for each design, kind of write, situation and falsification. Each cell is a trace with
// one falsified write, and has a twin without the falsification.

var falseRepliesDir = flag.String("false-replies", "", "directory for the matrix of false replies in version 3, for an older release")

// tracedWrites has a request for each write of operation.Kinds that reaches a partition.
var tracedWrites = map[string]observe.Event{
	operation.Append:         {Kind: "append", Count: 2},
	operation.Poll:           {Kind: "other", Request: observe.Request{Does: observe.Poll, Key: mockKey, Max: 2}},
	operation.StoreBookmark:  {Kind: "store", Key: mockKey, Offset: 3},
	operation.DeleteBookmark: {Kind: "delete", Key: mockKey},
	operation.DeleteRecords:  {Kind: "advance", Offset: 2},
	operation.Purge:          {Kind: "purge", Generation: 1},
	operation.Register:       registration(mockSession + 1),
}

// untracedWrites has the other writes of the designs' contracts, each with the words of docs/traces.md that leave it out.
var untracedWrites = map[string]string{
	operation.NewIncarnation: planeOmitted,
	operation.RecreateTopic:  planeOmitted,
	operation.CreateTopic:    planeOmitted,
	operation.DeleteTopic:    planeOmitted,
	operation.EndTransaction: "No design has transactions",
}

const planeOmitted = "Traces omit consensus messages, the metadata plane"

const (
	plain   = "plain"
	retried = "retried"
	noReply = "no-reply"
)

const (
	withoutEffect     = "acknowledged-without-effect"
	refusedWithEffect = "refused-with-effect"
	effectEarly       = "effect-before-commit"
	replyEarly        = "reply-before-commit"
	replyUnsynced     = "reply-before-fsync"
	overtaken         = "effect-after-later-write"
	twice             = "effect-twice"
	wrong             = "wrong-" // and the name of a field
)

// legalCell is the only cell that is accepted, because nothing in it is false: the metadata plane has committed a purge,
// no client has had a reply, and no replica has begun it yet. Every correct purge passes through that state, between
// the actions RequestPurge and PurgeLocally of ResetRecordGroup. In the other designs the purge is an op, which a replica skips.
const legalCell = "reset-record/purge/" + noReply + "/" + withoutEffect

// wrongValues changes each value that a reply may have. A function reports whether reply e has that value.
var wrongValues = map[string]func(e *observe.Event) bool{
	"offset": func(e *observe.Event) bool {
		e.Offset++
		return e.Kind == "append" || e.Kind == "advance" || e.Kind == "poll"
	},
	"count": func(e *observe.Event) bool {
		e.Count--
		return e.Count > 0
	},
	"key": func(e *observe.Event) bool {
		had := e.Key != ""
		e.Key = "consumer-2"
		return had
	},
	"gen": func(e *observe.Event) bool {
		e.Generation++
		return e.Kind == "append" || e.Kind == "purge" || e.Kind == "poll"
	},
	"session": func(e *observe.Event) bool {
		e.Request.Session = mockSession
		return e.Kind == "register"
	},
}

type cell struct {
	design                    *design
	write, situation, falsity string
}

func (c cell) String() string { return path.Join(c.design.name, c.write, c.situation, c.falsity) }

func falseReplyCells(t *testing.T) (cells []cell) {
	for _, k := range operation.Kinds {
		if !k.Writes || k.Contracts&(operation.Restart|operation.Continue) == 0 || untracedWrites[k.F] != "" {
			continue
		}
		require.Contains(t, tracedWrites, k.F, "add it to tracedWrites or untracedWrites")
		for _, d := range designs {
			for _, situation := range []string{plain, retried, noReply} {
				for _, falsity := range falsities(d, k.F, situation) {
					cells = append(cells, cell{d, k.F, situation, falsity})
				}
			}
		}
	}
	return cells
}

func falsities(d *design, write, situation string) []string {
	list := []string{withoutEffect, refusedWithEffect, effectEarly, twice}
	if write != operation.Register { // a registration has no earlier write in its session
		list = append(list, overtaken)
	}
	if situation == noReply {
		return list
	}
	for field, change := range wrongValues {
		if reply := newMockBroker(d).acknowledgement(cell{design: d, write: write}.request()); change(&reply) {
			list = append(list, wrong+field)
		}
	}
	slices.Sort(list)
	return append(list, replyEarly, replyUnsynced)
}

func (c cell) request() observe.Event {
	q := tracedWrites[c.write]
	if q.Kind == "purge" && c.design == &advance {
		q = observe.Event{Kind: "advance", Offset: -1}
	}
	if q.Kind != "purge" && c.write != operation.Register {
		q.Request.Session, q.Request.Sequence = mockSession, 1
	}
	return q
}

// play runs the cell if falsify is set, and otherwise its twin.
func (c cell) play(falsify bool) *mockBroker {
	b, q := newMockBroker(c.design), c.request()
	lies := func(falsity string) bool { return falsify && c.falsity == falsity }
	takesEffect, refused := !lies(withoutEffect), lies(refusedWithEffect)
	switch {
	case c.falsity == overtaken && q.Kind == "purge":
		b.run(observe.Event{Kind: "purge", Generation: q.Generation + 1})
		b.refill(2)
		takesEffect = falsify
	case c.falsity == overtaken:
		b.run(numbered(mockSession, q.Request.Sequence+1, 1))
		takesEffect, refused = falsify, !falsify
	case c.falsity == refusedWithEffect && c.situation == noReply && c.write == operation.Register:
		b.run(numbered(mockSession, 1, 1)) // a second registration would make the session forget this
		q, takesEffect = registration(mockSession), falsify
	case c.falsity == refusedWithEffect && c.situation == noReply:
		q, takesEffect = doomed(q), falsify
	}
	replyTo := func(q observe.Event) observe.Event {
		reply := b.acknowledgement(q)
		if refused {
			reply = refusal
		}
		if field, ok := strings.CutPrefix(c.falsity, wrong); ok && falsify {
			wrongValues[field](&reply)
		}
		return reply
	}
	reply := replyTo(q)
	if lies(replyEarly) {
		b.send(c.nextOp(b, q), reply)
	}
	n := b.commit(q)
	committed := len(b.events) - 1
	b.apply(n, q, takesEffect)
	if lies(effectEarly) {
		commit := b.events[committed]
		b.events = append(slices.Delete(b.events, committed, committed+1), commit)
	}
	if lies(replyUnsynced) && n != 0 { // by the follower
		b.events = slices.Delete(b.events, committed-1, committed)
	}
	if lies(replyUnsynced) && n == 0 { // the reset record makes such a purge durable
		record := slices.IndexFunc(b.events, func(e observe.Event) bool { return e.Action == ResetRecord })
		b.events = slices.Insert(b.events, record, observe.Event{Replica: 1, Action: Reply, Kind: reply.Kind, Generation: reply.Generation})
	}
	if lies(twice) && (c.situation != retried || c.write == operation.Register) {
		b.apply(n, q, true)
	}
	if c.situation == retried {
		n = c.retry(b, n, &q, lies(twice))
	}
	if c.write == operation.Register { // a retry opens another session
		reply = replyTo(q)
	}
	if c.situation == noReply {
		b.loseReply(n, q)
	} else {
		b.send(n, reply)
	}
	if c.write == operation.Register { // only the session's next request shows the effect
		b.settle(numbered(q.Request.Session, 1, 1), takesEffect)
	}
	return b
}

func (c cell) nextOp(b *mockBroker, q observe.Event) op.Number {
	if q.Kind == "purge" && c.design.resets {
		return 0
	}
	return b.applied + 1
}

// retry sends request q again after another client's writes, and returns the op of the retry. n is the original's.
func (c cell) retry(b *mockBroker, n op.Number, q *observe.Event, takesEffect bool) op.Number {
	b.loseReply(n, *q)
	b.refill(2)
	if c.write == operation.Register { // each registration opens a session
		q.Request.Session++
	}
	n = b.commit(*q)
	b.apply(n, *q, takesEffect)
	return n
}

// doomed changes request q so that it must be refused.
func doomed(q observe.Event) observe.Event {
	if q.Kind == "purge" {
		q.Request.Expected = position(1, 0, 5)
	} else {
		q.Request.Session++
	}
	return q
}

// falseReplies has the traces of the cells and their twins, each only once. The twins are also there in version 3.
var falseReplies = NewTraceSet(func(t *testing.T) (list []*Trace) {
	seen := map[string]bool{}
	for _, c := range falseReplyCells(t) {
		for _, x := range []struct {
			falsify bool
			version int
		}{{true, RequestVersion}, {false, RequestVersion}, {false, ReplyVersion}} {
			b, h := c.play(x.falsify), Header{Version: x.version}
			if text := string(b.text(t, h)); !seen[text] {
				seen[text] = true
				list = append(list, b.trace(t, text, h))
			}
		}
	}
	return list
})

func TestFalseReplies(t *testing.T) {
	reports := map[string]Report{}
	for _, r := range falseReplies.Reports(t) {
		reports[r.Trace] = r
	}
	report := func(c cell, falsify bool, version int) Report {
		return reports[string(c.play(falsify).text(t, Header{Version: version}))]
	}
	cells := falseReplyCells(t)
	require.True(t, slices.ContainsFunc(cells, func(c cell) bool { return c.String() == legalCell }))
	for _, c := range cells {
		require.NotEqual(t, c.play(false).events, c.play(true).events, "%s falsifies nothing", c)
		for _, version := range []int{ReplyVersion, RequestVersion} {
			if twin := report(c, false, version); twin.Verdict != tlc.Pass {
				t.Errorf("%s: the twin of version %d is not accepted: %s", c, version, reasons(twin))
			}
		}
		want := tlc.Fail
		if c.String() == legalCell {
			want = tlc.Pass
		}
		r := report(c, true, RequestVersion)
		if r.Verdict != want {
			t.Errorf("%s: %s, want %s: %s", c, r.Verdict, want, reasons(r))
		}
		t.Logf("%s: %s %s", c, r.Verdict, reasons(r))
		saveCell(t, c)
	}
}

func reasons(r Report) string {
	if len(r.Rejections) > 0 {
		return r.Rejections[0].Reason
	}
	return r.Reason
}

func saveCell(t *testing.T, c cell) {
	if *falseRepliesDir != "" {
		file := filepath.Join(*falseRepliesDir, c.String()+".ndjson")
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(t, os.WriteFile(file, c.play(true).text(t, Header{Version: ReplyVersion}), 0o644))
	}
}

func TestManualAdmitsWhatTheMatrixOmits(t *testing.T) {
	page := manualPage(t, "traces.md")
	for write, words := range untracedWrites {
		require.Contains(t, page, words, write)
	}
	require.NotEmpty(t, falseReplyCells(t))
}
