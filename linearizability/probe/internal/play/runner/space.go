package runner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/model/broker"
)

// sizeInterval is the time between two measurements of the data directories.
const sizeInterval = 50 * time.Millisecond

// SpaceNotFreed is the class of the violation that CheckSpace returns.
const SpaceNotFreed broker.Class = "disk space not freed"

// CheckSpace returns an adapter.Violation if a node keeps the space of purged messages for longer than a limit. The
// history must have ended.
func (s *Session) CheckSpace(ctx context.Context, limit time.Duration) error {
	if s.target.Nemesis.Cluster == nil {
		return errors.New("disk space can be measured only on a broker that the probe starts")
	}
	if s.recording.Topic.Profile.Expires() {
		return errors.New("--max-free-delay cannot be checked, because the topic's limits remove messages too")
	}
	grown, kept, err := s.MeasureSpace(ctx, limit)
	switch space := s.recording.Space; {
	case err != nil:
		return fmt.Errorf("--max-free-delay could not be checked: %w", err)
	case grown == 0:
		return fmt.Errorf("--max-free-delay could not be checked: no data directory grew by half of the %s that were appended", result.Kibibytes(space.Appended))
	case kept != "":
		return &adapter.Violation{
			Class: SpaceNotFreed, Promise: "a purge frees the disk space of its messages within --max-free-delay",
			Reason: fmt.Sprintf("%s: %s freed less than half of the purged bytes within %s; %s", SpaceNotFreed, kept, limit, space),
		}
	}
	return nil
}

// MeasureSpace fills the topic, purges it, and watches the data directories for at most the given time.
// It counts the nodes whose directory has grown by half the size of the messages. If one of those has
// not shrunk by as much, kept is its name.
func (s *Session) MeasureSpace(ctx context.Context, limit time.Duration) (grown int, kept string, err error) {
	nodes := s.target.Nemesis.Cluster
	initial := nodes.DataSizes()
	appended, purge, err := s.Clients.Fill(ctx)
	if err != nil {
		return 0, "", err
	}
	largest := nodes.DataSizes()
	if err := purge(); err != nil {
		return 0, "", err
	}
	for begin := time.Now(); ; {
		waited, space := time.Since(begin), &result.Space{Appended: appended}
		grown, kept = 0, ""
		for i, size := range slices.Backward(nodes.DataSizes()) {
			largest[i] = max(largest[i], size) // a follower or a write buffer may lag
			space.Initial, space.Before, space.After = space.Initial+initial[i], space.Before+largest[i], space.After+size
			if largest[i]-initial[i] >= appended/2 {
				grown++
				if largest[i]-size < appended/2 {
					kept = nodes.Nodes[i].Name
				}
			}
		}
		space.AfterMillis, s.recording.Space = waited.Milliseconds(), space
		if grown == len(initial) && kept == "" || waited >= limit || !traffic.Sleep(ctx, sizeInterval) {
			return grown, kept, ctx.Err()
		}
	}
}
