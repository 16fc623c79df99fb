package run

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/script"
)

// play runs the steps of the script in place of a workload, alone or in a batch. It returns an error unless
// every step has run, and every request without a fault has got its answer.
func (d *driver) play(ctx context.Context, injector script.Injector) (err error) {
	s := d.Script
	if err := s.Check(&d.Topic.Profile); err != nil {
		return Usage(fmt.Errorf("%s: %w", d.Replay, err))
	}
	d.Say("replaying %d steps on %s", len(s.Steps), d.Topic.Profile.Version)
	stage := script.Stage{Traffic: d.clients, Nemesis: injector, Await: d.await, EndsWithTrace: d.Then != nil}
	if d.Repeated && d.nemesis != nil {
		stage.Jitter = d.nemesis.Rand
	}
	d.Played, err = s.Play(ctx, stage)
	d.warnIfOverdue()
	if err == nil {
		err = d.exited()
	}
	if err == nil {
		err = s.Incomplete(d.Played)
	}
	refusal := d.clients.Health().Refusal
	if !s.Sequential() { // requests that race may fail each other
		refusal = nil
	}
	if d.Unexplained = refusal != nil || ctx.Err() == nil && d.hasUnexplainedStep(); err == nil && refusal != nil {
		return fmt.Errorf("with no fault active, the broker answered one of the probe's own requests with an error: %w", refusal)
	}
	return err
}

// hasUnexplainedStep reports whether a step got an error that is no sign of a recovery or an election.
func (d *driver) hasUnexplainedStep() bool {
	for i, played := range d.Played {
		calm := d.Nodes == 1 && d.Local() && !slices.ContainsFunc(d.Script.Steps[:i], func(s script.Step) bool { return s.IsFault() })
		if played.Failed != nil && (calm || adapter.IsReply(played.Failed)) {
			return true
		}
	}
	return false
}

// exited returns an error for each node that has exited by itself. A batch watches its nodes for all its members.
func (d *driver) exited() error {
	if d.nodes == nil || d.member != nil {
		return nil
	}
	return errors.Join(d.nodes.Exited()...)
}
