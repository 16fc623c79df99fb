package meta

import (
	"slices"

	"purgelab/impl/internal/memberid"
	"purgelab/model/op"
)

// These constants time the detection of partitions that have lost data. Each machine reports data loss
// in its partition replicas to the metadata leader, and resends the report until it is committed.
//
// The leader ends (seals) an incarnation if a majority of its replicas may have lost writes, or if
// the previous incarnation's log, which it starts from, is lost. It first waits sealTicks, because
// a report that a replica has recovered may be on its way.
const (
	reportTicks = 10 // ticks before a report is resent
	sealTicks   = 40 // ticks for which a partition must be unrecoverable before it is sealed
)

// Local is what this machine reports to the metadata leader about one of its partition replicas:
// whether it may have lost data, and where its log ends.
type Local struct {
	Partition   op.Partition
	Incarnation op.Incarnation
	Standing    Standing
}

// dying counts the ticks for which a partition has had too much data loss to recover by Raft alone,
// such as lost writes on a majority. When the count reaches the timeout sealTicks, the metadata
// leader ends the partition's incarnation so that a new one can begin.
type dying struct {
	of    op.Partition
	in    op.Incarnation
	ticks int
}

// Stands sets the status of one of this machine's partition replicas: whether it may have lost
// writes, and where its log ends. The next tick sends the status to the metadata leader. The caller
// need not fill in the machine's ID.
func (m *Machine) Stands(l Local) {
	l.Standing.Machine = m.cfg.ID
	if i := slices.IndexFunc(m.local, func(x Local) bool { return x.Partition == l.Partition }); i >= 0 {
		m.local[i] = l
	} else {
		m.local = append(m.local, l)
	}
	m.reportLater = 0
}

// tell periodically tells the metadata leader whether this machine's partition replicas may have
// lost data, and where their logs end. It repeats each report until that is committed.
func (m *Machine) tell() {
	if len(m.local) == 0 {
		return
	}
	m.reportLater--
	if m.reportLater > 0 {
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
		} else if to := memberid.Machine(m.node.Status().Leader); to != 0 {
			m.out.Messages = append(m.out.Messages, Message{From: m.cfg.ID, To: to, Report: r})
		}
	}
}

// news returns true if request r tells the metadata plane something new about a partition replica's
// data loss or log. A report about a deleted partition or another incarnation is never new.
func (m *Machine) news(r *Request) bool {
	p := m.state.Partition(r.Partition)
	return p != nil && !p.Deleted && p.Incarnation == r.Incarnation && !p.heard(r.Standing)
}

// heard handles another machine's report that a partition replica has lost data, recovered or
// stopped. If this replica leads and the report is new, it proposes the report to Raft.
func (m *Machine) heard(r *Request) {
	if m.leading && r.valid() && r.Kind == ReportStanding && m.news(r) {
		m.ask(r)
	}
}

// ask proposes r to the metadata plane's Raft log on this machine's own behalf, with no client to
// answer. The proposal may be lost, so its callers retry on later ticks until it takes effect.
func (m *Machine) ask(r *Request) {
	m.counter++
	m.propose(*r)
}

// watch runs on the metadata leader and looks for partitions that Raft alone cannot recover, such
// as after a majority has lost writes. After a timeout, it proposes to end such a partition's
// incarnation, so that a new one can begin.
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
