package replay

import (
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// This file connects a group to its metadata plane, which decides when the partition
// continues in a new incarnation, and from which log.

// up returns the members that are running.
func (g *group) up() []*member {
	return slices.DeleteFunc(slices.Clone(g.members[1:]), func(m *member) bool { return m.Replica == nil })
}

// incarnationEnds ticks the metadata plane and reports whether it has decided to end the current
// incarnation.
func (g *group) incarnationEnds() (bool, error) {
	err := g.cluster.TickPlane()
	return slices.ContainsFunc(g.members[1:], func(m *member) bool { return host.Ending(g.Planned(m.ID)) >= g.incarnation }), err
}

// decideIncarnation runs the metadata plane until all its replicas know the next incarnation. If
// operator is set, an operator forces the decision when the plane cannot make it.
func (g *group) decideIncarnation(operator bool) error {
	const maxTicks = 1000
	for range maxTicks {
		later := 0
		for _, m := range g.members[1:] {
			if p := g.Planned(m.ID); p.Incarnation > g.incarnation {
				later++
			} else if err := m.FollowSeal(p); err != nil {
				return err
			}
		}
		if later == len(g.members)-1 {
			return nil
		}
		if err := g.cluster.TickPlane(); err != nil {
			return err
		}
		if operator && g.needsOperator() {
			if err := g.force(); err != nil {
				return err
			}
		}
	}
	return fmt.Errorf("%w: the metadata plane did not end incarnation %d", &notTaken{observe.NewIncarnation}, g.incarnation)
}

// needsOperator reports whether the metadata plane is unable to start a new incarnation unless an
// operator forces it. That is so when every replica has told the plane what log it holds, and no
// majority of them is known to have kept all its acknowledged writes.
func (g *group) needsOperator() bool {
	id := g.cluster.Plane.Leader()
	if id == 0 {
		return false
	}
	is := g.Planned(id)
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

// force acts as an operator who tells the metadata plane to start a new incarnation from the
// replicas' remaining logs, although these may lack acknowledged writes.
func (g *group) force() error {
	reply, err := g.cluster.Plane.Force(0, g.incarnation)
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

// reportsLate moves replica m into an incarnation that began while m was down. Normally the metadata plane
// waits for every replica, so this happens only when a defect is switched on. m first tells the plane what
// its old log holds. It is then configured to start from the same log as the other replicas.
func (m *member) reportsLate() error {
	old := *m.missed
	old.Sink, m.missed = nil, nil
	r, err := replica.Open(m.Machine.Config(0, old.Incarnation, old))
	if err == nil {
		_, err = r.Step(replica.Input{Seal: true})
	}
	if err != nil {
		return &stopped{m.ID, err}
	}
	is := host.Standing(r.Standing())
	is.Machine = m.ID
	_, err = m.g.cluster.Plane.Call(meta.Request{Kind: meta.ReportStanding, Incarnation: old.Incarnation, Standing: &is})
	if err := errors.Join(err, r.Release()); err != nil {
		return err
	}
	m.adoptBase(old)
	return nil
}
