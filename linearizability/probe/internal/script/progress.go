package script

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/model/operation"
)

// Every script enforces one rule: once no fault is active, the broker must serve an append, a read and a removal.
//
// A request may fail during a fault or a race. A request that fails outside a fault is sent again with
// traffic.Player.Repeat, which records the evidence that tells a broken broker from a slow one. After the last fault,
// the final reads include an append, and requireRemoval adds the removal, which the history shows only if it fails.
// A request that creates the topic or concerns a consumer's deliveries is not repeated, because a correct broker may
// refuse it.
//
// A node with a failed call may exit, or refuse requests until its restart, so the rule does not apply in between. It may
// not hang, though. confirmHang looks into each timeout at once, because the restart would hide the hang.

// progress holds what a script has done so far, as far as that rule depends on it.
type progress struct {
	// disturbed is set from the first fault or race on, and raced from the first race.
	disturbed, raced bool
	// hasRemoved is set if the broker had removed messages before one of those.
	hasRemoved bool
	// owesRemoval is set from each fault or race until the broker has served a removal without either.
	owesRemoval atomic.Bool
	// hang is nil unless confirmHang has found one.
	hang error
}

// noteDisturbance must precede a fault, or a race of requests.
func (p *play) noteDisturbance(race bool) {
	p.disturbed, p.raced, p.hasRemoved = true, p.raced || race, p.hasRemoved || p.player.HasRemoved()
	p.owesRemoval.Store(true)
}

// timeoutsShowHang reports whether repeated timeouts of a request show that the broker hangs, and not that such a request
// always needs more than the timeout. A removal may well do so, unless an earlier one has removed messages in time.
func (p *progress) timeoutsShowHang(removal bool) bool {
	return p.raced || p.disturbed && (!removal || p.hasRemoved)
}

// noteFailure records the error that the request of a step got in place of a reply. races is set if the request
// overlapped another step.
func (p *play) noteFailure(ctx context.Context, step int, request *operation.Op, failure error, races bool) {
	switch played := &p.played[step]; {
	case races && p.Steps[p.RaceEnd(step)-1].IsFault(): // that fault is beginning on another goroutine
	case p.afterIOError():
		played.noteHang(request, failure)
	case !races && !p.Nemesis.Active():
		played.Failed, played.unserved = failure, request
	case !races && request.Removes():
		p.purgeDuringFault(ctx, played, operation.Op{F: request.F, Ask: request.Ask}, failure)
	case !races && request.Writes() && p.Compacts():
		played.Unanswered = failure
	case races && !p.Nemesis.Active():
		played.failInRace(request, failure)
	}
}

// noteHang takes the error of a request between a failed call and the restart, and keeps it if it is a timeout.
// request is nil for the step Read, and for a connection.
func (p *Played) noteHang(request *operation.Op, failure error) {
	if traffic.IsTimeout(failure) {
		p.Hang, p.unserved = failure, request
	}
}

// confirmHang repeats the requests among the steps [from, to) that have timed out after a failed call. The script goes on
// after a hang, because its remaining steps may show a worse harm.
func (p *play) confirmHang(ctx context.Context, from, to int) {
	for i := from; i < to && p.hang == nil; i++ {
		if p.played[i].Hang == nil || p.NodeDown() {
			continue
		}
		err := p.note(i, func() error { return p.player.ConfirmHang(ctx, p.played[i].unserved) })
		if !p.NodeDown() {
			p.hang = err
		}
	}
}

// failInRace notes the failure of a racing request, unless that is nil. request is nil for the step Read.
func (p *Played) failInRace(request *operation.Op, failure error) {
	if errors.Is(failure, context.Canceled) && request != nil { // see fault.Race.Timeout
		failure = fmt.Errorf("%s: no answer after the release", request.F)
	}
	if failure != nil {
		p.RaceError, p.unserved = failure, request
	}
}

// repeatUnserved repeats the requests among the steps [from, to) that have failed while no fault was active.
func (p *play) repeatUnserved(ctx context.Context, from, to int) (err error) {
	for i := from; i < to && err == nil && !p.Nemesis.Active(); i++ {
		if p.played[i].unserved != nil {
			err = p.note(i, func() error { return p.repeat(ctx, i) })
		}
	}
	return err
}

// repeat sends the unserved request of a step again. A step that has failed outside a race already rules out a pass,
// so the script goes on after it, unless the broker hangs.
func (p *play) repeat(ctx context.Context, step int) error {
	played := &p.played[step]
	how := traffic.Repetition{MayHang: p.timeoutsShowHang(played.unserved.Removes())}
	if adapter.IsReply(played.Failed) || errors.Is(played.Failed, adapter.ErrClosed) {
		how.Disturbed = slices.ContainsFunc(p.Steps[step+1:], func(s Step) bool { return s.ofFault() || s.isPurge() })
	} else {
		// The read comes first, because a repeated removal may destroy the evidence of a race.
		if err := p.Await(ctx, p.player.Recover); err != nil || !how.MayHang {
			return err
		}
		how.Patient = !errors.Is(played.Failed, adapter.ErrLimit)
	}
	if err := p.player.Repeat(ctx, *played.unserved, how); played.Failed == nil || errors.Is(err, traffic.ErrStuck) {
		return err
	}
	return nil
}

// require waits for f, which sends the probe's own requests while no fault is active. If one of them keeps failing
// until the wait ends, require repeats that request.
func (p *play) require(ctx context.Context, f func(context.Context) error) error {
	p.player.TakeFailed()
	err := p.Await(ctx, f)
	if request := p.player.TakeFailed(); request != nil && errors.Is(err, traffic.ErrUnserved) {
		how := traffic.Repetition{MayHang: p.timeoutsShowHang(request.Removes())}
		if stuck := p.player.Repeat(ctx, *request, how); errors.Is(stuck, traffic.ErrStuck) {
			return stuck
		}
	}
	return err
}

// requireRemoval follows the final reads. If the broker has served no removal since the last fault or race, it sends
// the script's last one again, or else any that the broker supports.
func (p *play) requireRemoval(ctx context.Context) error {
	failed := slices.ContainsFunc(p.played, func(step Played) bool { return step.Failed != nil })
	if !p.owesRemoval.Load() || failed || p.Find(CheckSpace) != nil { // CheckSpace sends a removal of its own
		return nil
	}
	for i := range slices.Backward(p.Steps) {
		if s := &p.Steps[i]; s.Removes() && s.Verb != operation.Append {
			if o, err := p.resolve(ctx, 0, s); err == nil {
				return p.player.RequireRemoval(ctx, &o, p.timeoutsShowHang(true))
			}
		}
	}
	return p.player.RequireRemoval(ctx, nil, p.timeoutsShowHang(true))
}
