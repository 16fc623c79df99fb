package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"purgelab/impl/host"
	"purgelab/impl/storage/engine/store"
	"purgelab/model/op"
)

// The node removes a log by itself only on a committed decision of the metadata plane: the topic
// was deleted, or the next incarnation began with every persisted op. Any other log that is out
// of use is a leftover, and stays until an operator removes it.

const (
	// sweepEvery is the interval between scans of the store for unused logs. Removing a replica's
	// directory starts a scan at once.
	sweepEvery = time.Minute
	// keptSuffix marks the directory of an incarnation that was ended by force.
	keptSuffix = ".kept"
)

// ErrUnknownLeftover means that this node has no Leftover (unused partition data) of that name.
var ErrUnknownLeftover = errors.New("unknown leftover")

// Leftover is partition data that this node still stores but no longer uses. It belongs to one
// incarnation (lifetime of the partition's Raft log), and stays until an operator removes it.
type Leftover struct {
	Name        string
	Incarnation op.Incarnation
	// Topic and Index name the partition of an incarnation that was ended by force. Topic is
	// empty if the cluster never had the partition, as after the restore of an older directory.
	Topic string
	Index int
	// Directory is the replica's directory, or empty if it has none. Logs names its logs in the store.
	Directory string
	Logs      []string

	partition op.Partition
}

// sweepStore drops from the database this node's logs of deleted topics, and those of partition
// incarnations (lifetimes of a Raft log) that a later one has replaced.
func (b *Broker) sweepStore() {
	if b.Ready(b.ctx) != nil {
		return
	}
	for b.ctx.Err() == nil {
		err := b.dropLogs(b.ctx, b.disposable)
		b.deletions.attempted(err)
		if err != nil && b.ctx.Err() == nil {
			b.log.Warn("failed to remove unused logs from the store, will retry", "error", err)
		}
		select {
		case <-b.removed:
		case <-time.After(sweepEvery):
		case <-b.ctx.Done():
		}
	}
}

func (b *Broker) dropLogs(ctx context.Context, drop func(op.Partition, op.Incarnation) bool) error {
	return store.SweepWatched(ctx, b.store(), b.identity.get().Cluster, b.cfg.ID, func(id op.Partition, i op.Incarnation) bool { return !drop(id, i) }, b.deletions.setBytes)
}

// disposable reports whether the messages of incarnation i of a partition may be dropped from the
// database. The incarnation's local directory must be gone. Also, either the topic was deleted, or a
// newer incarnation took over without an operator forcing it, so that no data was lost. Stale
// metadata can delay a drop, but never cause a wrong one.
func (b *Broker) disposable(id op.Partition, i op.Incarnation) bool {
	c := b.catalog.Load()
	if p := c.numbered(id); p != nil {
		if t := p.currentTarget(); i <= t.Forced || i >= t.Incarnation {
			return false
		}
	} else if id >= c.next {
		return false
	}
	return absent(b.replicaDir(id, i))
}

func absent(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, os.ErrNotExist)
}

// ownLogs lists this node's logs in a store.
func (b *Broker) ownLogs(ctx context.Context, from store.Reader) (logs []store.Name, err error) {
	names, err := from.Logs(ctx, fmt.Sprintf("c%x-r%d-", b.identity.get().Cluster, b.cfg.ID))
	for _, name := range names {
		if n, ok := store.ParseName(name); ok {
			logs = append(logs, n)
		}
	}
	return logs, err
}

// Leftovers lists the unused partition data that this node keeps until an operator removes it. Any
// error is an ErrNotReady.
func (b *Broker) Leftovers(ctx context.Context) ([]Leftover, error) {
	var logs []store.Name
	var err error
	if b.cfg.Store != nil {
		if logs, err = b.ownLogs(ctx, b.store()); err != nil {
			return nil, fmt.Errorf("%w: list the store's logs: %w", ErrNotReady, err)
		}
	}
	// Sync after listing, so that the catalog has the partition of every listed log that is in use.
	if err := b.Sync(ctx); err != nil {
		return nil, err
	}
	c, found := b.catalog.Load(), map[string]*Leftover{}
	note := func(id op.Partition, i op.Incarnation) *Leftover {
		l := &Leftover{Name: host.Dir(id, i), Incarnation: i, partition: id}
		if p := c.numbered(id); p != nil {
			l.Topic, l.Index = p.topic.name, p.index
		}
		found[l.Name] = cmp.Or(found[l.Name], l)
		return found[l.Name]
	}
	for id, p := range c.partitions {
		t := p.currentTarget()
		for i := range t.Earlier() {
			if dir := b.replicaDir(id, i) + keptSuffix; i <= t.Forced && !absent(dir) {
				note(id, i).Directory = dir
			}
		}
	}
	for _, n := range logs {
		// A replica needs the previous incarnation's directory until it has copied the inherited log.
		p := c.numbered(n.Partition)
		if n.Partition >= c.next || p != nil && n.Incarnation <= p.currentTarget().Forced && absent(b.replicaDir(p.id, n.Incarnation)) {
			l := note(n.Partition, n.Incarnation)
			l.Logs = append(l.Logs, n.String())
		}
	}
	var all []Leftover
	for _, name := range slices.Sorted(maps.Keys(found)) {
		all = append(all, *found[name])
	}
	return all, nil
}

// RemoveLeftover removes one item of the unused partition data that Leftovers lists. Calling it
// again finishes a removal that failed.
func (b *Broker) RemoveLeftover(ctx context.Context, name string) error {
	all, err := b.Leftovers(ctx)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(all, func(l Leftover) bool { return l.Name == name })
	if at < 0 {
		return ErrUnknownLeftover
	}
	l := all[at]
	b.log.Warn("removing a leftover at the operator's request", "name", l.Name, "directory", l.Directory, "logs", len(l.Logs))
	if len(l.Logs) > 0 {
		err = b.dropLogs(ctx, func(id op.Partition, i op.Incarnation) bool { return id == l.partition && i == l.Incarnation })
	}
	if err == nil && l.Directory != "" {
		err = os.RemoveAll(l.Directory)
	}
	return err
}

// refuseCollision returns an error if the database holds logs of a partition that the cluster does
// not know, because a new partition could get the same ID and inherit them. Such logs exist only
// if the metadata is older than the database, so one search that finds none is enough.
func (b *Broker) refuseCollision(ctx context.Context) error {
	if !b.pairing.durable() || b.storeKnown.Load() {
		return nil
	}
	all, err := b.Leftovers(ctx)
	if at := slices.IndexFunc(all, func(l Leftover) bool { return l.Topic == "" }); at >= 0 {
		return fmt.Errorf("%w: the store holds %s, of a partition that this cluster does not know; remove such leftovers first", ErrInvalid, all[at].Name)
	}
	b.storeKnown.Store(err == nil)
	return err
}
