package vectordriver

import (
	"context"
	"math/rand/v2"
	"slices"

	"purgelab/linearizability/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// ext4 tears a write at the boundary of a page, which the short messages of a case do not reach. This file repeats the
// power losses of an append with one message that is longer than a page. Only the adapter sees the long text.

// padding is random, so that it fills more than a page even after compression.
var padding = func() string {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklnopqrstuvwxyz0123456789"
	random, text := rand.New(rand.NewPCG(1, 1)), make([]byte, powerfs.PageSize*3/2)
	for i := range text {
		text[i] = letters[random.IntN(len(letters))]
	}
	return string(text)
}()

// tearLongMessage injects the power losses that tear an append, unless the log cannot store a long message.
func (c *caseRunner) tearLongMessage(ctx context.Context, p plan, short *run) error {
	s := c.Steps[p.step]
	if c.dir == nil || p.fault != powerLoss || s.Action != vectors.Apply || s.Ops[0].Kind != vectors.Append || c.refusesLong {
		return nil
	}
	p.long = s.Ops[0].Messages[len(s.Ops[0].Messages)-1]
	control, err := c.run(ctx, p)
	if err != nil {
		return err
	}
	if control.stopped && !short.failedBy(control.step) {
		c.refusesLong = true
		return nil
	}
	c.storesLong = true
	return c.injectAtEachCall(ctx, p, control)
}

// lengthen returns the request with padding after one message.
func lengthen(q adapter.Request, message string) adapter.Request {
	if q.Op != nil {
		q.Op = new(*q.Op)
		q.Op.Messages = replaced(q.Op.Messages, message, message+padding)
	}
	q.Journal = slices.Clone(q.Journal)
	for i, o := range q.Journal {
		q.Journal[i].Messages = replaced(o.Messages, message, message+padding)
	}
	return q
}

// shorten undoes lengthen in a reply. A message that has lost any of its padding stays different from the original.
func shorten(reply adapter.Reply, message string) adapter.Reply {
	restore := func(messages []string) []string {
		return replaced(replaced(messages, message, message+"(truncated)"), message+padding, message)
	}
	if reply.View != nil {
		reply.View = new(*reply.View)
		reply.View.Messages = restore(reply.View.Messages)
	}
	reply.Messages = restore(reply.Messages)
	return reply
}

func replaced(messages []string, from, to string) []string {
	messages = slices.Clone(messages)
	for i, m := range messages {
		if m == from {
			messages[i] = to
		}
	}
	return messages
}
