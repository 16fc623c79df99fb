package traffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

const (
	// repetitions is the number of consecutive error replies from which the checker accuses a broker.
	repetitions = 3
	// repetitionPause gives a passing condition of the broker time to end.
	repetitionPause = 50 * time.Millisecond
)

// Repeat sends request o again after the broker has answered it with the error failure, until it
// succeeds or has failed often enough for the checker to judge. No fault may be active.
//
// Between two attempts, a read shows that the broker serves other requests. The checker accepts that only
// if the request never succeeds again and no fault follows. If either may happen, the caller sets
// disturbed, and a purge alternates with appends instead.
func (p *Player) Repeat(ctx context.Context, o operation.Op, failure error, disturbed bool) {
	for n := 0; n < repetitions && p.isAlwaysValid(&o) && (adapter.IsReply(failure) || errors.Is(failure, adapter.ErrClosed)) && Sleep(ctx, repetitionPause); n++ {
		var unsent error
		if failure, unsent = p.sendAgain(ctx, o, disturbed); unsent != nil {
			return
		}
	}
}

// ErrStuck marks a kind of request that gets no answer any more, although the broker answers others.
var ErrStuck = errors.New("the broker stopped answering one kind of request")

// RepeatAfterRace sends a request again that has failed in a race, or after one. It returns nil once the broker serves
// it, and otherwise the last error after Options.SettleTimeout. That matches ErrStuck if every attempt has timed out.
func (p *Player) RepeatAfterRace(ctx context.Context, o operation.Op) error {
	begin, timeouts := time.Now(), 0
	for n := 1; p.isAlwaysValid(&o); n++ {
		failure, unsent := p.sendAgain(ctx, o, false)
		if isTimeout(failure) {
			timeouts++
		}
		switch err := cmp.Or(unsent, failure); {
		case err == nil || errors.Is(err, adapter.ErrUnmodelled):
			return nil
		case ctx.Err() != nil || p.Err() != nil:
			return err
		case n < repetitions || time.Since(begin) < p.options.SettleTimeout:
			Sleep(ctx, time.Duration(n)*repetitionPause)
		case timeouts == n:
			return fmt.Errorf("%w: after a race, %d attempts of %s timed out, and it answered another request before each", ErrStuck, n, o.F)
		default:
			return fmt.Errorf("after a race, %d attempts of %s failed; the last error: %w", n, o.F, err)
		}
	}
	return nil
}

// isAlwaysValid returns false for a request that an earlier step or a setting may have made invalid.
func (p *Player) isAlwaysValid(o *operation.Op) bool {
	ofConsumer := o.Repositions() || o.F == operation.Settle || o.F == operation.Return || o.F == operation.Poll && o.Ask.Strategy == op.Next
	_, deleted := p.period.deletedConsumers.Load(o.Ask.Key)
	return !ofConsumer && !deleted && o.F != operation.RecreateTopic && o.F != operation.CreateTopic && !(o.Removes() && p.profile.RefusesPurges)
}

// sendAgain sends a different request, and then one like o. unsent is the error of the former.
func (p *Player) sendAgain(ctx context.Context, o operation.Op, disturbed bool) (failure, unsent error) {
	c := p.clients[0]
	if unsent = c.connect(ctx); unsent == nil {
		unsent = p.serveOther(ctx, &o, disturbed)
	}
	if unsent != nil {
		return nil, unsent
	}
	if _, faultFree := p.recorder.Faults(); !faultFree {
		p.recorder.FaultFree()
	}
	again := operation.Op{F: o.F, Ask: o.Ask, Again: o.Ask.DedupID != ""}
	if o.F == operation.Append { // payloads must be unique
		again.Ask.Payloads = p.generator.single("").Ask.Payloads
	}
	begin := time.Now()
	failure = c.do(ctx, &again)
	p.sent(&again, failure)
	if failure != nil && !isTimeout(failure) && !adapter.IsReply(failure) && time.Since(begin) >= p.options.Timeout {
		failure = fmt.Errorf("%w: %w", context.DeadlineExceeded, failure) // a client may end its wait by closing the connection
	}
	return failure, nil
}

// serveOther sends a request that differs from the failing one.
func (p *Player) serveOther(ctx context.Context, failing *operation.Op, disturbed bool) error {
	other, has := operation.Op{}, p.profile.Has
	switch reads := failing.Writes() && !(failing.Removes() && disturbed); {
	case reads && has(operation.FeatureListOffsets):
		other = operation.Op{F: operation.ListOffsets, Ask: operation.Ask{Which: op.LatestOffset}}
	case reads && has(operation.FeaturePollFirst):
		other = pollRequest(p.profile, op.First, "", nil, 1)
	case failing.F == operation.Append:
		return p.clients[0].inspect(ctx, false)
	default:
		other, p.period.settled = p.generator.single(p.profile.Subjects().Names[0]), false
	}
	err := p.clients[0].do(ctx, &other)
	p.sent(&other, err)
	return err
}
