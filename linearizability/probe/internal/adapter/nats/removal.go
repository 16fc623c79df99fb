package nats

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"purgelab/linearizability/internal/shortscript"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// rollupValues holds the values of the header Nats-Rollup.
var rollupValues = map[operation.Rollup]string{operation.RollupSubject: nats.MsgRollupSubject, operation.RollupAll: nats.MsgRollupAll}

// ttlHeader gives one message a lifetime.
const ttlHeader = "Nats-TTL"

// lifetime returns the TTL that the probe gives each message, or 0.
func (b *broker) lifetime() time.Duration {
	return time.Duration(b.Settings.Int("message-ttl-s")) * time.Second
}

// header returns the headers of a message that the probe publishes.
func (b *broker) header(ask *operation.Ask) nats.Header {
	h := nats.Header{}
	if ask.Rollup != operation.NoRollup {
		h.Set(nats.MsgRollup, rollupValues[ask.Rollup])
	}
	if ask.DedupID != "" {
		h.Set(nats.MsgIdHdr, ask.DedupID)
	}
	if b.Settings["message-ttl-s"] != "" {
		h.Set(ttlHeader, b.lifetime().String())
	}
	return h
}

// lowersLimit reports whether the adapter sends a purge as a lowered limit; see lowerLimit. The history records such a
// purge as gradual, because the server removes one message at a time (enforceMsgLimit).
func (b *broker) lowersLimit(o *operation.Op) bool {
	return b.Settings["keep"] != "" && b.MayLowerLimit && o.F == operation.Purge && o.Ask.Subject == "" && o.Ask.Keep != nil && *o.Ask.Keep > 0
}

func (b *broker) limitedConfig(messages uint32) map[string]any {
	config := b.streamConfig()
	config["max_msgs"] = messages
	return config
}

// lowerLimit removes all but the newest messages, by limiting the stream to their number for a moment.
func (c *client) lowerLimit(ctx context.Context, keep uint32) error {
	c.broker.lowered.Store(true)
	if _, err := c.api(ctx, "STREAM.UPDATE."+c.stream, c.broker.limitedConfig(keep)); err != nil {
		return err
	}
	if err := c.restoreLimit(ctx); err != nil {
		return fmt.Errorf("lifting the limit: %v", err) // drops ErrNoEffect, because the messages are gone
	}
	return nil
}

// restoreLimit undoes lowerLimit, unless that has been done.
func (c *client) restoreLimit(ctx context.Context) (err error) {
	if c.broker.lowered.Load() {
		_, err = c.api(ctx, "STREAM.UPDATE."+c.stream, c.broker.streamConfig())
		c.broker.lowered.Store(err != nil)
	}
	return err
}

// widened maps the largest number that a history can hold to math.MaxUint64, so that a script can test that boundary.
func widened(n, largest int64) any {
	if n == largest {
		return uint64(math.MaxUint64)
	}
	return n
}

func deleteRequest(o *operation.Op) map[string]any {
	return map[string]any{"seq": widened(o.Ask.At.Offset, shortscript.LargestPosition), "no_erase": o.F == operation.DeleteMessage}
}

// deleteMessage deletes or erases one message. The server reports a missing one in three ways.
func (c *client) deleteMessage(ctx context.Context, o *operation.Op) (operation.Answer, error) {
	_, err := c.api(ctx, "STREAM.MSG.DELETE."+c.stream, deleteRequest(o))
	if hasCode(err, sequenceNotFound) || hasCode(err, deletionFailed) && (strings.Contains(err.Error(), "no message found") || strings.Contains(err.Error(), "store EOF")) {
		return operation.Answer{Code: op.NotFound}, nil
	}
	return operation.Answer{}, err
}
