package replay

import (
	"errors"
	"fmt"

	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// This file lets a group run on its own after the last action: all replicas are up, every
// message is delivered, and time passes.

// drain runs the group until it is idle, without advancing time.
func (v *GroupDrive) drain() error {
	const most = 10000 // more steps than any scenario needs
	g := v.g
	g.Queue, g.aside, g.draining = append(g.Queue, g.aside...), nil, true
	defer func() { g.draining = false }()
	_, err := g.cluster.Drain(most, nil)
	return err
}

// tick ticks one replica after another, so that they do not all campaign at once.
func (v *GroupDrive) tick() error {
	for _, m := range v.g.members[1:] {
		if m.Replica == nil {
			continue
		}
		if err := v.g.step(m, replica.Input{Tick: true}); err != nil {
			return err
		}
		if err := v.drain(); err != nil {
			return err
		}
	}
	v.g.lead = v.g.Leader()
	return nil
}

// restTicks is a number of ticks that suffices for an election and for retries of failed disk calls.
const restTicks = 20 * host.ElectionTicks

// Rest boots all stopped replicas, gives them the last committed purge request, and runs the group
// until it has converged. Replicas that lost writes rejoin, or the group starts a new incarnation,
// which is forced if necessary. The error says why the group did not converge.
func (v *GroupDrive) Rest() error {
	g := v.g
	g.aside = nil
	if g.transfers != nil {
		g.transfers.freely = true
	}
	for _, m := range g.members[1:] {
		if m.Replica == nil {
			if err := m.open(); err != nil {
				return v.handleError(err)
			}
		}
	}
	if err := v.deliverIntent(); err != nil {
		return v.handleError(err)
	}
	for range restTicks {
		if err := v.tick(); err != nil {
			return v.handleError(err)
		}
		if g.design == replica.ResetRecord {
			continue // this design has no incarnations
		}
		ends, err := g.incarnationEnds()
		if err == nil && ends {
			if err = g.startIncarnation(true); err == nil {
				err = v.deliverIntent()
			}
		}
		if err != nil {
			return v.handleError(err)
		}
	}
	return v.atRest()
}

// deliverIntent gives all replicas the last purge request that the metadata plane has committed.
func (v *GroupDrive) deliverIntent() error {
	for _, m := range v.g.members[1:] {
		if v.intent > 0 {
			if err := v.g.step(m, replica.Input{Intents: []replica.Intent{{Generation: v.intent}}}); err != nil {
				return err
			}
		}
	}
	return nil
}

// UnsettledError reports a replica that has caught up with the log but has not completed a purge
// that the metadata plane committed.
type UnsettledError struct {
	Replica         int
	Settled, Intent op.Generation
}

func (e *UnsettledError) Error() string {
	return fmt.Sprintf("replica %d has completed purge intents only up to generation %d of %d", e.Replica, e.Settled, e.Intent)
}

// atRest returns an error unless the group has a leader, and every replica has caught up with it and
// completed the last requested purge.
func (v *GroupDrive) atRest() error {
	if v.g.lead == 0 {
		return errors.New("the group has no leader")
	}
	lead := v.g.members[v.g.lead].Replica.View()
	for _, m := range v.g.members[1:] {
		w := m.Replica.View()
		if err := host.CaughtUp(w, lead); err != nil {
			return err
		}
		if w.Facts.Settled < v.intent {
			return &UnsettledError{m.ID, w.Facts.Settled, v.intent}
		}
	}
	return nil
}

// Ask sends a client request to the leader, and runs the replicas for one election timeout so that
// the leader can reply. The reply is not returned, but passed to the test's observer. The group must
// have a leader; the method Rest ensures that.
func (v *GroupDrive) Ask(r *op.Request) error {
	v.tokens++
	v.g.watch.Asked(v.tokens, r)
	v.g.answers = v.g.answers[:0]
	if err := v.g.step(v.g.members[v.g.lead], replica.Input{Request: &replica.Request{Token: v.tokens, Op: r}}); err != nil {
		return v.handleError(err)
	}
	for range host.ElectionTicks {
		if err := v.tick(); err != nil {
			return v.handleError(err)
		}
	}
	return nil
}
