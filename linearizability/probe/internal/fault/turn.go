package fault

import "context"

// turn is a time in which one member has the broker to itself.
type turn struct {
	place int
	ended chan struct{}
}

// Gather returns when all members have called it.
func (m *Member) Gather(ctx context.Context) error { return m.meet(ctx, func() error { return nil }) }

// TakeTurn returns when all members have called it, and those with a lower place have had their turns. The member
// then has the broker to itself until its first fault, pause or read. A busy cluster hides some lag, because each
// write tells the followers of the commits before it.
func (m *Member) TakeTurn(ctx context.Context, place int) error {
	g := m.group
	m.turn = &turn{place, make(chan struct{})}
	g.mu.Lock()
	g.turns = append(g.turns, m.turn)
	g.mu.Unlock()
	if err := m.Gather(ctx); err != nil {
		return err
	}
	m.pause(func() {
		for _, other := range g.turns { // no member adds one after the meeting
			if other.place < place {
				select {
				case <-other.ended:
				case <-ctx.Done():
				}
			}
		}
	})
	return ctx.Err()
}

// endTurn ends the member's turn, if it has one, and waits until all others have had theirs.
func (m *Member) endTurn(ctx context.Context) {
	if m.turn != nil {
		close(m.turn.ended)
		m.turn = nil
		_ = m.Gather(ctx) // fails only with ctx, which the caller's next step notices
	}
}
