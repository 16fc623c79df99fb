package script

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/model/operation"
)

// Requests that race may fail each other, and a fault may interrupt the deletion of a topic. The broker must serve
// those requests afterwards.

// failInRace notes the failure of a racing request, unless that is nil. request is nil for the step Read.
func (p *Played) failInRace(request *operation.Op, failure error) {
	if errors.Is(failure, context.Canceled) && request != nil { // see fault.Race.Timeout
		failure = fmt.Errorf("%s: no answer after the release", request.F)
	}
	if failure != nil && !errors.Is(failure, traffic.ErrOverlap) {
		p.RaceError, p.unserved = failure, request
	}
}

// serveAgain sends the requests among the steps [from, to) again that have failed in a race, or got no reply after one. It
// reads the log first, because a removal may destroy the evidence of the race.
func (p *play) serveAgain(ctx context.Context, from, to int) (err error) {
	for i := from; i < to && err == nil && !p.Nemesis.Active(); i++ {
		if o := p.played[i].unserved; o != nil {
			err = p.note(i, func() error {
				if err := p.Await(ctx, p.player.Recover); err != nil {
					return err
				}
				return p.player.RepeatAfterRace(ctx, *o)
			})
		}
	}
	return err
}

// followsRace reports whether a step follows a race, with no other fault in between.
func (s *Script) followsRace(step int) bool {
	for _, earlier := range slices.Backward(s.Steps[:step]) {
		if earlier.IsFault() || earlier.Races {
			return earlier.Holds() || earlier.IsRequest()
		}
	}
	return false
}

// interruptsRecreation reports whether the concurrent steps [from, to) are one re-creation with a fault at its calls.
func (s *Script) interruptsRecreation(from, to int) bool {
	return from > 0 && to == from+1 && s.Steps[from].Verb == operation.RecreateTopic && s.Steps[from-1].hitsRequest() && !s.Steps[from-1].Fault().Traces
}

// recreateUnderFault plays such a step. Its client repeats it until the topic exists, so the fault is healed as soon
// as the client stalls.
func (p *play) recreateUnderFault(ctx context.Context, step int) error {
	sending, cancel := context.WithCancel(ctx)
	stalled, healed, done := make(chan struct{}), make(chan struct{}), make(chan struct{})
	p.player.OnStalledRecreation(func() { close(stalled); <-healed })
	defer func() {
		cancel()
		<-done
		p.player.OnStalledRecreation(nil)
	}()
	var sendErr error
	go func() {
		defer close(done)
		sendErr = adapter.Guard(func() error { return p.race(sending, step, step+1) })
	}()
	select {
	case <-done:
		return errors.Join(sendErr, p.awaitCall(ctx, step-1))
	case <-stalled:
	}
	err := errors.Join(p.awaitCall(ctx, step-1), p.Nemesis.Heal(ctx))
	p.fault = nil
	if close(healed); err != nil {
		return err
	}
	err = p.Await(ctx, func(waiting context.Context) error {
		defer context.AfterFunc(waiting, cancel)()
		<-done
		return cmp.Or(sendErr, p.Traffic.Err())
	})
	if err != nil {
		return NoRecovery(err)
	}
	return p.note(step, func() error { return p.awaitRecovery(ctx) })
}
