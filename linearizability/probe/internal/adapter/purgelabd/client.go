package purgelabd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// client sends the probe's requests to the topic's last partition, whose history is recorded. It
// stays with a node until that node redirects it, so a deposed leader keeps getting requests.
type client struct {
	*broker
	http     *adapter.HTTP
	node     int
	sessions *sessions
}

// request is the method, path and JSON fields of an HTTP request to purgelabd.
type request struct {
	method, path string
	fields       map[string]any
}

// reply is the body of an HTTP response, whether it reports success or an error.
type reply struct {
	Code, Effect string
	Leader       string // the address in a redirect
	Session      int64
	Position     string
	Found        *bool
	Timestamp    *op.Timestamp
	Start, End   *int64
	Count        *uint32
	Records      []struct {
		Offset    int64
		Timestamp op.Timestamp
		Payload   op.Payload
	}
	// Partitions holds the per-partition results of a topic purge, or describes a topic.
	Partitions []struct {
		Position    string
		Incarnation op.Incarnation
	}
}

// temporary lists the codes of transient errors, which any request may get whatever the state of
// the topic.
var temporary = []string{op.Transient.String(), op.NotLeader.String(), op.NotReady.String(), op.StorageError.String()}

// final reports whether the reply gives the request's definite outcome, so that no retry is needed.
func (r *reply) final() bool {
	return r.Code != "" && r.Effect != "unknown" && r.Effect != effectPartial && !slices.Contains(temporary, r.Code)
}

func (c *client) Close() {
	c.http.Close()
	c.release(c.sessions)
}

func (c *client) Do(ctx context.Context, o *operation.Op) (operation.Answer, error) {
	if o.F == operation.Append {
		c.stirSiblings(ctx)
	}
	for {
		r, err := c.run(ctx, o)
		if !c.learnsGeneration(o, &r) {
			return c.interpret(o, &r, err)
		}
	}
}

// learnsGeneration reports whether r refuses a plain offset because offsets have restarted, and notes the
// current generation. The probe means the offset in whichever generation is current, so the request,
// which had no effect, must be sent again with that generation.
func (c *client) learnsGeneration(o *operation.Op, r *reply) bool {
	if o.Ask.At == nil || !o.Ask.At.Bare() || r.Code != op.StaleGeneration.String() && r.Code != op.StaleIncarnation.String() {
		return false
	}
	current, err := op.ParsePosition(r.Position)
	if err != nil || uint32(current.Incarnation) != c.sessions.incarnation || current == c.sessions.generation {
		return false
	}
	c.sessions.generation = current
	return true
}

// run sends the request for o, in a session if the client uses them.
func (c *client) run(ctx context.Context, o *operation.Op) (r reply, err error) {
	req := c.operation(o.F, c.fieldsOf(o))
	switch mutates := o.Ask.AutoCommit || o.F != operation.Poll && o.F != operation.GetBookmark && o.F != operation.ListOffsets; {
	case o.F == operation.Purge && c.uses(adapter.TopicPurge) && c.purges.Add(1)%2 == 0:
		r, err = c.purgeTopic(ctx)
	case o.F == operation.Purge && c.sessions.retries && !c.advance:
		r, err = c.sendOnce(ctx, &c.sessions.purger, req)
	case mutates && c.sessions.retries:
		r, err = c.sendOnce(ctx, &c.sessions.partition, req)
	default:
		r, err = c.send(ctx, req)
	}
	return r, err
}

// interpret sorts a response into one of three cases: a reply for the checker to judge, an error
// that the server may return at any time, or a refusal that a valid request must never get.
func (c *client) interpret(o *operation.Op, r *reply, err error) (operation.Answer, error) {
	code, unknown := op.ParseCode(r.Code)
	switch {
	case c.superseded(r):
		return operation.Answer{}, adapter.NoEffect(err)
	case err == nil, unknown == nil && code != op.StaleIncarnation && (code.HasBounds() || code == op.NotFound || code == op.Gone):
		return r.answer(code)
	case r.Effect != "none":
		return operation.Answer{}, err
	case errors.Is(err, adapter.ErrLimit), code == op.SessionExpired && !c.Local: // other clients may evict a session
		return operation.Answer{}, adapter.NoEffect(err)
	}
	return operation.Answer{}, adapter.NoEffect(refusal(o.F, r, err))
}

