package fault

import (
	"context"
	"strings"

	"purgelab/linearizability/probe/internal/adapter"
)

// Traces and failed calls can share a node if the broker keeps each topic in paths that have its name. Each member
// of the Group then has a trap on its own paths, and the group watches all other paths. A call to a store need not name
// its topic, so there the members take turns, from Begin until their calls have ended.

// ShareCalls prepares a group on one node for faults at calls that kill no node. serves must test a topic that has no fault.
func (g *Group) ShareCalls(serves func(context.Context) bool) {
	g.serves, g.nemesis.shared = serves, true
}

// Isolated reports whether each fault at a call has affected only its own topic. All members must have left.
func (g *Group) Isolated() bool { return !g.interfered }

// outsideTopics reports whether a path belongs to no topic of a probe.
func outsideTopics(path string) bool { return !strings.Contains(path, adapter.TopicPrefix) }

// checkIsolation must precede the end of a fault. The caller must hold g.mu.
func (g *Group) checkIsolation(ctx context.Context) {
	if a := g.nemesis.active; a != nil && a.watches != nil {
		latest, _ := a.progress()
		g.interfered = g.interfered || !latest.IsZero() || !g.serves(ctx)
	}
}

// setTrap begins the member's part of its active fault.
func (m *Member) setTrap() {
	trap := newTrap(m.active, false)
	if m.hasStore = m.own.Cluster.HasStore(); m.hasStore {
		m.pause(m.group.exclusive.Lock)
	} else {
		trap.Covers = func(path string) bool { return strings.Contains(path, m.topic) }
		trap.Omit = func(name string) bool { return !outsideTopics(name) && !trap.Covers(name) }
	}
	m.own.watch(m.active, 0, trap)
}

// releaseStore ends the member's turn at the store, if it has one.
func (m *Member) releaseStore() {
	if m.hasStore {
		m.own.collectCalls(m.active)
		m.hasStore = false
		m.group.exclusive.Unlock()
	}
}

// AwaitCall is like Nemesis.AwaitCall for the call of a request.
func (m *Member) AwaitCall(ctx context.Context, _ func(context.Context) error) error {
	g, a := m.group, m.active
	close(a.ended)
	m.pause(func() { a.awaitQuiet(ctx) })
	m.own.collectCalls(a)
	if m.hasStore {
		_ = m.Gather(ctx) // fails only with ctx
	}
	for _, c := range a.Calls {
		if c.To != "" && !strings.Contains(c.To, m.topic) {
			g.mu.Lock()
			g.interfered = true
			g.mu.Unlock()
		}
	}
	if ctx.Err() == nil && !a.Effect {
		return ErrNoCall
	}
	return ctx.Err()
}
