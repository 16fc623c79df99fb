package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"purgelab/impl/meta"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/record"
	"purgelab/model/op"
)

// owner is the JSON content of the file partitions/<n>/topic. It says which topic the partition's files, and its
// logs in a store, belong to, in case the metadata gives the number n to another.
type owner struct {
	Topic string         `json:"topic"`
	Nonce uint64         `json:"nonce,omitempty"` // see meta.TopicSpec
	First op.Incarnation `json:"first"`
}

func ownerFile(id op.Partition) string { return fmt.Sprintf("%s/%d/topic", partitionsDir, id) }

// readOwner returns nil if the file is missing or corrupt. It is then written again when the replica opens.
func (b *Broker) readOwner(id op.Partition) (*owner, error) {
	value, answer, err := record.Read(b.disk, ownerFile(id), record.Identity{})
	switch {
	case answer == record.Absent:
		return nil, nil
	case errors.Is(err, corrupt.ErrCorrupt):
		b.log.Warn("the record of a partition's topic is corrupt, and will be replaced", "error", err)
		return nil, nil
	case err != nil:
		return nil, err
	}
	o := new(owner)
	if err := json.Unmarshal(value, o); err != nil {
		return nil, fmt.Errorf("%s: %w", ownerFile(id), err)
	}
	return o, nil
}

// recordOwner writes the partition's owner unless it is on disk. A full disk must not keep a replica from
// starting, so after a failed write it tries again when the replica next opens.
func (p *partition) recordOwner(t *target) {
	if p.owned {
		return
	}
	value, err := json.Marshal(owner{Topic: p.topic.name, Nonce: p.topic.nonce, First: t.First})
	if err == nil {
		err = record.Write(p.b.disk, "broker.owner", ownerFile(p.id), record.Identity{}, value)
	}
	p.owned = err == nil
	if errors.Is(err, record.ErrNotSynced) {
		p.b.fail(err)
	} else if err != nil {
		p.log.Warn("failed to record the partition's topic", "error", err)
	}
}

// checkOwners returns an error if acting on s would open or remove the files of a topic that s has forgotten.
func (b *Broker) checkOwners(s *meta.State) error {
	for _, t := range s.Topics() {
		for _, p := range t.Partitions {
			if o := b.unsupervised[p.ID]; o != nil && !o.is(&t, &p) {
				return metadataLost("it gives %s to the topic %q, but the files are those of an earlier topic %q", b.partitionRoot(p.ID), t.Name, o.Topic)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(b.unsupervised)) {
		if o := b.unsupervised[id]; o != nil && s.Retired(id) && !s.WasDeleted(o.Topic, o.First) {
			return metadataLost("it knows neither the topic %q in %s nor its deletion", o.Topic, b.partitionRoot(id))
		}
	}
	return nil
}

func (o *owner) is(t *meta.TopicState, p *meta.Partition) bool {
	return o.Topic == t.Name && o.First == p.First && (o.Nonce == t.Spec.Nonce || o.Nonce == 0 || t.Spec.Nonce == 0)
}
