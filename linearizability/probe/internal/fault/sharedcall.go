package fault

import (
	"context"
	"strings"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/powerfs"
)

// Faults at calls can share a node if the broker keeps each topic in paths that have its name. Each member
// of the Group then has a trap on its own paths. In place of a kill, the trap fails its call and all later
// ones, so the topic's files stay as the kill would have left them. One real kill follows for all members.
//
// The broker may still answer the interrupted request. That only adds a constraint to the history, so a
// pass holds, and a failure must be repeated alone.

// ShareCalls prepares a group on one node for faults at calls. serves must test a topic that has no fault.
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
	a := m.active
	trap := powerfs.Trap{Selector: a.Target.Selector, Failure: a.Target.Failure, Covers: func(path string) bool { return strings.Contains(path, m.topic) }}
	if Named(a.Fault).KillsAtCall() {
		trap.Kill = func() {}
	}
	a.watches = []*powerfs.Watch{m.own.Cluster.WatchOnly(0, trap)}
}

// AwaitCall is like Nemesis.AwaitCall for the call of a request. A kill waits for the other members.
func (m *Member) AwaitCall(ctx context.Context, _ func(context.Context) error) error {
	g, a := m.group, m.active
	m.pause(func() { a.awaitQuiet(ctx) })
	err := ctx.Err()
	if Named(a.Fault).KillsAtCall() {
		err = m.meet(ctx, func() error {
			if g.checkIsolation(ctx); g.nemesis.active == nil { // healed out of turn
				return nil
			}
			return g.nemesis.active.strike(ctx)
		})
	}
	if m.own.collectCalls(a); err == nil && !a.Effect {
		return ErrNoCall
	}
	return err
}
