package fault

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/traffic"
)

const (
	// The members of a Group that send requests at the same time are at first firstBusy, and then as many between
	// minBusy and maxBusy as the broker's latency allows.
	minBusy, firstBusy, maxBusy = 2, 4, 48
	// watchInterval is how often a Group looks for nodes that have exited.
	watchInterval = 200 * time.Millisecond
)

// Group injects each fault once for many scripts, which run on their own topics of one broker. All
// scripts must have the same sequence of faults. A fault begins when every script has reached it, and
// ends when every script has asked for that. A Group is safe for concurrent use.
type Group struct {
	busy     *traffic.Window // has a place for each member that is not waiting
	recovery atomic.Pointer[recovery]
	// exclusive is locked during a member's turn to hold a call, or to have a fault at the store.
	exclusive sync.Mutex
	failover  failover

	mu      sync.Mutex
	nemesis *Nemesis
	// members counts those that have not left, and arrived those that wait for the meeting.
	members, arrived int
	meeting          *meeting
	// turns holds the turns that members have asked for.
	turns []*turn
	// serves is the argument of ShareCalls, and interfered is set if one member's fault may have affected another.
	serves     func(context.Context) bool
	interfered bool
}

// recovery is the time after a fault in which only one member waits for the broker.
type recovery struct {
	awaited atomic.Bool
	ended   chan struct{}
}

func (g *Group) beginRecovery() { g.recovery.Store(&recovery{ended: make(chan struct{})}) }

// meeting is a point that all members must reach before its action runs.
type meeting struct {
	action func() error
	heals  bool
	done   chan struct{}
	err    error
}

// NewGroup returns a group whose faults n injects. Join must be called exactly members times. The group
// keeps the broker's latency well below the timeout of a request, unless that is 0.
func NewGroup(n *Nemesis, members int, timeout time.Duration) *Group {
	busy := traffic.Bounds{Least: minBusy, First: firstBusy, Most: maxBusy, Slow: timeout / 10, Slowest: timeout / 2, Pace: timeout / 200, Stall: timeout}
	if timeout == 0 {
		busy.Least, busy.First = maxBusy, maxBusy
	}
	g := &Group{busy: traffic.NewWindow(busy), nemesis: n, members: members, failover: failover{rounds: sharedFailovers}}
	g.beginRecovery()
	return g
}

// Watch returns an error as soon as a node has exited by itself, and nil when ctx is done.
func (g *Group) Watch(ctx context.Context) error {
	for g.nemesis.Cluster != nil {
		more := traffic.Sleep(ctx, watchInterval)
		g.mu.Lock()
		err := errors.Join(g.nemesis.Cluster.Exited()...)
		g.mu.Unlock()
		if err != nil || !more {
			return err
		}
	}
	return nil
}

// Close heals a fault that an interrupt has left active. All members must have left.
func (g *Group) Close(ctx context.Context) error { return g.nemesis.Heal(ctx) }

// proceed runs the action of the meeting if every member has arrived. The caller must hold g.mu.
func (g *Group) proceed() {
	if m := g.meeting; m != nil && g.arrived >= g.members {
		m.err, g.meeting, g.arrived = m.action(), nil, 0
		g.busy.Restart(g.nemesis.Active() && Named(g.nemesis.active.Fault).Delays)
		close(m.done)
	}
}

// withdraw takes back an arrival at a meeting. If the action is running, withdraw waits for its end, because the
// action may use the state of any member.
func (g *Group) withdraw(m *meeting) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.meeting == m {
		g.arrived--
	}
}

// Member is one script's view of a Group. It is not safe for concurrent use.
type Member struct {
	group *Group
	// own looks up and moves the leader of the member's topic.
	own Nemesis
	// active is the fault that has begun and is not healed, or nil. shared is the group's side of it.
	active, shared *active
	// healing is set during Heal, which a script that ends early calls out of turn.
	healing bool
	topic   string
	// stopsAll is set if that fault has stopped every node.
	stopsAll bool
	// hasStore is set during its turn at the store, which its next meeting ends.
	hasStore bool
	// turn is set from TakeTurn to the end of that turn.
	turn *turn
	// Events lists the faults that have ended. Their roles are those that the nodes had for the
	// member's topic, because all topics share the choice of a node.
	Events []Event
}

// Join adds a script, and returns when it may send requests. The caller must call Leave.
func (g *Group) Join() *Member {
	m := &Member{group: g, own: Nemesis{Cluster: g.nemesis.Cluster, Background: g.nemesis.Background}}
	m.own.Record = func(e Event) { m.Events = append(m.Events, e) }
	g.busy.Acquire()
	return m
}

// Attach gives the member its topic, its clients and its history. It must precede the first fault.
func (m *Member) Attach(topic string, b adapter.Broker, t *traffic.Traffic, r *traffic.Recorder) {
	m.topic, m.own.Broker, m.own.Traffic, m.own.Recorder = topic, b, t, r
}

