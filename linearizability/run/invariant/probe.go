package invariant

import (
	"cmp"
	"errors"

	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/model/op"
)

// Probed checks the result r of a trial recovery: the simulator copied a running replica's disk,
// applied a failure such as a power loss to the copy, and booted a replica from it.
func (c *Checker) Probed(at int64, id int, part op.Partition, r *sim.Recovery) {
	p := c.parts[part]
	c.now, c.during = at, occasion{trial: r.Failure}
	defer c.leave()
	found := len(c.findings.list)
	err := r.Err
	if err == nil {
		err = c.probedMember(p, id, r)
	}
	if err != nil {
		c.report(p, id, "AckDurable", "recovery-fails", "would not recover: %v", err)
	}
	// The trial may only have inherited a wrong state, which is then reported first.
	if live := c.promised[part][id].subject; len(c.findings.list) > found && live != nil {
		c.Stepped(at, id, part, live)
	}
}

// probedMember checks that a running replica would recover correctly from a failure, such as a power
// loss, at this moment. It inspects a second replica, booted from a copy of the first one's disk, for
// lost votes, log entries and state. It returns an error if the second replica cannot read its messages.
func (c *Checker) probedMember(p *reference, id int, r *sim.Recovery) error {
	v := r.Member.View()
	x, ok := r.Member.(inspectable)
	if !ok || !p.concerns(&v) || !p.concerns(&r.Live) { // the reference log begins when the live replica starts
		return nil
	}
	if v.Member != r.Live.Member {
		c.logKept(p, id, r, &v)
		return nil
	}
	c.memberKept(p, id, x, &v)
	c.stateKept(p, id, x, &v)
	c.checkState(p, id, r.Member, &v)
	// A replica may acknowledge its whole log as soon as it has started.
	if was := r.Restarted; was != nil && was.Member == v.Member && v.Last < was.Last {
		c.report(p, id, "AckDurable", "recovery-loses-recovered-op",
			"the log ends at op %d, but the restart had recovered op %d", actual(v.Last), expected(was.Last))
	}
	f := &v.Facts
	if f.Start == f.End || v.Discarded {
		return nil
	}
	records, err := r.Member.Records(f.Start, int(f.End-f.Start))
	c.checkPrescribedMessages(p, id, &v, records)
	return err
}

// logKept checks the disk of a voter that, after a power loss, cannot resume its old Raft identity and
// must rejoin as a new member. The log on that disk must remain readable, because the partition may have
// to be rebuilt from it. It must hold every acknowledged entry whose durability policy requires an fsync.
func (c *Checker) logKept(p *reference, id int, trial *sim.Recovery, v *replica.View) {
	live := &trial.Live
	if live.Joining || (live.Discarded || live.Skips) && v.Kept == 0 { // the log may lack skipped ops, or the removal of discarded messages
		return
	}
	if v.Kept == 0 {
		why := errors.New("the recovery gave no reason")
		if m, ok := trial.Member.(reporter); ok {
			why = cmp.Or(m.Report().Unusable, m.Report().Suspect, why)
		}
		c.report(p, id, "AckDurable", "recovery-keeps-no-log", "the disk is undamaged, but holds no log that a new incarnation could use: %v", why)
		return
	}
	r := &c.promised[p.id][id]
	if r.incarnation != live.Incarnation || r.member != live.Member || r.ackTerm != live.Term {
		return
	}
	for n := v.Kept + 1; n <= min(r.acked, p.committed); n++ {
		if f := p.opRecord(n); f.term == r.ackTerm && !c.mayLose(f) {
			c.report(p, id, "AckDurable", "kept-log-loses-op",
				"the log on disk ends at op %d, but op %d, %v, was acknowledged, and its policy requires fsync", actual(v.Kept), expected(n), f.asked)
		}
	}
}
