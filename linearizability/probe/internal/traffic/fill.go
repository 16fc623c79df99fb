package traffic

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Fill appends as many bytes as fillMessages messages of minFillBytes have, or of Options.PayloadBytes if that is more.
const fillMessages, minFillBytes = 64, 32 << 10

// ErrNoFullPurge means that no request of the workload removes a topic's messages for all its readers.
var ErrNoFullPurge = errors.New("the workload has no purge that removes messages from the log")

// Fill appends large messages that do not compress, and returns their total size and a function that
// purges them. Neither is recorded, so the history must have ended.
func (t *Traffic) Fill(ctx context.Context) (bytes int64, purge func() error, err error) {
	fullPurge := func(last *operation.Position) []operation.Op {
		return slices.DeleteFunc(t.generator.purgeKinds(t.profile.Subjects().Names[0], last, 1), func(o operation.Op) bool { return o.Ask.Key != "" })
	}
	if t.profile.RefusesPurges || len(fullPurge(operation.At(0))) == 0 {
		return 0, nil, ErrNoFullPurge
	}
	var last *operation.Position
	size := max(t.options.PayloadBytes, minFillBytes)
	total := int64(fillMessages * size)
	if limit := t.profile.MaxMessageBytes; limit > 0 {
		size = min(size, limit)
	}
	for ; bytes < total; bytes += int64(size) {
		o, noise := t.generator.single(t.profile.Subjects().Names[0]), make([]byte, size)
		_, _ = rand.Read(noise) // never fails
		o.Ask.Payloads[0] = op.Payload(base64.RawURLEncoding.EncodeToString(noise)[:size])
		answer, err := t.clients[0].sendUnrecorded(ctx, &o)
		if err != nil {
			return 0, nil, err
		}
		last = answer.Position
	}
	kinds := fullPurge(last)
	if len(kinds) == 0 {
		return 0, nil, ErrNoFullPurge
	}
	return bytes, func() error {
		_, err := t.clients[0].sendUnrecorded(ctx, &kinds[0])
		return err
	}, nil
}

func (c *client) sendUnrecorded(ctx context.Context, o *operation.Op) (operation.Answer, error) {
	if err := c.connect(ctx); err != nil {
		return operation.Answer{}, err
	}
	ctx, cancel := c.limit(ctx)
	defer cancel()
	answer, err := c.conn.Do(ctx, o)
	if err == nil && answer.Code != op.OK {
		err = fmt.Errorf("refused with %s", answer.Code)
	}
	if err != nil {
		return answer, c.describe(o.F, adapter.Redact(err, c.options.Redact))
	}
	return answer, nil
}

// Populate appends a few messages. It tries again after an error until ctx is done.
func (t *Traffic) Populate(ctx context.Context) error {
	s := &settling{client: t.clients[0]}
	return s.retry(ctx, ctx, false, func() error {
		_, err := s.append(ctx, 2)
		return err
	})
}
