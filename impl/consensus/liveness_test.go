package consensus

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"purgelab/internal/suite"
)

// changingGroup has voters and one learner, and a network that delivers one message at a time.
type changingGroup struct {
	rand     *rand.Rand
	members  []*slowMember // by ID, from 1
	inFlight []*raftpb.Message
}

func newChangingGroup(t *testing.T, seed uint64, voters, timeout int) *changingGroup {
	g := &changingGroup{rand: rand.New(rand.NewPCG(seed, 0))}
	for id := uint64(1); id <= uint64(voters+1); id++ {
		log := &memLog{}
		c := config(id, voters, log)
		c.Members.Learners = []uint64{uint64(voters + 1)}
		c.ElectionTicks, c.Rand = timeout, rand.New(rand.NewPCG(seed, id))
		g.members = append(g.members, &slowMember{Node: start(t, c), log: log})
	}
	return g
}

// deliver delivers up to n messages in a random order, except those that lost selects.
func (g *changingGroup) deliver(n int, lost func(*raftpb.Message) bool) {
	for _, m := range g.members {
		g.inFlight = append(g.inFlight, m.work(0)...)
	}
	for ; n > 0 && len(g.inFlight) > 0; n-- {
		i := g.rand.IntN(len(g.inFlight))
		x := g.inFlight[i]
		g.inFlight = slices.Delete(g.inFlight, i, i+1)
		if to := g.members[x.GetTo()-1]; !to.dead && (lost == nil || !lost(x)) {
			_ = to.Step(proto.CloneOf(x)) // it refuses the messages of a removed member
			g.inFlight = append(g.inFlight, to.work(0)...)
		}
	}
}

// await returns a leader that has committed an entry of its term, or nil if there is none after that many ticks.
func (g *changingGroup) await(ticks int) *slowMember {
	for range ticks {
		for _, m := range g.members {
			if s := m.Status(); !m.dead && s.Role == Leader && s.OwnTermEntry > 0 && s.Commit >= s.OwnTermEntry {
				return m
			}
			if !m.dead {
				m.Tick()
			}
		}
		g.deliver(forever, nil)
	}
	return nil
}

// knowsEnd reports whether a member other than the leader knows that id has become a voter for good.
func (g *changingGroup) knowsEnd(leader *slowMember, id uint64) bool {
	return slices.ContainsFunc(g.members, func(m *slowMember) bool { return m != leader && m.members.Voter(id) && !m.members.Joint() })
}

// hasMajority reports whether the living members are a quorum of the newest membership that one of its voters knows.
func (g *changingGroup) hasMajority() bool {
	var living []uint64
	var newest *slowMember
	for _, m := range g.members {
		if m.dead {
			continue
		}
		living = append(living, m.id)
		if newest == nil || m.hard.Commit > newest.hard.Commit {
			newest = m
		}
	}
	return newest.members.Voter(newest.id) && newest.members.HasQuorum(living)
}

// The leader changes the membership while a member misses messages, and fails at any point of that change.
func TestConnectedMajorityElectsALeader(t *testing.T) {
	majorities, runs := 0, uint64(1500)
	if suite.Exhaustive() {
		runs *= 40
	}
	for seed := range runs {
		timeout := []int{10, 30, 100, 105, serverTimeout, serverTimeout}[seed%6]
		voters := []int{3, 3, 3, 2, 5}[seed%5]
		g := newChangingGroup(t, seed, voters, timeout)
		r, leader := g.rand, g.await(20*timeout)
		require.NotNil(t, leader, "seed %d", seed)
		learner, leaving := g.members[voters], g.members[(int(leader.id)+r.IntN(voters-1))%voters]
		change := Change{Add: learner.id}
		if r.IntN(4) > 0 {
			change.Remove, leaving.dead = []uint64{leaving.id}, true
		}
		require.NoError(t, leader.ProposeChange(change))
		lost := func(m *raftpb.Message) bool { return r.IntN(4) == 0 }
		if seed%7 < 2 {
			lost = func(m *raftpb.Message) bool { return m.GetTo() == learner.id }
		}
		// The leader fails at a random time, or as soon as another member has learned of the change's end.
		for steps := r.IntN(200); steps > 0 && (seed%11 < 3 || !g.knowsEnd(leader, learner.id)); steps-- {
			switch r.IntN(8) {
			case 0:
				_ = leader.Propose([]byte("x"))
			case 1:
				for range leader.heartbeat {
					leader.Tick()
				}
			}
			g.deliver(1+r.IntN(3), lost)
		}
		leader.dead, g.inFlight = true, nil
		if g.hasMajority() {
			majorities++
			require.NotNil(t, g.await(40*timeout), "seed %d: %d voters, a timeout of %d ticks", seed, voters, timeout)
		}
	}
	require.Greater(t, majorities, int(runs/4))
}
