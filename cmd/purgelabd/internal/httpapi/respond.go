package httpapi

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/internal/excerpt"
	"purgelab/model/op"
)

// The values of an error response's field "effect", which says whether the request changed
// anything.
const (
	effectNone    = "none"
	effectUnknown = "unknown"
	effectApplied = "applied" // code "gone": the bookmark advanced, but no records are returned
	effectPartial = "partial" // a topic's purge failed on some partitions only
)

// outcome holds the fields with which every JSON response begins, such as its result code.
type outcome struct {
	Code    string `json:"code"`
	Effect  string `json:"effect,omitempty"`
	Message string `json:"error,omitempty"`

	status int
	header http.Header
}

var success = outcome{Code: op.OK.String(), status: http.StatusOK}

// response is the body of any JSON response of the HTTP API. A struct implements it by embedding
// outcome, which holds the result code and the other common fields.
type response interface{ head() outcome }

func (o outcome) head() outcome { return o }

// failure is an error that carries the code and the other common fields of an error response.
type failure struct{ outcome }

func (f failure) Error() string { return f.Message }

func (f failure) withStatus(status int) failure {
	f.status = status
	return f
}

// codes gives the HTTP status and the explanation for each code with which a request is refused.
var codes = map[op.Code]struct {
	status int
	text   string
}{
	op.OffsetOutOfRange: {http.StatusConflict, "the offset is below the start or above the end"},
	op.InvalidOffset:    {http.StatusConflict, "a bookmark must be at least 0 and below the end"},
	op.NotFound:         {http.StatusNotFound, "the bookmark does not exist"},
	op.StaleGeneration:  {http.StatusConflict, "the position belongs to another generation"},
	op.StaleIncarnation: {http.StatusConflict, "the request or its position belongs to another incarnation"},
	op.Mismatch:         {http.StatusConflict, "the partition does not end at the expected position"},
	op.Gone:             {http.StatusGone, "the bookmark was raised, but the records were removed before they could be read"},
	op.StaleSequence:    {http.StatusConflict, "the session has already used a higher sequence number, or this one for another request"},
	op.SessionExpired:   {http.StatusConflict, "the session is unknown, was evicted or is older than the topic, so it cannot tell whether an earlier attempt took effect; register again for new requests"},
	op.UnknownPartition: {http.StatusNotFound, "the topic or partition does not exist"},
	op.PolicyViolation:  {http.StatusConflict, "the topic does not allow this operation"},
	op.Transient:        {http.StatusServiceUnavailable, "the node is busy; try again"},
	op.NotLeader:        {http.StatusServiceUnavailable, "this node does not lead the partition"},
	op.NotReady:         {http.StatusServiceUnavailable, "the node is not ready; try again"},
	op.StorageError:     {http.StatusServiceUnavailable, "the partition's storage is full or has failed; the server's log has the cause"},
	op.BadRequest:       {http.StatusBadRequest, "the request is malformed"},
}

// refuse builds the HTTP error response for a rejected request. The response tells the client that
// the request had no effect.
func refuse(code op.Code, format string, args ...any) failure {
	return failure{outcome{Code: code.String(), Effect: effectNone, Message: fmt.Sprintf(format, args...), status: codes[code].status}}
}

func badRequest(format string, args ...any) failure { return refuse(op.BadRequest, format, args...) }

func outcomeOf(code op.Code) outcome {
	if code == op.OK {
		return success
	}
	o := refuse(code, "%s", codes[code].text).outcome
	if code == op.Gone {
		o.Effect = effectApplied
	}
	return o
}

func wrongMethod(method string, methods map[string]endpoint) failure {
	allowed := strings.Join(slices.Sorted(maps.Keys(methods)), ", ")
	f := badRequest("the method %s is not allowed here; use %s", quote(method), allowed).withStatus(http.StatusMethodNotAllowed)
	f.header = http.Header{"Allow": {allowed}}
	return f
}

// classify converts an error to an API failure. An unrecognized error is reported as a request
// whose effect is unknown.
func classify(err error) failure {
	if f, ok := errors.AsType[failure](err); ok {
		return f
	}
	conflict := func(code string) failure {
		return failure{outcome{Code: code, Effect: effectNone, Message: err.Error(), status: http.StatusConflict}}
	}
	switch {
	case errors.Is(err, listen.ErrOverBudget):
		return badRequest("%v", err).withStatus(http.StatusRequestEntityTooLarge)
	case errors.Is(err, listen.ErrOverloaded):
		return refuse(op.Transient, "%v; try again", err)
	case errors.Is(err, server.ErrMetadataLost):
		return refuse(op.StorageError, "%v", err)
	case errors.Is(err, server.ErrNotReady):
		return refuse(op.NotReady, "%v; try again", err)
	case errors.Is(err, server.ErrInvalid):
		return badRequest("%v", err)
	case errors.Is(err, server.ErrUnknownTopic):
		return refuse(op.UnknownPartition, "the topic does not exist")
	case errors.Is(err, server.ErrUnknownLeftover):
		return refuse(op.NotFound, "this node has no such leftover; /v1/leftovers lists them")
	case errors.Is(err, server.ErrTopicExists):
		return conflict("topic-exists")
	case errors.Is(err, server.ErrNotSealed):
		return conflict("not-sealed")
	}
	return failure{outcome{
		Code: "no-answer", Effect: effectUnknown, status: http.StatusGatewayTimeout,
		Message: "the request may or may not take effect: " + err.Error(),
	}}
}

// respond writes the response, or the error if there is one.
func respond(w http.ResponseWriter, r response, err error) {
	if err != nil {
		r = classify(err).outcome
	}
	o, header := r.head(), w.Header()
	maps.Copy(header, o.header)
	header.Set("Content-Type", "application/json")
	header.Set("X-Content-Type-Options", "nosniff")
	if o.status == http.StatusServiceUnavailable {
		header.Set("Retry-After", "1")
	}
	w.WriteHeader(o.status)
	// Only the text of an error can be invalid UTF-8, and only the connection can fail.
	if json.MarshalWrite(w, r, jsontext.AllowInvalidUTF8(true)) == nil {
		_, _ = io.WriteString(w, "\n")
	}
}

// quote shortens and escapes a client's text for an error message.
func quote(s string) string {
	return strconv.QuoteToASCII(excerpt.Value(s))
}
