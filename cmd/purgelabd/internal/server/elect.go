package server

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// electTimeouts is for how many election timeouts Elect waits. By then the leader has given the transfer up, and an
// election has ended.
const electTimeouts = 4

// Elect makes one attempt to transfer a partition's leadership to this node. It does not try again, because the leader
// accepts no writes during an attempt. After ErrUnknownTopic or ErrNotReady nothing has changed, and after any other
// error the node may still become the leader.
func (b *Broker) Elect(ctx context.Context, topic string, partition int) error {
	t, err := b.findTopic(ctx, topic, partition)
	if err != nil {
		return err
	}
	p := t.partitions[partition]
	n := p.running()
	if s := p.status(); n == nil || s.State != Serving || s.Leader == 0 {
		return fmt.Errorf("%w: the replica is not serving, or knows no leader", ErrNotReady)
	}
	n.Elect()
	timeout := time.After(electTimeouts * time.Duration(b.cfg.ElectionTicks) * b.cfg.Tick)
	for {
		state, changed := n.Watch()
		if state.View.Leader == b.cfg.ID {
			return nil
		}
		select {
		case <-changed:
		case <-timeout:
			return errors.New("the leader has not handed over; this replica may lag behind it")
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