// Leave lets the other members go on without this one.
func (m *Member) Leave() {
	g := m.group
	g.busy.Release()
	if m.turn != nil {
		close(m.turn.ended)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.members--
	g.proceed()
}

// meet waits for all other members. It returns the error of action, which runs once for all of them. Only
// after a meeting without an error may a member read the group's nemesis, which cannot change before the next one.
func (m *Member) meet(ctx context.Context, action func() error) error {
	m.releaseStore()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	g := m.group
	defer m.Yield()()
	g.mu.Lock()
	if g.meeting == nil {
		g.meeting = &meeting{heals: m.healing, done: make(chan struct{})}
	}
	current := g.meeting
	g.interfered = g.interfered || current.heals != m.healing
	if current.action == nil || current.heals && !m.healing { // a script that ends early must not heal the others' fault
		current.heals, current.action = m.healing, func() error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return action()
		}
	}
	g.arrived++
	g.proceed()
	g.mu.Unlock()
	select {
	case <-current.done:
		return current.err
	case <-ctx.Done():
		g.withdraw(current)
		return ctx.Err()
	}
}

// WriteBack is like Nemesis.WriteBack, but waits for the other members.
func (m *Member) WriteBack(ctx context.Context) error {
	return m.meet(ctx, func() error { return m.own.WriteBack(ctx) })
}

// Approach waits until all members are about to send their last request before a fault. The fault
// then follows those requests closely. A request whose calls to a store are watched has its turn instead.
func (m *Member) Approach(ctx context.Context) error {
	if m.hasStore {
		return nil
	}
	m.endTurn(ctx)
	return m.Gather(ctx)
}

// Choose returns all nodes for the role All, and otherwise the last node.
func (m *Member) Choose(ctx context.Context, role Role) []int {
	nodes := m.own.Choose(ctx, All)
	if role != All && len(nodes) > 1 {
		return nodes[len(nodes)-1:]
	}
	return nodes
}

// Begin is like Nemesis.Begin, but waits for the other members.
func (m *Member) Begin(ctx context.Context, nodes []int, e Event) error {
	if e.Role == Leader || e.Role == Follower {
		e.Role = Follower
		if leader, ok := m.own.leader(ctx); !ok {
			e.note(unknownLeader)
		} else if slices.Contains(nodes, leader) {
			e.Role = Leader
		}
	}
	if m.active != nil {
		m.record()
	}
	e.Nodes, e.Effect = nodeNames(nodes), true
	e.From = m.own.Recorder.Fault(e.Fault, e.victims())
	m.active, m.own.victims = &active{Event: e}, nodes
	m.stopsAll = e.Role == All && Named(e.Fault).Stops
	err := m.meet(ctx, func() error {
		m.group.checkIsolation(ctx)
		m.group.nemesis.Traffic = m.own.Traffic
		return m.group.nemesis.Begin(ctx, nodes, e)
	})
	if err != nil {
		m.active.Effect = errors.Is(err, cluster.ErrShutdown)
		return err
	}
	if m.shared = m.group.nemesis.active; m.shared != nil && Named(e.Fault).Crashes {
		m.active.SetLoss(m.shared.Loss)
	}
	if Named(e.Fault).AtCall {
		m.setTrap()
	}
	return nil
}

// record moves the active fault to Events.
func (m *Member) record() {
	m.own.collectCalls(m.active)
	m.active.To = m.own.now()
	m.own.Record(m.active.Event)
	m.active, m.shared = nil, nil
}

// Active reports whether a fault has begun and is not healed.
func (m *Member) Active() bool { return m.active != nil }

// Heal is like Nemesis.Heal, but waits for the other members.
func (m *Member) Heal(ctx context.Context) error {
	g := m.group
	if m.active == nil {
		return nil
	}
	if m.healing = true; m.stopsAll && ctx.Err() == nil {
		m.own.Recorder.AllDown()
	}
	err := m.meet(ctx, func() error {
		g.checkIsolation(ctx)
		g.beginRecovery()
		return g.nemesis.Heal(ctx)
	})
	if m.healing = false; err == nil && m.active.After != nil {
		m.active.Others = g.nemesis.traced
	}
	if err == nil && m.shared != nil && !Named(m.active.Fault).AtCall {
		m.active.Effect = m.shared.Effect
	}
	m.record()
	return err
}

// Idle waits for d, or until ctx is done.
func (m *Member) Idle(ctx context.Context, d time.Duration) {
	m.endTurn(ctx)
	m.pause(func() { traffic.Sleep(ctx, d) })
}

// Yield lets another member send requests until the caller, which mostly waits, calls resume.
func (m *Member) Yield() (resume func()) {
	m.group.busy.Release()
	return m.group.busy.Acquire
}

// Replied takes the latency of a reply to the member.
func (m *Member) Replied(latency time.Duration) { m.group.busy.Replied(latency) }

// Quiet reports whether all members are waiting.
func (m *Member) Quiet() bool {
	_, quiet := m.group.busy.Empty()
	return quiet
}

// QuietFor returns the time for which all members have been waiting, or 0.
func (g *Group) QuietFor() time.Duration {
	if since, quiet := g.busy.Empty(); quiet && !since.IsZero() {
		return time.Since(since)
	}
	return 0
}

func (m *Member) pause(f func()) {
	defer m.Yield()()
	f()
}

// Await calls f, which waits for the broker to answer. After a fault, the other members wait until the first
// has its answer, so that they do not slow the recovery.
func (m *Member) Await(ctx context.Context, f func(context.Context) error) error {
	m.endTurn(ctx)
	r := m.group.recovery.Load()
	if !r.awaited.Swap(true) {
		defer close(r.ended)
		return f(ctx)
	}
	select {
	case <-r.ended:
	default:
		m.pause(func() { <-r.ended })
	}
	return f(ctx)
}
