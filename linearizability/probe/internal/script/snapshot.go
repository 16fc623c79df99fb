package script

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/linearizability/probe/internal/fault"
	"purgelab/model/operation"
)

// Transfers reports whether the script makes a node catch up by snapshot.
func (s *Script) Transfers() bool { return s.Find(Snapshot) != nil }

// inOutage reports whether the step needs a node that is down.
func (s *Step) inOutage() bool { return s.Verb == Snapshot || s.Verb == KillCatchUp }

// checkOutage returns an error unless such a step may follow the given ones.
func checkOutage(before []Step, s *Step) error {
	snapshot := s.Verb == Snapshot
	for _, step := range slices.Backward(before) {
		snapshot = snapshot || step.Verb == Snapshot
		if step.stopsOne() && snapshot {
			return nil
		}
		if step.Verb == CatchUp || step.ofFault() && !step.inOutage() {
			break
		}
	}
	if !snapshot {
		return fmt.Errorf("%s must follow %s, before the node is healed", s.Verb, Snapshot)
	}
	return fmt.Errorf("%s needs one node that is down, as after restart follower", s.Verb)
}

// stopsOne reports whether one node is down from this step until it is healed.
func (s *Step) stopsOne() bool {
	f := s.Fault()
	return f != nil && f.KeepsDown() && (s.Role == fault.Leader || s.Role == fault.Follower)
}

// beginsTransfer reports whether a step stops the node for which a later one takes a snapshot.
func (s *Script) beginsTransfer(i int) bool {
	next := slices.IndexFunc(s.Steps[i+1:], func(later Step) bool { return later.ofFault() })
	return s.Steps[i].IsFault() && next >= 0 && s.Steps[i+1+next].Verb == Snapshot
}

// beginsOutage reports whether a step stops one node, after which the script needs the others to serve all its requests.
func (s *Script) beginsOutage(i int) bool {
	return s.beginsTransfer(i) || s.Nodes > 1 && s.Steps[i].stopsOne() && s.RaceEnd(i) == i+1 && s.Compacts()
}

// beginOutage runs such a step. The node first gets all earlier writes, and the others then elect their
// leaders, so that the script alone decides what the node misses.
func (p *play) beginOutage(ctx context.Context, step int) error {
	p.Nemesis.Idle(ctx, p.player.Snapshots().CommitDelay)
	if p.Compacts() && !p.Nemesis.Active() {
		if err := p.Await(ctx, p.player.AwaitReplicas); err != nil {
			return err
		}
	}
	if err := p.race(ctx, step, step+1); err != nil {
		return err
	}
	return p.note(step, func() error { return p.awaitMajority(ctx) })
}

func (p *play) awaitMajority(ctx context.Context) error {
	if err := p.Await(ctx, p.player.Recover); err != nil {
		return fmt.Errorf("the running nodes did not serve the topic: %w", err)
	}
	return nil
}

// prepare waits for what a request needs besides the leader of the topic.
func (p *play) prepare(ctx context.Context, s *Step) error {
	if p.readDuring != nil && p.readDuring == p.fault && s.Ask.Key != "" {
		if err := p.Await(ctx, p.player.AwaitLeaders); err != nil {
			return err
		}
	}
	switch s.Verb {
	case operation.CreateConsumer, operation.DeleteConsumer, operation.CreateTopic, operation.RecreateTopic:
		if p.Nodes > 1 && p.fault != nil && p.fault.stopsOne() {
			return p.Await(ctx, p.player.AwaitMetadata)
		}
	case operation.Poll:
		if s.isPull() && p.Transfers() {
			p.player.AwaitConsumers(ctx)
		}
	}
	return nil
}

func (p *play) snapshot(ctx context.Context) error {
	if err := p.Nemesis.Snapshot(ctx); err != nil {
		return err
	}
	p.player.AfterSnapshot()
	if err := p.awaitMajority(ctx); err != nil || !p.player.Snapshots().ByDeletion {
		return err
	}
	return p.Await(ctx, p.player.DeleteBeyondFollower)
}

// elect runs the step with an index. After a snapshot, the script shows little unless the node really leads.
func (p *play) elect(ctx context.Context, step int) error {
	err := p.Nemesis.Elect(ctx)
	if errors.Is(err, fault.ErrNotElected) {
		p.played[step].Skipped = err.Error()
	} else if err != nil {
		return err
	}
	return p.Await(ctx, p.player.Recover)
}
