package broker

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"purgelab/impl/engine"
	"purgelab/impl/engine/store"
	"purgelab/impl/engine/tagged"
	"purgelab/impl/host"
	"purgelab/model/op"
)

// sweepEvery is the interval between sweeps of the store, and the time limit of one. A removed
// directory starts a sweep at once.
const sweepEvery = time.Minute

// engine returns the replica.Config.Engine of every partition.
func (c *Config) engine() engine.Factory {
	if c.Store == nil {
		return nil
	}
	return tagged.Factory{Store: c.Store, Kind: c.StoreKind}
}

// sweepStore drops this node's logs of deleted topics and earlier incarnations. The first sweep
// waits for an up-to-date catalog.
func (b *Broker) sweepStore() {
	if b.Ready(b.ctx) != nil {
		return
	}
	for b.ctx.Err() == nil {
		ctx, cancel := context.WithTimeout(b.ctx, sweepEvery)
		err := store.Sweep(ctx, b.cfg.Store, b.identity.get().Cluster, b.cfg.ID, b.inUse)
		if err != nil && b.ctx.Err() == nil {
			b.log.Warn("failed to remove unused logs from the store, will retry", "error", err)
		}
		select {
		case <-b.removed:
		case <-ctx.Done():
		}
		cancel()
	}
}

// inUse reports whether an incarnation is current, or still has a directory here.
func (b *Broker) inUse(id op.Partition, i op.Incarnation) bool {
	if p := b.catalog.Load().numbered(id); p != nil && i >= p.status().Incarnation {
		return true
	}
	_, err := os.Stat(filepath.Join(b.partitionRoot(id), host.Dir(id, i)))
	return !errors.Is(err, os.ErrNotExist)
}
