package replay

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"purgelab/model/op"
	"purgelab/traces/behaviours"
)

// This file converts ops, requests and replies between the specification and the
// implementation.

// keyName returns the name that the TLA+ models use for a consumer's bookmark key, such as k1.
func keyName(k op.Key) string { return fmt.Sprintf("k%d", k.ID) }

func keyOf(name string) op.Key {
	var k op.Key
	fmt.Sscanf(name, "k%d", &k.ID)
	return k
}

// An operation is a log entry as the TLA+ specification represents it, such as an append or a purge.
// Kind decides which of the other fields are used.
type operation struct {
	//lint:ignore U1000 recordtype.go reads this marker by reflection
	sparse
	Kind       string `tla:"k"`
	N          int    // the number of messages
	Key        string
	Offset     int    `tla:"o"` // in an advance, -1 means the log end
	Generation int    `tla:"g"` // in a store, -1 means no generation
	Client     string `tla:"id"`
	Bare       bool   // the store is sent without its generation
}

// theSession is the session ID of the one idempotent producer in the TLA+ models of a replica group.
// That producer is registered from the start, and makes one append, which it may retry. A session's
// ID is the number of the op that registered it, here the last of the setup ops (base).
const theSession op.Session = base

// hasSession reports whether o is an append by an idempotent producer, that is, a client whose
// retries are deduplicated through a session. In the TLA+ models, the names of such clients begin
// with "c". Their messages carry that name as their payload.
func (o operation) hasSession() bool { return o.Kind == "append" && strings.HasPrefix(o.Client, "c") }

// request converts o, which is op n of the log, to a client request. The messages of an append are
// named after the op: for op 7, their payloads are "7", "7.2", "7.3" and so on.
func (o operation) request(n int) (op.Request, error) {
	switch o.Kind {
	case "append":
		r := op.Request{Kind: op.Append}
		for i := range o.N {
			text := fmt.Sprint(n)
			if i > 0 {
				text += fmt.Sprint(".", i+1)
			}
			r.Payloads = append(r.Payloads, op.Payload(text))
		}
		return r, nil
	case "store":
		at := op.Position{Offset: op.Offset(o.Offset)}
		if o.Generation >= 0 {
			at.Incarnation, at.Generation = 1, op.Generation(o.Generation)
		}
		return op.Request{Kind: op.StoreBookmark, Key: keyOf(o.Key), At: at, Bare: o.Generation < 0 || o.Bare}, nil
	case "commit":
		return op.Request{Kind: op.Poll, Key: keyOf(o.Key), Strategy: op.Next, Max: uint32(o.N), AutoCommit: true}, nil
	case "delete":
		return op.Request{Kind: op.DeleteBookmark, Key: keyOf(o.Key)}, nil
	case "advance":
		return op.Request{Kind: op.DeleteRecords, At: op.Position{Offset: op.Offset(o.Offset)}, Bare: true}, nil
	case "purge":
		return op.Request{Kind: op.Purge, Intent: op.Generation(o.Generation)}, nil
	case "":
		return op.Request{}, missing("with.o.k")
	}
	return op.Request{}, &invalidAction{fmt.Sprintf("op %v has no corresponding client request", tlaText(encode(o)))}
}

// operandsOf decodes two parameters of TLA+ action a: the log entry "o" and the client read "q". The
// result for an absent parameter is the zero value.
func operandsOf(a *behaviours.Act) (o operation, q query) {
	_, _ = decode("", a.With["o"], &o), decode("", a.With["q"], &q)
	return o, q
}

// Bare reports whether TLA+ action a commits a consumer offset without naming its generation, as a
// client that is unaware of purges does.
func Bare(a *behaviours.Act) bool {
	o, _ := operandsOf(a)
	r, err := o.request(1)
	return err == nil && r.Kind == op.StoreBookmark && r.Bare
}

