package purgelabd

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// leftovers holds what a client may remember of a deleted topic: its incarnation, a position and
// two sessions.
type leftovers struct {
	incarnation       uint32
	position          string
	partition, purger session
}

// Recreate implements adapter.Recreating. It also checks that the new topic refuses requests that
// use the sessions, a position or the incarnation of the deleted one.
func (b *broker) Recreate(ctx context.Context) error {
	c := b.connect(0)
	defer c.Close()
	old, err := c.collectLeftovers(ctx)
	if err != nil {
		return err
	}
	deletion := old.purger.number(request{http.MethodDelete, c.path, map[string]any{}})
	r, err := c.insist(ctx, deletion)
	if err != nil {
		return refusal("deletion of the topic", &r, err)
	}
	for range c.Addrs {
		if err := c.refuses(ctx, "a read of the deleted topic", c.bare(operation.Poll, map[string]any{}), op.UnknownPartition); err != nil {
			return err
		}
	}
	r, err = c.insist(ctx, request{http.MethodPut, c.path, b.settings()})
	if r.Code == "topic-exists" { // an earlier attempt created it
		r, err = c.insist(ctx, request{http.MethodGet, c.path, nil})
	}
	if err != nil {
		return refusal("creation of the topic", &r, err)
	}
	if len(r.Partitions) <= b.probed() {
		return errors.New("the new topic lists too few partitions")
	}
	b.incarnation.Store(uint32(r.Partitions[b.probed()].Incarnation))
	// A late retry must not delete the new topic. The requests that follow check this.
	if r, err := c.insist(ctx, deletion); !r.final() {
		return err
	}
	return c.refusesLeftovers(ctx, old)
}

// collectLeftovers obtains sessions and a log position from a topic that is about to be deleted.
// The probe later checks that the re-created topic rejects them. These requests are not recorded,
// because the old topic's history has ended.
func (c *client) collectLeftovers(ctx context.Context) (*leftovers, error) {
	old := &leftovers{incarnation: c.incarnation.Load(), purger: session{purger: true}}
	if err := errors.Join(c.register(ctx, &old.partition, c.insist), c.register(ctx, &old.purger, c.insist)); err != nil {
		return nil, err
	}
	r, err := c.insist(ctx, old.partition.number(c.operation(operation.Append, map[string]any{"payloads": []string{"last"}})))
	if old.position = r.Position; err != nil {
		return nil, refusal(operation.Append, &r, err)
	}
	return old, nil
}

func (c *client) refusesLeftovers(ctx context.Context, old *leftovers) error {
	appending := func() request { return c.bare(operation.Append, map[string]any{"payloads": []string{"stale"}}) }
	addressed := appending()
	addressed.fields["incarnation"] = old.incarnation
	for _, check := range []struct {
		what string
		req  request
		want op.Code
	}{
		{"a poll at the first position", c.bare(operation.Poll, map[string]any{"at": fmt.Sprintf("i%d:g0:0", old.incarnation)}), op.StaleIncarnation},
		{"a poll at the last position", c.bare(operation.Poll, map[string]any{"at": old.position}), op.StaleIncarnation},
		{"a deletion below a position", c.bare(operation.DeleteRecords, map[string]any{"at": old.position}), op.StaleIncarnation},
		{"an append to the incarnation", addressed, op.StaleIncarnation},
		{"an append in a session", old.partition.number(appending()), op.SessionExpired},
		{"a purge in a session", old.purger.number(request{http.MethodPost, c.path + "/purge", map[string]any{}}), op.SessionExpired},
	} {
		if err := c.refuses(ctx, check.what+" of the deleted topic", check.req, check.want); err != nil {
			return err
		}
	}
	return nil
}

// refuses sends a request, and returns a violation unless the server refuses it with the code want.
func (c *client) refuses(ctx context.Context, what string, req request, want op.Code) error {
	r, err := c.insist(ctx, req)
	switch {
	case !r.final():
		return fmt.Errorf("%s: %w", what, err)
	case r.Code == want.String():
		return nil
	}
	return &adapter.Violation{
		Class:   adapter.TopicSurvives,
		Promise: "nothing of a deleted topic works after the deletion",
		Reason:  fmt.Sprintf("%s: %s was answered %s, not %s", adapter.TopicSurvives, what, r.Code, want),
	}
}
