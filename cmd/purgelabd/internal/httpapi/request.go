package httpapi

import (
	"cmp"
	"math"
	"slices"

	"purgelab/impl/replica"
	"purgelab/model/op"
)

// defaultPollRecords is the most records that a poll returns if the request sets no limit.
const defaultPollRecords = 100

// errEmptyPurge refuses a purge with an empty body, because the client may have meant to send a
// condition: curl -d @FILE, for example, sends an empty body if the file is missing.
var errEmptyPurge = badRequest("a purge needs a body; send {} for an unconditional one")

// request is a partition operation as a client sent it.
type request struct {
	op.Request
	plainOffset bool // At was sent as an offset alone
	beforeFirst bool // At was sent as the place before offset 0
}

// parseRequest parses the JSON body of a partition operation, such as an append or a poll. It refuses
// every field that the operation would ignore.
func parseRequest(kind op.Kind, body []byte) (*request, error) {
	if kind == op.Purge && len(body) == 0 {
		return nil, errEmptyPurge
	}
	r := &request{Request: op.Request{Kind: kind}}
	allowed, required := requestFields(r)
	given, err := decode(body, allowed)
	if err != nil {
		return nil, err
	}
	has := func(name string) bool { return slices.Contains(given, name) }
	for _, name := range required {
		if !has(name) {
			return nil, badRequest("%s needs the field %s", kind, name)
		}
	}
	switch kind {
	case op.Append:
		err = checkAppend(&r.Request)
	case op.Poll:
		err = completePoll(&r.Request, has)
	case op.ListOffsets:
		if has("timestamp") != (r.Which == op.OffsetForTimestamp) {
			err = badRequest(`"which": "timestamp" and the field timestamp go together`)
		}
	}
	return r, cmp.Or(err, checkSession(&r.Request))
}

// requestFields returns the JSON keys that an HTTP request of kind r.Kind accepts, each with a
// decoder that stores the value in r. It also returns the keys that are required.
func requestFields(r *request) (f fields, required []string) {
	f = fields{"incarnation": integer(&r.Incarnation, 1, math.MaxUint32)}
	switch r.Kind {
	case op.Register, op.GetBookmark, op.ListOffsets:
	default:
		addSession(f, &r.Request)
	}
	switch r.Kind {
	case op.Append:
		f["payloads"], required = payloads(&r.Payloads), []string{"payloads"}
	case op.Poll:
		f["strategy"], f["reset"] = text(&r.Strategy, op.ParseStrategy), text(&r.Reset, op.ParseReset)
		f["key"], f["at"] = text(&r.Key, parseKey), positionOrOffset(r)
		f["timestamp"] = integer(&r.Timestamp, 0, math.MaxInt64)
		f["max"], f["auto_commit"] = integer(&r.Max, 1, MaxPollRecords), boolean(&r.AutoCommit)
	case op.StoreBookmark:
		f["key"], f["at"], required = text(&r.Key, parseKey), positionOrOffset(r), []string{"key", "at"}
	case op.GetBookmark, op.DeleteBookmark:
		f["key"], required = text(&r.Key, parseKey), []string{"key"}
	case op.ListOffsets:
		f["which"], required = text(&r.Which, op.ParseWhich), []string{"which"}
		f["timestamp"] = integer(&r.Timestamp, 0, math.MaxInt64)
	case op.DeleteRecords:
		f["at"], required = positionOrOffset(r), []string{"at"}
		f["expected"] = optional(&r.Expected, parsePosition)
	case op.Purge:
		f["expected"] = optional(&r.Expected, parsePosition)
	}
	return f, required
}

func addSession(f fields, r *op.Request) {
	f["session"], f["sequence"] = integer(&r.Session, 1, math.MaxInt64), integer(&r.Sequence, 1, math.MaxInt64)
}

func checkSession(r *op.Request) error {
	switch {
	case (r.Session == 0) != (r.Sequence == 0):
		return badRequest("session and sequence go together")
	case r.Session != 0 && !r.Mutates():
		return badRequest("a poll takes a session only with auto_commit")
	}
	return nil
}

func checkAppend(r *op.Request) error {
	if len(r.Payloads) == 0 {
		return badRequest("payloads: expected at least one message")
	}
	if err := replica.CheckLimits(r); err != nil {
		return badRequest("%v", err)
	}
	return nil
}

// completePoll infers a poll's strategy (where it starts to read) from the other fields if the
// request names none, and checks that those fields fit the strategy.
func completePoll(r *op.Request, has func(string) bool) error {
	r.Max = cmp.Or(r.Max, defaultPollRecords)
	switch {
	case has("strategy"):
	case has("at"):
		r.Strategy = op.AtOffset
	case has("timestamp"):
		r.Strategy = op.AtTimestamp
	case has("key"):
		r.Strategy = op.Next
	default:
		r.Strategy = op.First
	}
	switch {
	case has("at") != (r.Strategy == op.AtOffset):
		return badRequest("the strategy offset and the field at go together")
	case has("timestamp") != (r.Strategy == op.AtTimestamp):
		return badRequest("the strategy timestamp and the field timestamp go together")
	case has("key") != (r.Strategy == op.Next || r.AutoCommit):
		return badRequest("the field key goes together with the strategy next or with auto_commit")
	case has("reset") && r.Strategy != op.Next:
		return badRequest("the field reset needs the strategy next")
	}
	return nil
}
