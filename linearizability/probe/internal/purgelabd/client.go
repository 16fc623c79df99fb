package purgelabd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
	"purgelab/linearizability/probe/internal/target"
	"purgelab/model/op"
)

// client works on partition 0. It stays with a node until that node redirects it, so a
// deposed leader keeps getting requests.
type client struct {
	*broker
	http *target.HTTP
}

// reply is the body of a response, also of an error.
type reply struct {
	Code, Effect string
	Leader       string // the address in a redirect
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
}

func (c *client) Close() { c.http.Close() }

// Do follows one redirect. That is no retry, because the refusal promises no effect.
func (c *client) Do(ctx context.Context, o *foreign.Op) (foreign.Answer, error) {
	r, err := c.send(ctx, o)
	if target.Status(err) == http.StatusTemporaryRedirect && r.Effect == "none" {
		c.http.Close()
		c.http = target.NewHTTP(r.Leader, c.TLS)
		r, err = c.send(ctx, o)
	}
	code, unknown := op.ParseCode(r.Code)
	switch {
	case err == nil, unknown == nil && (history.HasBounds(code) || code == op.NotFound || code == op.Gone):
		return r.answer(code)
	case r.Effect == "none":
		return foreign.Answer{}, target.NoEffect(err)
	}
	return foreign.Answer{}, err
}

func (c *client) send(ctx context.Context, o *foreign.Op) (r reply, err error) {
	err = c.http.Call(ctx, http.MethodPost, c.path+"/partitions/0/"+o.F, "", request(o), &r)
	if e, ok := errors.AsType[*target.StatusError](err); ok && json.Unmarshal(e.Body, &r) != nil {
		r = reply{} // not the server's own response, so it promises nothing
	}
	return r, err
}

func request(o *foreign.Op) map[string]any {
	ask, fields := &o.Ask, map[string]any{}
	if ask.Key != "" {
		fields["key"] = ask.Key
	}
	if ask.At != nil {
		fields["at"] = ask.At.Offset
	}
	if ask.Timestamp != nil {
		fields["timestamp"] = *ask.Timestamp
	}
	switch o.F {
	case foreign.Append:
		fields["payloads"] = ask.Payloads
	case foreign.Poll:
		fields["strategy"], fields["max"], fields["auto_commit"] = ask.Strategy.String(), *ask.Max, ask.AutoCommit
	case foreign.ListOffsets:
		fields["which"] = ask.Which.String()
	}
	return fields
}

// answer keeps everything that the server reported, so that all of it is checked.
func (r *reply) answer(code op.Code) (foreign.Answer, error) {
	a := foreign.Answer{Code: code, Found: r.Found, Timestamp: r.Timestamp, Start: r.Start, End: r.End, Count: r.Count}
	if r.Position == "" {
		return a, nil
	}
	position, err := foreign.ParsePosition(r.Position)
	if err != nil {
		return a, err
	}
	a.Position = &position
	if r.Records != nil {
		a.Records = make([]foreign.Record, len(r.Records))
	}
	for i, m := range r.Records {
		if want := position.Offset + int64(i); m.Offset != want {
			return a, fmt.Errorf("%w: record %d of a poll from %s has the offset %d", target.ErrProtocol, i, position, m.Offset)
		}
		a.Records[i] = foreign.Record{Payload: m.Payload, Timestamp: &m.Timestamp}
	}
	return a, nil
}