// A query is a client's read request as the TLA+ specification represents it. Kind is "poll", "get" (a
// stored consumer offset) or "list" (the start or end offset), and decides which other fields are used.
type query struct {
	//lint:ignore U1000 recordtype.go reads this marker by reflection
	sparse
	Kind                        string `tla:"f"`
	Key, Strategy, Reset, Which string
	Max                         int
}

func (q query) request() (*op.Request, error) {
	r := &op.Request{Kind: op.Poll, Key: keyOf(q.Key), Max: uint32(q.Max)}
	var err error
	switch q.Kind {
	case "poll":
		if r.Strategy, err = op.ParseStrategy(q.Strategy); err == nil {
			r.Reset, err = op.ParseReset(q.Reset)
		}
	case "get":
		r.Kind = op.GetBookmark
	case "list":
		r.Kind = op.ListOffsets
		r.Which, err = op.ParseWhich(q.Which)
	default:
		err = errors.New("no corresponding client request")
	}
	if err != nil {
		return nil, &invalidAction{fmt.Sprintf("read %v is invalid: %v", tlaText(encode(q)), err)}
	}
	return r, nil
}

// A payload is the content of a test message, which also identifies the message. It is normally the
// decimal number of the op that appended the message. For an idempotent producer it is the producer's
// name, so that a retry has the same content.
type payload string

func (p *payload) decodeJSON(v any) bool {
	var n int
	err := decode("", v, &n)
	*p = payload(strconv.Itoa(n))
	return err == nil
}

// payloadOfOp returns the payload of the messages that op n of a log appends.
func payloadOfOp(log []operation, n int) payload {
	if n >= 1 && n <= len(log) && log[n-1].hasSession() {
		return payload(log[n-1].Client)
	}
	return payload(strconv.Itoa(n))
}

func payloadsOf(records []op.Record) []payload {
	var out []payload
	for _, r := range records {
		text, _, _ := strings.Cut(string(r.Payload), ".")
		out = append(out, payload(text))
	}
	return out
}

// A reply is the specification's reply to a read. Its code and the kind of read decide which
// fields it has.
type reply struct {
	Code       string
	Start, End *int
	N          *int
	Records    []replyRecord `tla:"recs,optional"`
	Found      *bool
	Pos        *struct{ I, G, O int }
}

type replyRecord struct {
	//lint:ignore U1000 recordtype.go reads this marker by reflection
	partial
	Payload payload `tla:"p"`
}

// compare returns the first difference between want, the specification's reply to read q, and the
// replica's reply r. The specification represents each message by its op number, but a real message
// from an idempotent producer holds the producer's name. compare translates those numbers to names by
// looking them up in log, which is nil if there is no such producer.
func (want reply) compare(log []operation, q *op.Request, r op.Reply) *Difference {
	for i, x := range want.Records {
		if n, err := strconv.Atoi(string(x.Payload)); err == nil {
			want.Records[i].Payload = payloadOfOp(log, n)
		}
	}
	return differ("reply", want, replyOf(q, r))
}

// replyOf converts the replica's reply r to request q into the form that the specification uses.
func replyOf(q *op.Request, r op.Reply) reply {
	out := reply{Code: camel(r.Code.String())}
	if r.Code != op.OK {
		out.Start, out.End = new(int(r.Start)), new(int(r.End))
		return out
	}
	switch q.Kind {
	case op.Poll:
		out.N, out.Records = new(int(r.Count)), []replyRecord{}
		for _, p := range payloadsOf(r.Records) {
			out.Records = append(out.Records, replyRecord{Payload: p})
		}
	case op.GetBookmark, op.ListOffsets:
		if out.Found = &r.Found; !r.Found {
			return out
		}
	}
	out.Pos = &struct{ I, G, O int }{int(r.Position.Incarnation), int(r.Position.Generation), int(r.Position.Offset)}
	return out
}

// camel spells a reply's error code as the specification does, such as OffsetOutOfRange.
func camel(s string) string {
	if s == "ok" {
		return s
	}
	var b strings.Builder
	for word := range strings.SplitSeq(s, "-") {
		b.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return b.String()
}
