package runner

import (
	"context"
	"errors"
	"io"

	"purgelab/linearizability/probe/internal/fault"
)

// FindOutside is traffic.Player.FindOutside for a new topic that has the target to itself. The target must have a Cluster.
func (t *Target) FindOutside(ctx context.Context, topic Topic) (part string, err error) {
	s := t.Connect(topic, io.Discard)
	defer s.Clients.Close()
	if err := s.Begin(ctx); err != nil {
		return "", err
	}
	return s.Clients.Player(0).FindOutside(ctx, disks{s})
}

// disks implements traffic.Disks.
type disks struct{ *Session }

func (d disks) Save(ctx context.Context) error {
	return d.whileDown(ctx, d.Nemesis.Cluster.SaveData)
}

func (d disks) RollBack(ctx context.Context) error {
	return d.whileDown(ctx, d.Nemesis.Cluster.RestoreData)
}

func (d disks) whileDown(ctx context.Context, f func() error) error {
	err := d.Nemesis.Begin(ctx, d.Nemesis.Choose(ctx, fault.All), fault.Event{Fault: fault.Kill.Name, Role: fault.All})
	if err == nil {
		err = f()
	}
	return errors.Join(err, d.Nemesis.Heal(ctx))
}
