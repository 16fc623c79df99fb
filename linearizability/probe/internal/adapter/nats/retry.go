package nats

import (
	"context"
	"fmt"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
)

// clusterWindow is the duplicate_window of a stream in the probe's own cluster, whose scripts may outlast the default.
const clusterWindow = time.Hour

// deduplicates reports whether appends may have a Nats-Msg-Id. The window is no longer than max_age, and the
// checker does not count the bytes of headers.
func (b *broker) deduplicates() bool {
	return b.Settings["max-age-ms"] == "" && b.Settings["max-bytes"] == ""
}

// checkWindow returns an error if a retry might arrive after the stream's duplicate_window, when the server
// promises nothing.
func (b *broker) checkWindow(ctx context.Context, id string) error {
	if id == "" {
		return nil
	}
	first, retried := b.firstSent.LoadOrStore(id, time.Now())
	deadline, _ := ctx.Deadline()
	if window := time.Duration(b.duplicateWindow.Load()); retried && deadline.Sub(first.(time.Time)) > window {
		b.Doubt(fmt.Errorf("a retry was not sent, because it might have missed the stream's duplicate_window of %s", window))
		return adapter.NoEffect(fmt.Errorf("%w: the duplicate window may have passed", adapter.ErrUnmodelled))
	}
	return nil
}