// superseded reports whether a request was refused because the partition has started a new
// incarnation of its Raft log, as it does after a majority has lost writes. Later connections use
// the new incarnation, and the checker learns of it from the positions in their replies.
func (c *client) superseded(r *reply) bool {
	p, err := operation.ParsePosition(r.Position)
	later := uint32(p.Incarnation)
	if r.Code != op.StaleIncarnation.String() || err != nil || later <= c.sessions.incarnation {
		return false
	}
	c.incarnation.CompareAndSwap(c.sessions.incarnation, later)
	return true
}

// refusal returns the error to report for a valid request that failed. If the failure may be transient,
// it returns err unchanged. If the server definitely rejected the request, it returns a adapter.Violation.
func refusal(what string, r *reply, err error) error {
	if !r.final() {
		return err
	}
	return &adapter.Violation{
		Class:   adapter.ImpossibleRefusal,
		Promise: "a valid request is refused only for the state of the log, or for a cause that passes",
		Reason:  fmt.Sprintf("%s: a valid %s got %v", adapter.ImpossibleRefusal, what, err),
	}
}

// send sends a request and follows at most one redirect. This does not count as a retry, because a
// redirected request had no effect.
func (c *client) send(ctx context.Context, req request) (reply, error) {
	r, err := c.exchange(ctx, req)
	if adapter.Status(err) == http.StatusTemporaryRedirect && r.Effect == "none" {
		c.dial(r.Leader)
		r, err = c.exchange(ctx, req)
	}
	return r, err
}

func (c *client) dial(addr string) {
	c.http.Close()
	c.http = adapter.NewHTTP(addr, c.TLS)
}

func (c *client) exchange(ctx context.Context, req request) (r reply, err error) {
	var body any
	if req.fields != nil {
		body = req.fields
	}
	err = c.http.Call(ctx, req.method, req.path, "", body, &r)
	if e, ok := errors.AsType[*adapter.StatusError](err); ok && json.Unmarshal(e.Body, &r) != nil {
		r = reply{} // the body is not a purgelabd reply, so it says nothing about the outcome
	}
	return r, err
}

// operation builds a request to the partition. The request names the partition's incarnation, so
// that, if delayed, it cannot apply to a re-created topic of the same name.
func (c *client) operation(f string, fields map[string]any) request {
	fields["incarnation"] = c.sessions.incarnation
	return c.bare(f, fields)
}

func (c *client) bare(f string, fields map[string]any) request {
	return request{http.MethodPost, c.partitionPath(c.probed(), f), fields}
}

func (c *client) fieldsOf(o *operation.Op) map[string]any {
	ask, fields := &o.Ask, map[string]any{}
	if ask.Key != "" {
		fields["key"] = ask.Key
	}
	switch current := c.sessions.generation; {
	case ask.At == nil:
	case !ask.At.Bare():
		fields["at"] = ask.At.String()
	case ask.At.Offset < 0 || current.Incarnation == 0:
		fields["at"] = ask.At.Offset
	default:
		current.Offset = op.Offset(ask.At.Offset)
		fields["at"] = current.String()
	}
	if ask.Timestamp != nil {
		fields["timestamp"] = *ask.Timestamp
	}
	switch o.F {
	case operation.Append:
		fields["payloads"] = ask.Payloads
	case operation.Poll:
		fields["strategy"], fields["max"], fields["auto_commit"] = ask.Strategy.String(), *ask.Max, ask.AutoCommit
	case operation.ListOffsets:
		fields["which"] = ask.Which.String()
	}
	return fields
}

// answer converts a reply for the history. It keeps every field that the server reported, so that
// all are checked.
func (r *reply) answer(code op.Code) (operation.Answer, error) {
	a := operation.Answer{Code: code, Found: r.Found, Timestamp: r.Timestamp, Start: r.Start, End: r.End, Count: r.Count}
	if r.Position == "" {
		return a, nil
	}
	position, err := operation.ParsePosition(r.Position)
	if err != nil {
		return a, err
	}
	a.Position = &position
	if r.Records != nil {
		a.Records = make([]operation.Record, len(r.Records))
	}
	for i, m := range r.Records {
		if want := position.Offset + int64(i); m.Offset != want {
			return a, fmt.Errorf("%w: record %d of a poll from %s has the offset %d", adapter.ErrProtocol, i, position, m.Offset)
		}
		a.Records[i] = operation.Record{Payload: m.Payload, Timestamp: &m.Timestamp}
	}
	return a, nil
}
