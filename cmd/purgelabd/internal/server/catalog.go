package server

import (
	"strconv"
	"strings"

	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// catalog is an immutable snapshot of the topics, as of one entry of the metadata log.
type catalog struct {
	topics     map[string]*topic
	partitions map[op.Partition]*partition
	room       int          // how many more partitions can be created
	next       op.Partition // every lower number is in partitions or was deleted
	restored   meta.Restoration
}

// topic holds what is fixed when a topic is created.
type topic struct {
	name        string
	id          meta.Topic
	nonce       uint64
	design      replica.Design
	policy      replica.Policy
	compactOnly bool
	internal    bool
	partitions  []*partition
}

// topic returns the topic with the given name, or nil if there is none. c may be nil.
func (c *catalog) topic(name string) *topic {
	if c == nil {
		return nil
	}
	return c.topics[name]
}

// partition returns a topic's partition, or nil if the topic or index is unknown. c may be nil.
func (c *catalog) partition(name string, index int) *partition {
	if t := c.topic(name); t != nil && index >= 0 && index < len(t.partitions) {
		return t.partitions[index]
	}
	return nil
}

// numbered returns the partition with a cluster-wide ID, or nil if there is none. c may be nil.
func (c *catalog) numbered(id op.Partition) *partition {
	if c == nil {
		return nil
	}
	return c.partitions[id]
}

// findUnsupervised fills b.unsupervised with the partitions that this node has on disk but does not
// run yet, so that those which the cluster has deleted can be removed. It finds them by their
// directories and in the node's stored list of replicas.
func (b *Broker) findUnsupervised() error {
	b.unsupervised, b.found = map[op.Partition]*owner{}, map[op.Partition]op.Incarnation{}
	formatted := b.identity.get().Formatted
	for id, i := range formatted {
		b.unsupervised[id], b.found[id] = nil, i
	}
	names, err := b.disk.List(partitionsDir)
	for _, name := range names {
		if n, err := strconv.ParseUint(strings.TrimSuffix(name, "/"), 10, 32); err == nil {
			id := op.Partition(n)
			b.found[id] = formatted[id]
			if b.unsupervised[id], err = b.readOwner(id); err != nil {
				return err
			}
		}
	}
	return err
}

// reconcile brings the node in line with the cluster metadata s, as of the log index applied. It
// starts a supervisor goroutine for each new partition, and tells the existing supervisors what has
// changed. It does not wait for them.
func (b *Broker) reconcile(s *meta.State, applied op.Number) error {
	if err := b.checkOwners(s); err != nil {
		return err
	}
	if err := b.inheritReplicas(s, applied); err != nil {
		return err
	}
	old, next := b.catalog.Load(), &catalog{topics: map[string]*topic{}, partitions: map[op.Partition]*partition{}, room: s.Room(), next: s.NextPartition()}
	next.restored = s.Restored()
	for _, state := range s.Topics() {
		t := old.topic(state.Name)
		created := t == nil || t.id != state.Topic
		if created {
			t = b.newTopic(&state)
		}
		next.topics[t.name] = t
		for i, p := range t.partitions {
			next.partitions[p.id] = p
			base, _ := s.Choose(&state.Partitions[i])
			p.follow(target{Partition: state.Partitions[i], applied: applied, nextBase: base, restored: next.restored})
			if created {
				p.owned = b.unsupervised[p.id] != nil
				delete(b.unsupervised, p.id)
				b.running.Go(p.supervise)
			}
		}
	}
	b.catalog.Store(next)

	deleted := target{Partition: meta.Partition{Deleted: true}, applied: applied}
	if old != nil {
		for id, p := range old.partitions {
			if next.partitions[id] == nil {
				p.follow(deleted)
			}
		}
	}
	for id := range b.unsupervised {
		if s.Retired(id) {
			delete(b.unsupervised, id)
			p := b.newPartition(&topic{}, id, 0)
			p.follow(deleted)
			b.running.Go(p.supervise)
		}
	}
	return nil
}

// inheritReplicas keeps a node whose disk was replaced from restarting its replicas, now empty,
// under their old Raft IDs. It records that this node has held every partition in s. Each replica
// then treats its missing files as data loss, and rejoins as a new Raft member.
//
// It takes effect once, when the node's metadata replica has become a voter. By then, s lists every
// partition that the lost disk may have held.
func (b *Broker) inheritReplicas(s *meta.State, applied op.Number) error {
	if !b.identity.get().Replacement {
		return nil
	}
	if err := b.pairing.claim(); err != nil {
		return err
	}
	return b.identity.update(func(r *nodeRecord) {
		s.Each(func(p *meta.Partition) { r.Formatted[p.ID] = p.Incarnation })
		r.Replacement, r.Applied = false, applied
	})
}

func (b *Broker) newTopic(s *meta.TopicState) *topic {
	t := &topic{
		name: s.Name, id: s.Topic, nonce: s.Spec.Nonce, design: replica.Design(s.Spec.Design), compactOnly: s.Spec.CompactOnly, internal: s.Spec.Internal,
		policy: replica.Policy{Messages: replica.Durability(s.Spec.Messages), Bookmarks: replica.Durability(s.Spec.Bookmarks)},
	}
	if !b.cfg.canKeep(t.policy) {
		b.log.Warn("a power loss can lose this node's copy of the topic; move it to another engine", "topic", t.name, "error", errNoFsync)
	}
	fresh, formatted := true, b.identity.get().Formatted
	for i, p := range s.Partitions {
		t.partitions = append(t.partitions, b.newPartition(t, p.ID, i))
		t.partitions[i].founding = b.caughtUp.Load() && formatted[p.ID] == 0
		fresh = fresh && formatted[p.ID] == 0 && p.Incarnation == 1
	}
	b.trace.begin(t, fresh)
	return t
}
