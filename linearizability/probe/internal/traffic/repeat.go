package traffic

import (
	"context"
	"errors"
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
	ofConsumer := o.Repositions() || o.F == operation.Settle || o.F == operation.Return || o.F == operation.Poll && o.Ask.Strategy == op.Next
	if ofConsumer || o.F == operation.RecreateTopic || o.F == operation.CreateTopic || o.Removes() && p.profile.RefusesPurges {
		return // such a request may be invalid, because of an earlier step or a setting
	}
	c := p.clients[0]
	for n := 0; n < repetitions && (adapter.IsReply(failure) || errors.Is(failure, adapter.ErrClosed)) && Sleep(ctx, repetitionPause); n++ {
		if c.connect(ctx) != nil || p.serveOther(ctx, &o, disturbed) != nil {
			return
		}
		if _, faultFree := p.recorder.Faults(); !faultFree {
			p.recorder.FaultFree()
		}
		again := operation.Op{F: o.F, Ask: o.Ask, Again: o.Ask.DedupID != ""}
		if o.F == operation.Append { // payloads must be unique
			again.Ask.Payloads = p.generator.single("").Ask.Payloads
		}
		failure = c.do(ctx, &again)
		p.sent(&again, failure)
	}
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
		other, p.period.settled = p.generator.single(adapter.AllSubjects[0]), false
	}
	err := p.clients[0].do(ctx, &other)
	p.sent(&other, err)
	return err
}
