package replay

import (
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// This file connects a group to its metadata plane, which decides when the partition
// continues in a new incarnation, and from which log.

// up returns the members that are running.
func (g *group) up() []*member {
	return slices.DeleteFunc(slices.Clone(g.members[1:]), func(m *member) bool { return m.r == nil })
}

func (m *member) reportStanding() {
	m.g.plane.Report(m.ID, 0, m.g.incarnation, host.Standing(m.r.Standing()))
}

func (g *group) tickPlane() error {
	for _, m := range g.members[1:] {
		if err := g.plane.Tick(m.ID); err != nil {
			return err
		}
	}
	return nil
}

// incarnationEnds reports all standings, ticks the plane, and returns whether it has
// decided to end the current incarnation.
func (g *group) incarnationEnds() (bool, error) {
	for _, m := range g.members[1:] {
		m.reportStanding()
	}
	err := g.tickPlane()
	return slices.ContainsFunc(g.members[1:], func(m *member) bool {
		return host.Ending(g.plane.Partition(m.ID, 0)) >= g.incarnation
	}), err
}

// decideIncarnation runs the plane until all its replicas know the next incarnation. If
// operator is set, an operator forces the decision when the plane cannot make it.
func (g *group) decideIncarnation(operator bool) error {
	const maxTicks = 1000
	for range maxTicks {
		later := 0
		for _, m := range g.members[1:] {
			switch is := g.plane.Partition(m.ID, 0); {
			case is.Incarnation > g.incarnation:
				later++
				continue
			case m.r == nil:
				continue
			case is.Sealed && !m.r.View().Sealed:
				if err := g.step(m, replica.Input{Seal: true}); err != nil {
					return err
				}
			}
			m.reportStanding()
		}
		if later == len(g.members)-1 {
			return nil
		}
		if err := g.tickPlane(); err != nil {
			return err
		}
		if operator && g.needsOperator() {
			if err := g.force(); err != nil {
				return err
			}
		}
	}
	return fmt.Errorf("%w: the metadata plane did not end incarnation %d", &missing{"NewIncarnation"}, g.incarnation)
}

// needsOperator reports whether all members have answered and no majority is intact.
func (g *group) needsOperator() bool {
	id := g.plane.Leader()
	if id == 0 {
		return false
	}
	is := g.plane.Partition(id, 0)
	if !is.Sealed || is.Incarnation != g.incarnation || len(is.Standings) < len(g.members)-1 {
		return false
	}
	intact := 0
	for _, x := range is.Standings {
		if x.Evidence.Intact && !x.Copied {
			intact++
		}
	}
	return 2*intact < len(g.members)
}

// force makes the plane continue with the logs that are left.
func (g *group) force() error {
	reply, err := g.plane.Force(0, g.incarnation)
	if err != nil {
		return err
	}
	if len(reply.Results) != 1 || reply.Results[0].Code != op.OK {
		return fmt.Errorf("replay: the metadata plane refused to force a new incarnation: %+v", reply)
	}
	if g.watch != nil {
		g.watch.Forced()
	}
	return nil
}

// reportsLate handles a member that was down when an incarnation began, which only a
// defective plane allows. The member reports its old log, then follows the plane.
func (m *member) reportsLate() error {
	old := *m.unheard
	old.Sink, m.unheard = nil, nil
	r, err := replica.Open(m.Config(0, old.Incarnation, old))
	if err == nil {
		_, err = r.Step(replica.Input{Seal: true})
	}
	if err != nil {
		return &stopped{m.ID, err}
	}
	is := host.Standing(r.Standing())
	is.Machine = m.ID
	_, err = m.g.plane.Call(meta.Request{Kind: meta.ReportStanding, Incarnation: old.Incarnation, Standing: &is})
	if err := errors.Join(err, r.Release()); err != nil {
		return err
	}
	return m.follows(old)
}
