package replica

import (
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

	"purgelab/impl/consensus"
	"purgelab/impl/internal/memberid"
	"purgelab/impl/observe"
	"purgelab/model/op"
)

// A machine whose member was renounced rejoins the group as a new member:
//
//	joiner                       leader
//	  ── Join, repeatedly ──────►  adds the member as a learner
//	  ◄──────── the log ─────────
//	                               when it has every committed op, one joint change makes
//	                               it a voter and removes the machine's old member
//	  applies that change
//
// During the joint change a decision needs a majority of both the old and the new voters.
// The old member never sends another message, so it acts like a replica that is down.
//
// A delayed Join of a member that was itself renounced can displace the current learner. A
// removed member is never admitted again: the leader echoes its Join, and the joiner
// becomes yet another member.

// changeTimeoutTicks is how long a leader waits for a change of membership that it proposed.
const changeTimeoutTicks = 200

// membership is the replica's view of the members of its Raft group.
type membership struct {
	applied consensus.Membership // as of the last applied op; checkpoints store it
	changed bool                 // applied may differ from Config.Members
	ahead   []consensus.Changed  // changes that are in force but not yet applied

	// On a joiner.
	joining      bool // this member is not a voter yet
	joinDelay    int  // ticks until the next Join
	joinAttempts int

	// On a leader: ticks for which a proposed change may still take effect.
	changeTicks int
}

// advanceTo updates g.applied, the Raft membership as of the last applied op. It applies the queued
// membership changes whose op number is at most n.
func (g *membership) advanceTo(n op.Number) {
	for len(g.ahead) > 0 && g.ahead[0].Op <= n {
		g.applied, g.ahead, g.changed = g.ahead[0].Members, g.ahead[1:], true
	}
}

// initialMembers returns the membership with which the Raft group starts: the original member ID of
// each machine.
func (c *Config) initialMembers() (m consensus.Membership) {
	for _, id := range c.Members {
		m.Voters = append(m.Voters, uint64(id))
	}
	return m
}

func (r *Replica) tickMembership() {
	r.group.changeTicks = max(0, r.group.changeTicks-1)
	if r.group.joining {
		r.joinGroup()
	}
}

// joinGroup periodically asks to be added to the Raft group. It sends the request to every other
// machine and repeats it, because there may be no leader yet.
func (r *Replica) joinGroup() {
	g := &r.group
	if g.joinDelay--; g.joinDelay > 0 {
		return
	}
	g.joinDelay = consensus.JoinPause(g.joinAttempts)
	g.joinAttempts++
	r.defectJoinOnce()
	for _, to := range r.cfg.Members {
		if to != r.cfg.ID {
			r.send(to, Message{Join: r.dir.Member.ID})
		}
	}
}

// receiveJoin handles a request to join the Raft group. That is either another machine's request,
// or this replica's own, which the leader sends back to refuse it.
func (r *Replica) receiveJoin(id uint64) error {
	if memberid.Machine(id) != r.cfg.ID {
		r.admitMember(id)
		return nil
	}
	if !r.group.joining || id != r.dir.Member.ID {
		return nil
	}
	if r.raft.stage == syncing {
		return nil // the journal is in use; the next Join is echoed too
	}
	r.abandonFetch()
	if err := r.Release(); err != nil {
		return err
	}
	if r.cfg.Sink != nil { // in the trace, starting again from the disk is a process crash
		r.cfg.Sink.Observe(observe.Event{Action: observe.ProcessCrash, Time: r.now, Replica: r.cfg.ID, Partition: r.cfg.Partition})
	}
	s := r.restart()
	s.cfg.Damaged = &RemovedError{id}
	next, err := s.open()
	if err != nil {
		return err
	}
	next.cfg.Damaged = nil
	r.replaceWith(next)
	return nil
}

// admitMember makes the leader propose the next membership change for a joining member: first to
// add it as a learner, and then, once it has caught up, to make it a voter. It proposes nothing
// while another change is in progress.
func (r *Replica) admitMember(id uint64) {
	now := r.node.Members()
	if !r.readyToLead() {
		return
	}
	machine := memberid.Machine(id)
	if slices.Contains(now.Gone, id) {
		r.send(machine, Message{Join: id})
		return
	}
	c, due := r.node.Admission(id)
	if !due || r.group.changeTicks > 0 {
		return
	}
	if err := r.node.ProposeChange(c); err != nil {
		r.logError(hclog.Debug, "membership change rejected", err)
		return
	}
	r.group.changeTicks = changeTimeoutTicks
}

// membershipChanged records the membership changes that Raft has just put into force, and ends this
// replica's join if one of them makes it a voter.
func (r *Replica) membershipChanged(changes []consensus.Changed) error {
	for _, ch := range changes {
		ch.Op = r.lineage.opOf(ch.Op)
		r.group.ahead, r.group.changeTicks = append(r.group.ahead, ch), 0
		r.emit(observe.Event{Action: observe.ChangeMembers, Op: ch.Op, Count: len(ch.Members.Voters)})
		joined, err := r.checkJoined(ch.Members)
		if err != nil {
			return err
		}
		if joined {
			r.emit(observe.Event{Action: observe.Joined, Op: ch.Op})
		}
	}
	return nil
}

// checkJoined records that this replica has finished joining its Raft group, if membership m makes
// it a voter.
func (r *Replica) checkJoined(m consensus.Membership) (joined bool, err error) {
	if !r.group.joining || !m.Voter(r.dir.Member.ID) || m.Joint() {
		return false, nil
	}
	if err := r.dir.MarkJoined(); err != nil {
		return false, fmt.Errorf("record that member %x has joined: %w", r.dir.Member.ID, err)
	}
	r.group.joining = false
	r.sweepStore()
	return true, nil
}
