package consensus

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
)

const (
	serverTimeout = 150
	oneSecond     = 100 // ticks
	forever       = 1 << 30
	timerSeeds    = 100
)

// slowGroup is a group of three whose fsyncs take time. As in a replica, ticks and messages reach a member meanwhile.
type slowGroup struct {
	t       *testing.T
	members []*slowMember
	now     int
}

type slowMember struct {
	*Node
	log      *memLog
	fsync    int    // the duration of each fsync, in ticks
	batch    *Batch // waits for its fsync until syncedAt
	syncedAt int
	dead     bool
}

func newSlowGroup(t *testing.T, seed uint64, timeout int) *slowGroup {
	g := &slowGroup{t: t}
	for id := uint64(1); id <= 3; id++ {
		log := &memLog{}
		c := config(id, 3, log)
		c.ElectionTicks, c.Rand = timeout, rand.New(rand.NewPCG(seed, id))
		g.members = append(g.members, &slowMember{Node: start(t, c), log: log})
	}
	return g
}

// tick advances the time, and delivers messages until all members are idle or wait for their disks.
func (g *slowGroup) tick() {
	g.now++
	for _, m := range g.members {
		m.Tick()
	}
	for busy := true; busy; {
		var sent []*raftpb.Message
		for _, m := range g.members {
			sent = append(sent, m.work(g.now)...)
		}
		for _, message := range sent {
			require.NoError(g.t, g.members[message.GetTo()-1].Step(message))
		}
		busy = len(sent) > 0
	}
}

func (m *slowMember) work(now int) (sent []*raftpb.Message) {
	for !m.dead {
		if m.batch == nil {
			b, ok := m.Ready()
			if !ok {
				break
			}
			m.log.Append(b.State, b.Entries)
			m.log.Append(b.After, nil)
			sent = append(sent, b.Early...)
			m.batch, m.syncedAt = &b, now
			if b.MustSync {
				m.syncedAt += m.fsync
			}
		}
		if now < m.syncedAt {
			break
		}
		m.log.Sync()
		sent = append(sent, m.batch.Late...)
		m.batch = nil
		m.Advance()
	}
	return sent
}

// elect waits for a leader other than old that has committed an entry, and returns it with the ticks that have passed.
func (g *slowGroup) elect(old *slowMember) (leader *slowMember, ticks int) {
	leads := func(m *slowMember) bool {
		s := m.Status()
		return m != old && s.Role == Leader && s.OwnTermEntry > 0 && s.Commit >= s.OwnTermEntry
	}
	for ; !slices.ContainsFunc(g.members, leads); ticks++ {
		require.Less(g.t, ticks, 20*serverTimeout, "no leader")
		g.tick()
	}
	return g.members[slices.IndexFunc(g.members, leads)], ticks
}

// survivesSlowFsync reports whether a leader keeps its term through one write that takes some members a second.
func survivesSlowFsync(t *testing.T, seed uint64, timeout int, slow func(leads bool) bool) bool {
	g := newSlowGroup(t, seed, timeout)
	leader, _ := g.elect(nil)
	for range seed * 3 { // so that the write meets each phase of the leader's timers
		g.tick()
	}
	for _, m := range g.members {
		if slow(m == leader) {
			m.fsync = oneSecond
		}
	}
	before := leader.Status()
	require.NoError(t, leader.Propose([]byte("x")))
	for range 2 * serverTimeout {
		g.tick()
	}
	after := leader.Status()
	return after.Role == Leader && after.Term == before.Term && after.Commit == before.Commit+1
}

func TestLongTimeoutSitsOutASlowFsync(t *testing.T) {
	for name, slow := range map[string]func(bool) bool{
		"leader":    func(leads bool) bool { return leads },
		"followers": func(leads bool) bool { return !leads },
		"all":       func(bool) bool { return true },
	} {
		for seed := range uint64(timerSeeds) {
			require.True(t, survivesSlowFsync(t, seed, serverTimeout, slow), "%s, seed %d", name, seed)
		}
		require.False(t, survivesSlowFsync(t, 1, electionTicks, slow), name)
	}
}

// requireElection requires a new leader after grace and the usual timeout. Each split vote, which costs a term, adds
// that timeout again. It returns the number of split votes.
func (g *slowGroup) requireElection(old *slowMember, grace int) (splits int) {
	term := g.members[0].Status().Term
	leader, ticks := g.elect(old)
	rounds := int(leader.Status().Term - term)
	require.GreaterOrEqual(g.t, ticks, grace+electionTicks-heartbeatTicks)
	require.LessOrEqual(g.t, ticks, grace+rounds*2*electionTicks)
	return rounds - 1
}

func TestLongTimeoutDelaysOnlyAFailover(t *testing.T) {
	for name, fail := range map[string]func(*slowMember){
		"killed": func(m *slowMember) { m.dead = true },
		"hanging disk": func(m *slowMember) {
			m.fsync = forever
			require.NoError(t, m.Propose([]byte("x")))
		},
	} {
		splits := 0
		for seed := range uint64(timerSeeds) {
			g := newSlowGroup(t, seed, serverTimeout)
			g.requireElection(nil, 0)
			leader, _ := g.elect(nil)
			fail(leader)
			splits += g.requireElection(leader, serverTimeout-electionTicks)
		}
		require.Positive(t, splits, "%s: no seed splits a vote", name)
	}
}

func TestElectionSitsOutSlowFsyncs(t *testing.T) {
	for seed := range uint64(timerSeeds) {
		g := newSlowGroup(t, seed, serverTimeout)
		for _, m := range g.members {
			m.fsync = oneSecond
		}
		leader, _ := g.elect(nil)
		leader.dead = true
		g.elect(leader)
	}
}

// A member of an older release has the short timeout. It cannot depose a leader whose other follower has the long one.
func TestShortTimeoutOfOneFollowerDeposesNoLeader(t *testing.T) {
	g := newSlowGroup(t, 1, serverTimeout)
	leader, _ := g.elect(nil)
	old := g.members[leader.id%3]
	c := config(old.id, 3, old.log)
	old.Node = start(t, c)
	g.tick()
	leader.fsync = oneSecond
	before := leader.Status()
	require.NoError(t, leader.Propose([]byte("x")))
	campaigned := false
	for range 2 * serverTimeout {
		g.tick()
		campaigned = campaigned || old.Status().Role == PreCandidate
	}
	require.True(t, campaigned)
	require.Equal(t, Leader, leader.Status().Role)
	require.Equal(t, before.Term, leader.Status().Term)
}

// Stored runs have election timeouts of up to 100 ticks, and must draw the same timeouts as when they were recorded.
func TestShortTimeoutHasNoGracePeriod(t *testing.T) {
	for timeout := 2 * heartbeatTicks; timeout <= 100; timeout += heartbeatTicks {
		timer := newElectionTimer(Config{HeartbeatTicks: heartbeatTicks, ElectionTicks: timeout})
		require.Equal(t, electionTimer{minimum: timeout}, timer)
	}
}
