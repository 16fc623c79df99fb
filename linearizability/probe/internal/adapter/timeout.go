package adapter

import (
	"context"
	"time"
)

type untimedKey struct{}

// WithTimeout returns the context of one request. An adapter that queues the request can restart its timeout.
func WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithValue(ctx, untimedKey{}, ctx), timeout)
}

// Untimed returns the context from which WithTimeout has derived ctx, or else ctx.
func Untimed(ctx context.Context) context.Context {
	if parent, ok := ctx.Value(untimedKey{}).(context.Context); ok {
		return parent
	}
	return ctx
}

// Extend returns a context like ctx, in which the timeout of WithTimeout ends later.
func Extend(ctx context.Context, by time.Duration) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithDeadline(Untimed(ctx), deadline.Add(by))
	}
	return context.WithCancel(ctx)
}
