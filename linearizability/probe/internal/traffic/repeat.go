package traffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

const (
	// repetitions is the number of consecutive error replies from which the checker accuses a broker.
	repetitions = 3
	// repetitionPause grows with each attempt, so that a brief error, such as one during an election, can end.
	repetitionPause = 50 * time.Millisecond
)

var (
	// ErrStuck marks a kind of request that gets no answer any more, although the broker answers others.
	ErrStuck = errors.New("the broker stopped answering one kind of request")
	// ErrUnserved marks the error of a wait in which the probe's own requests have kept failing, on a broker that had
	// the whole time for a recovery and no other script to serve.
	ErrUnserved = errors.New("requests kept failing")
)

// Repetition says how Repeat sends a request.
type Repetition struct {
	// Patient makes it go on for Options.SettleTimeout, and not only until the checker can judge the errors.
	Patient bool
	// Disturbed must be set if a fault or a successful removal may follow. The checker then accepts the errors of a
	// removal as a violation only if they alternate with appends, so Repeat sends appends in place of reads.
	Disturbed bool
	// MayHang is set if timeouts show that the broker hangs, because the request is known to need less time.
	MayHang bool
}

// Repeat sends a request that has failed again, until the broker serves it. No fault may be active, and Repeat records
// that in the history. Before each attempt it sends a different request, whose reply shows that the broker is neither
// down nor slow.
//
// Repeat returns nil if the broker has served the request or may refuse it, and otherwise the last error. That matches
// ErrStuck if every attempt has timed out, and how.MayHang is set.
func (p *Player) Repeat(ctx context.Context, o operation.Op, how Repetition) error {
	begin, timeouts := time.Now(), 0
	for n := 1; p.isAlwaysValid(&o) && Sleep(ctx, time.Duration(n)*repetitionPause); n++ {
		failure, unsent := p.sendAgain(ctx, o, how.Disturbed)
		if IsTimeout(failure) {
			timeouts++
		}
		switch err := cmp.Or(unsent, failure); {
		case err == nil || errors.Is(err, adapter.ErrUnmodelled):
			return nil
		case ctx.Err() != nil || p.Err() != nil:
			return err
		case n < repetitions || how.Patient && time.Since(begin) < p.options.SettleTimeout:
		case timeouts == n && how.MayHang:
			return fmt.Errorf("%w: with no fault active, %d attempts of %s timed out, and it answered another request before each", ErrStuck, n, o.F)
		default:
			return fmt.Errorf("with no fault active, %d attempts of %s failed; the last error: %w", n, o.F, err)
		}
	}
	return ctx.Err()
}

// HasRemoved reports whether the script's acknowledged requests have certainly removed a message.
func (p *Player) HasRemoved() bool {
	return slices.ContainsFunc(p.writes, func(o operation.Op) bool { return o.Removes() }) && len(p.removed()) > 0
}

// TakeFailed returns the last request of the first client that has failed since the previous call, or nil.
func (p *Player) TakeFailed() (request *operation.Op) {
	request, p.clients[0].failed = p.clients[0].failed, nil
	return request
}

// RequireRemoval returns an error unless the broker serves a removal. If removal is nil, it chooses one. It must be the
// last call of a script: no read would show the effect of that removal, so the history omits it unless it fails.
// mayHang is as in Repetition.
func (p *Player) RequireRemoval(ctx context.Context, removal *operation.Op, mayHang bool) error {
	if removal == nil {
		removal = p.anyRemoval()
	}
	if removal == nil || !p.isAlwaysValid(removal) {
		return nil
	}
	var served bool
	send := func() (keep bool) {
		if p.Connect(ctx, 0, p.options.Replicas) == nil {
			failure, _ := p.SendPatiently(ctx, 0, new(*removal)) // the client is connected, and the request is no ack
			served = failure == nil || errors.Is(failure, adapter.ErrUnmodelled) || errors.Is(failure, adapter.ErrLimit)
		}
		return !served
	}
	if p.recorder.recorded() != nil {
		p.recorder.draft(send)
	} else {
		send()
	}
	if served {
		return nil
	}
	return cmp.Or(p.Err(), p.Repeat(ctx, *removal, Repetition{Patient: true, MayHang: mayHang}))
}

// anyRemoval returns a removal that the broker supports, or nil.
func (p *Player) anyRemoval() *operation.Op {
	var cutoff *operation.Position
	if !p.profile.Contract().HasOpaquePositions() {
		cutoff = operation.At(p.generator.bounds()[op.EarliestOffset])
	}
	if o, ok := p.generator.settlingPurge(cutoff, 1); ok {
		return &o
	}
	return nil
}

// isAlwaysValid reports whether a correct broker serves request o in every state. It may refuse a consumer's request,
// for example, after the script has deleted that consumer.
func (p *Player) isAlwaysValid(o *operation.Op) bool {
	ofConsumer := o.Repositions() || o.F == operation.Settle || o.F == operation.Return || o.F == operation.Poll && o.Ask.Strategy == op.Next
	_, deleted := p.period.deletedConsumers.Load(o.Ask.Key)
	return !ofConsumer && !deleted && o.F != operation.RecreateTopic && o.F != operation.CreateTopic && !(o.Removes() && p.profile.RefusesPurges)
}

// sendAgain sends a different request, and then one like o. If the former fails, it returns that error as unsent.
func (p *Player) sendAgain(ctx context.Context, o operation.Op, disturbed bool) (failure, unsent error) {
	unsent = p.clients[0].connect(ctx)
	if unsent == nil {
		unsent = p.serveOther(ctx, &o, disturbed)
	}
	if unsent != nil {
		return nil, unsent
	}
	if _, faultFree := p.recorder.Faults(); !faultFree {
		p.recorder.FaultFree()
	}
	return p.resend(ctx, &o), nil
}

// resend sends a request like o on the first client, which must be connected.
func (p *Player) resend(ctx context.Context, o *operation.Op) error {
	again := operation.Op{F: o.F, Ask: o.Ask, Again: o.Ask.DedupID != ""}
	if o.F == operation.Append { // payloads must be unique
		again.Ask.Payloads = p.generator.single("").Ask.Payloads
	}
	failure := p.clients[0].do(ctx, &again)
	p.sent(&again, failure)
	return failure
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
