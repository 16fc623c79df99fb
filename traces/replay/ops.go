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

// An operation is an op of the specification's log. opWords lists the fields of each kind.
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

// theSession is the ID of the only client session in a replica group's behaviour. A session's ID is
// the number of the op that registered it. In the specification, the session is registered from the
// start and has a single append, which the client may retry.
const theSession op.Session = base

// hasSession reports whether o is an append by the client that has a session. The messages of such an
// append carry the client's name as their payload.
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

// operandsOf returns the op and the read in an action's parameters, which are zero if absent.
func operandsOf(a *behaviours.Act) (o operation, q query) {
	_, _ = decode("", a.With["o"], &o), decode("", a.With["q"], &q)
	return o, q
}

// Bare reports whether an action stores a consumer offset without its generation.
func Bare(a *behaviours.Act) bool {
	o, _ := operandsOf(a)
	r, err := o.request(1)
	return err == nil && r.Kind == op.StoreBookmark && r.Bare
}

// A query is a client's read request, such as a poll, as the specification represents it. readWords
// lists the fields of each kind.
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

// A payload identifies a message as the specification does: by the op that appended it, in
// decimal, or by the name of a client with a session.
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

// compare returns the first difference between the specification's reply, want, and the replica's
// reply r to the read q. The specification identifies a message by its op number, but the replica by
// its client's name if that client has a session. The parameter log holds the specification's ops
// for that conversion, and is nil if no client has a session.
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
	for _, word := range strings.Split(s, "-") {
		b.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return b.String()
}
