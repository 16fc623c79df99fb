package replica

import (
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

	"purgelab/impl/consensus"
	"purgelab/impl/internal/memberid"
	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/datadir"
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
	cfg   *Config
	dir   *datadir.Dir // its member record says whether this member is joining
	raft  *raftState
	out   *outbox
	log   *logger
	trace *tracer

	applied consensus.Membership // as of the last applied op; checkpoints store it
	changed bool                 // applied may differ from Config.Members
	ahead   []consensus.Changed  // changes that are in force but not yet applied

	// On a joiner.
	joinDelay    int // ticks until the next Join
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

func (g *membership) tick() {
	g.changeTicks = max(0, g.changeTicks-1)
	if g.dir.Member.Joining {
		g.join()
	}
}

// join periodically asks to be added to the Raft group. It sends the request to every other
// machine and repeats it, because there may be no leader yet.
func (g *membership) join() {
	g.joinDelay--
	if g.joinDelay > 0 {
		return
	}
	g.joinDelay = consensus.JoinPause(g.joinAttempts)
	g.joinAttempts++
	g.defectJoinOnce()
	for _, to := range g.cfg.Members {
		if to != g.cfg.ID {
			g.out.send(to, Message{Join: g.dir.Member.ID})
		}
	}
}

// admit makes the leader propose the next membership change for a joining member: first to
// add it as a learner, and then, once it has caught up, to make it a voter. It proposes nothing
// while another change is in progress.
func (g *membership) admit(id uint64) {
	if slices.Contains(g.raft.Members().Gone, id) {
		g.out.send(memberid.Machine(id), Message{Join: id})
		return
	}
	c, due := g.raft.Admission(id)
	if !due || g.changeTicks > 0 {
		return
	}
	if err := g.raft.ProposeChange(c); err != nil {
		g.log.failure(hclog.Debug, "membership change rejected", err)
		return
	}
	g.changeTicks = changeTimeoutTicks
}

// change records the membership changes that Raft has just put into force. It reports whether one of them has ended
// this replica's join.
func (g *membership) change(changes []consensus.Changed, l *lineage) (joined bool, err error) {
	for _, ch := range changes {
		ch.Op = l.opOf(ch.Op)
		g.ahead, g.changeTicks = append(g.ahead, ch), 0
		g.trace.emit(observe.Event{Action: observe.ChangeMembers, Op: ch.Op, Count: len(ch.Members.Voters)})
		now, err := g.checkJoined(ch.Members)
		if err != nil {
			return joined, err
		}
		if now {
			joined = true
			g.trace.emit(observe.Event{Action: observe.Joined, Op: ch.Op})
		}
	}
	return joined, nil
}

// checkJoined records that this replica has finished joining its Raft group, if membership m makes
// it a voter.
func (g *membership) checkJoined(m consensus.Membership) (joined bool, err error) {
	if !g.dir.Member.Joining || !m.Voter(g.dir.Member.ID) || m.Joint() {
		return false, nil
	}
	if err := g.dir.MarkJoined(); err != nil {
		return false, fmt.Errorf("record that member %x has joined: %w", g.dir.Member.ID, err)
	}
	return true, nil
}
