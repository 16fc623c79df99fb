package sim

import (
	"math/rand/v2"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/replica"
)

// A paused process takes no step, as during a long garbage collection or the migration of its virtual
// machine. It misses its ticks, so it resumes without knowing that time has passed. Its sockets keep what
// arrives meanwhile.

// Trigger selects the message after which a process pauses.
type Trigger string

// The triggers of a pause. The empty Trigger pauses at once.
const (
	SendsReadIndex Trigger = "read-index" // a leader has asked its followers to confirm its leadership
	SendsEntries   Trigger = "entries"    // a leader has sent log entries
	SendsTransfer  Trigger = "transfer"   // a replica has sent a message of a snapshot transfer
)

// Triggers lists the triggers that wait for a message.
var Triggers = []Trigger{SendsReadIndex, SendsEntries, SendsTransfer}

func (t Trigger) matches(m *replica.Message) bool {
	switch t {
	case SendsReadIndex:
		return m.Raft.GetType() == raftpb.MsgHeartbeat && len(m.Raft.GetContext()) > 0
	case SendsEntries:
		return m.Raft.GetType() == raftpb.MsgApp && len(m.Raft.GetEntries()) > 0
	}
	return m.Transfer != nil
}

// pause is a pause of one machine's process that is armed or in effect.
type pause struct {
	trigger Trigger
	lasts   int64
	hit     func()
	phase   pausePhase
	until   int64
	held    []event // in the order of their arrival
}

type pausePhase uint8

const (
	armed    pausePhase = iota // the process runs until it sends the trigger
	frozen                     // it takes no step
	draining                   // it runs, but has a backlog of messages from its peers
)

// pauses is the cluster's state of paused processes.
type pauses struct {
	*env
	*fleet
	links   *Links
	deliver func(slot int32) // gives a message in flight to its replica

	rand  *rand.Rand
	count int // machines that are frozen or draining
}

const (
	// slowMessages is the number of messages after a pause that a process reads one by one.
	slowMessages = 16
	// During the last staleWindow of a pause, clients with stale metadata send half of their new requests to
	// the paused process. They wait for at least that long before they try another replica.
	staleWindow = answerWait
)

// Pause stops the process of a running machine for d microseconds, after it has next sent the message that
// the trigger selects. It calls hit when the pause begins. A crash ends the pause, and so does Heal.
func (f *Faults) Pause(id int, after Trigger, d int64, hit func()) {
	m := &f.machines[id]
	if !m.up || m.pause != nil && m.pause.phase != armed {
		return
	}
	m.pause = &pause{trigger: after, lasts: d, hit: hit}
	if after == "" {
		f.pauses.begin(m)
	}
}

func (m *machine) paused() bool { return m.pause != nil && m.pause.phase == frozen }

// trigger begins an armed pause if a machine's replica has just sent its trigger.
func (ps *pauses) trigger(m *machine, sent *replica.Message) {
	if p := m.pause; p != nil && p.phase == armed && p.trigger.matches(sent) {
		ps.begin(m)
	}
}

func (ps *pauses) begin(m *machine) {
	p := m.pause
	p.phase, p.until = frozen, ps.now+p.lasts
	ps.count++
	p.hit()
	ps.After(p.lasts, func() {
		if m.pause == p {
			ps.resume(m)
		}
	})
}

// resume lets a paused process continue. It reads its clients' requests at once, and works between the
// first messages of its peers, so it acts on old messages before it sees those of a new leader.
func (ps *pauses) resume(m *machine) {
	p := m.pause
	p.phase = draining
	held := p.held
	p.held = nil
	for _, e := range held {
		if e.kind == evMessage {
			p.held = append(p.held, e)
		} else {
			ps.schedule(0, e)
		}
	}
	ps.drain(m, p, slowMessages)
}

// drain gives a resumed process the next n messages of its backlog one by one, and then the rest.
func (ps *pauses) drain(m *machine, p *pause, n int) {
	ps.After(ps.rand.Int64N(ps.o.Disk.MaxSync), func() {
		switch {
		case m.pause != p:
		case n == 0 || len(p.held) == 0:
			ps.end(m)
		default:
			next := p.held[0]
			p.held = p.held[1:]
			ps.deliver(next.slot)
			ps.drain(m, p, n-1)
		}
	})
}

// end cancels a machine's pause, and delivers the events that it still holds back.
func (ps *pauses) end(m *machine) {
	p := m.pause
	m.pause = nil
	if p == nil || p.phase == armed {
		return
	}
	ps.count--
	for _, e := range p.held {
		ps.schedule(0, e)
	}
}

// hold keeps an event for later, and returns true, if its process cannot take it yet.
func (ps *pauses) hold(e *event) bool {
	id := int(e.who)
	switch e.kind {
	case evTick, evWork, evMetaWork, evRequest, evMetaRequest, evCall:
	case evMessage:
		id = ps.links.messages.list[e.slot].m.To
	case evMetaMessage:
		id = ps.links.metaMessages.list[e.slot].To
	default:
		return false
	}
	p := ps.machines[id].pause
	if p == nil || p.phase == armed || p.phase == draining && e.kind != evMessage {
		return false
	}
	p.held = append(p.held, *e)
	return true
}

// staleLeader returns a machine that is about to resume from a pause and that a client's stale metadata
// still names as the leader, or 0.
func (ps *pauses) staleLeader() int {
	for id := 1; ps.count > 0 && id <= ps.o.Replicas; id++ {
		if m := &ps.machines[id]; m.paused() && m.pause.until-ps.now < staleWindow && ps.rand.IntN(2) == 0 {
			return id
		}
	}
	return 0
}
