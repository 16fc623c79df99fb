package script

import (
	"context"
	"errors"
	"fmt"
	"io"

	"purgelab/linearizability/probe/internal/traffic"
)

// ErrNoRecovery marks the error for a broker that does not answer again after a fault.
var ErrNoRecovery = errors.New("the broker did not recover after the fault was healed")

// Fork returns clients that continue the first lines of a history with the script's remaining steps; see traffic.Past.Fork.
func (s *Script) Fork(past *traffic.Past, history io.Writer, lines int, neighbours traffic.Neighbours) *traffic.Fork {
	return past.Fork(history, lines, s.highestNumber(), neighbours)
}

// Resume is like Play for a script whose first steps have run before a crash of all nodes, with the results
// in earlier. The nodes must have been started again. The stage's Traffic is that of the fork.
func (s *Script) Resume(ctx context.Context, stage Stage, fork *traffic.Fork, earlier []Played) ([]Played, error) {
	stage.Traffic = fork.Traffic
	p := s.newPlay(stage, fork.Player)
	copy(p.played, earlier)
	p.noteDisturbance(false)
	for _, o := range fork.Answered {
		for _, m := range storedBy(&o) {
			p.stored[m.name] = m
		}
	}
	if err := p.note(len(earlier), func() error { return p.awaitRecovery(ctx) }); err != nil {
		return p.played, err
	}
	return p.played, p.run(ctx, len(earlier))
}

// NoRecovery marks the cause of a failed recovery with ErrNoRecovery.
func NoRecovery(cause error) error { return fmt.Errorf("%w: %w", ErrNoRecovery, cause) }

func (p *play) awaitRecovery(ctx context.Context) error {
	if err := p.Await(ctx, p.player.Recover); err != nil {
		return NoRecovery(err)
	}
	return nil
}
