package meta

import (
	"slices"

	"purgelab/model/op"
)

// These constants time the reports on partition replicas. Each machine resends its reports to the
// metadata leader until the replicated state reflects them. The leader ends (seals) a partition's
// incarnation if a majority of its replicas may have lost writes, or if the log that it was to
// continue from is lost. The leader first waits sealTicks, because a report that a replica has
// recovered may be on its way.
const (
	reportTicks = 10 // ticks before a report is resent
	sealTicks   = 40 // ticks for which a partition must be unrecoverable before it is sealed
)

// Local is this machine's report on the recovery status of its replica of one partition.
type Local struct {
	Partition   op.Partition
	Incarnation op.Incarnation
	Standing    Standing
}

// dying counts the ticks for which a partition has been unable to recover in its current
// incarnation. After sealTicks, the metadata leader ends that incarnation.
type dying struct {
	of    op.Partition
	in    op.Incarnation
	ticks int
}

// Stands records the recovery status of a partition replica that runs on this host, such as whether
// it may have lost writes. The next tick reports that status to the metadata leader. Stands fills in
// l.Standing.Machine.
func (m *Machine) Stands(l Local) {
	l.Standing.Machine = m.cfg.ID
	if i := slices.IndexFunc(m.local, func(x Local) bool { return x.Partition == l.Partition }); i >= 0 {
		m.local[i] = l
	} else {
		m.local = append(m.local, l)
	}
	m.reportLater = 0
}

// tell periodically resends this machine's reports on its partition replicas, until the replicated
// state reflects them.
func (m *Machine) tell() {
	if len(m.local) == 0 {
		return
	}
	if m.reportLater--; m.reportLater > 0 {
		return
	}
	m.reportLater = reportTicks
	m.local = slices.DeleteFunc(m.local, func(l Local) bool { return m.state.Retired(l.Partition) })
	for _, l := range m.local {
		r := &Request{Kind: ReportStanding, Partition: l.Partition, Incarnation: l.Incarnation, Standing: &l.Standing}
		if !m.news(r) {
			continue
		}
		if m.leading {
			m.ask(r)
		} else if to := machineOf(m.node.Status().Leader); to != 0 {
			m.out.Messages = append(m.out.Messages, Message{From: m.cfg.ID, To: to, Report: r})
		}
	}
}

// news reports whether r, a report on a partition replica, concerns the partition's current
// incarnation and is not yet in the replicated state.
func (m *Machine) news(r *Request) bool {
	p := m.state.Partition(r.Partition)
	return p != nil && !p.Deleted && p.Incarnation == r.Incarnation && !p.heard(r.Standing)
}

// heard handles another machine's report on the recovery status of a partition replica.
func (m *Machine) heard(r *Request) {
	if m.leading && r.valid() && r.Kind == ReportStanding && m.news(r) {
		m.ask(r)
	}
}

// ask proposes a command without waiting for its answer. If it is lost, a later tick repeats it.
func (m *Machine) ask(r *Request) {
	m.counter++
	m.propose(*r)
}

// watch proposes to stop (seal) each partition that cannot recover in its current incarnation, so
// that a new one can begin.
func (m *Machine) watch() {
	if !m.leading {
		m.dying = nil
		return
	}
	var now []dying
	m.state.Each(func(p *Partition) {
		if p.Deleted || p.Sealed || len(p.Standings) == 0 || !m.state.MajoritySuspect(p) && !p.baseless() {
			return
		}
		d := dying{of: p.ID, in: p.Incarnation}
		for _, x := range m.dying {
			if x.of == d.of && x.in == d.in {
				d.ticks = x.ticks + 1
			}
		}
		if d.ticks >= sealTicks {
			d.ticks = 0
			m.ask(&Request{Kind: SealPartition, Partition: p.ID, Incarnation: p.Incarnation})
		}
		now = append(now, d)
	})
	m.dying = now
}
