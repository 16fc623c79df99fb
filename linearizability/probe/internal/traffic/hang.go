package traffic

import (
	"context"
	"errors"
	"fmt"
	"time"

	"purgelab/model/operation"
)

// ErrHangsAfterCall marks a request that keeps timing out after one file system call has failed. A node may then exit or
// refuse requests. Its disk works again, so it has no reason to keep a client waiting.
var ErrHangsAfterCall = errors.New("the broker neither serves nor refuses a request after a failed call")

// ReadOnce reads the log and the consumer offsets without a retry.
func (p *Player) ReadOnce(ctx context.Context) error {
	if err := p.clients[0].connect(ctx); err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	return p.clients[0].inspect(ctx, false)
}

// ConfirmHang repeats a request that has timed out after a failed call, because an election or a busy machine may have
// delayed it. It reads instead if o is nil, or is not valid in every state.
//
// It returns ErrHangsAfterCall if all attempts time out for Options.SettleTimeout, and otherwise nil. Unlike Repeat, it
// begins no fault-free period, in which the checker would reject a refusal.
func (p *Player) ConfirmHang(ctx context.Context, o *operation.Op) error {
	if o != nil && o.F == operation.Append && p.profile.SilentRefusals {
		return nil
	}
	if p.options.Neighbours != nil {
		defer p.options.Neighbours.Yield()()
	}
	attempts, last := p.repeatWhileTimingOut(ctx, o)
	if !IsTimeout(last) {
		return nil
	}
	// A broker that refuses reads has stopped the topic, which is like an exit. A write may then wait for its restart.
	if err := p.ReadOnce(ctx); err != nil && !IsTimeout(err) || ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("%w: %d further attempts timed out; the last error: %w", ErrHangsAfterCall, attempts, last)
}

func (p *Player) repeatWhileTimingOut(ctx context.Context, o *operation.Op) (attempts int, last error) {
	for begin := time.Now(); attempts < repetitions || time.Since(begin) < p.options.SettleTimeout; {
		attempts++
		if !Sleep(ctx, time.Duration(attempts)*repetitionPause) {
			break
		}
		last = p.attempt(ctx, o)
		if !IsTimeout(last) {
			break
		}
	}
	return attempts, last
}

func (p *Player) attempt(ctx context.Context, o *operation.Op) error {
	if o == nil || !p.isAlwaysValid(o) {
		return p.ReadOnce(ctx)
	}
	if err := p.clients[0].connect(ctx); err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	return p.resend(ctx, o)
}
