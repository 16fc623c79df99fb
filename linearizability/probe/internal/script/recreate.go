package script

import (
	"cmp"
	"context"
	"errors"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// interruptsRecreation reports whether the concurrent steps [from, to) are one re-creation with a fault at its calls.
func (s *Script) interruptsRecreation(from, to int) bool {
	return from > 0 && to == from+1 && s.Steps[from].Verb == operation.RecreateTopic && s.Steps[from-1].hitsRequest() && !s.Steps[from-1].Fault().Traces
}

// recreateUnderFault plays a re-creation with a fault at one of its calls. The client retries until the topic exists,
// which it cannot while the node is down. recreateUnderFault therefore heals the fault as soon as an attempt fails.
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
	close(healed)
	if err != nil {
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
