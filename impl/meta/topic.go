package meta

import (
	"slices"

	"purgelab/model/op"
)

// A named topic is created and deleted as a whole. The plane gives it, and each of its
// partitions, a number that was never used, so a topic that is created again under its old
// name shares nothing with its predecessor. A deleted topic therefore leaves no state behind.
//
// CreateTopic answers Mismatch if the name is taken, and PolicyViolation if there would be
// more than MaxPartitions. DeleteTopic answers NotFound for an unknown name.

// MaxPartitions limits the partitions that CreateTopic lets exist at a time.
const MaxPartitions = 256

// TopicSpec describes a named topic. The plane interprets only Partitions.
type TopicSpec struct {
	Partitions int `cbor:"1,keyasint"`
	// Design is a replica.Design; Messages and Bookmarks are each a replica.Durability.
	Design      uint8 `cbor:"2,keyasint,omitempty"`
	Messages    uint8 `cbor:"3,keyasint,omitempty"`
	Bookmarks   uint8 `cbor:"4,keyasint,omitempty"`
	CompactOnly bool  `cbor:"5,keyasint,omitempty"`
}

// Retired reports whether a partition number was passed over or belonged to a named topic that
// was deleted. CreateTopic never uses it again, so the answer holds even if the state is stale.
func (s *State) Retired(id op.Partition) bool { return id < s.nextPartition && s.Partition(id) == nil }

func (s *State) named(name string) int {
	return slices.IndexFunc(s.topics, func(t TopicState) bool { return t.Name == name })
}

func (s *State) createTopic(r *Request) (reply Reply) {
	if s.named(r.Name) >= 0 {
		return Reply{Code: op.Mismatch}
	}
	room := MaxPartitions
	s.Each(func(p *Partition) {
		if !p.Deleted {
			room--
		}
	})
	if n := r.Spec.Partitions; n > room || op.Partition(n) > OwnPartition-s.nextPartition {
		return Reply{Code: op.PolicyViolation}
	}
	topic := s.nextTopic
	s.topics = append(s.topics, TopicState{Topic: topic, Name: r.Name, Spec: *r.Spec})
	for range r.Spec.Partitions {
		reply.Results = append(reply.Results, s.create(Placement{topic, s.nextPartition}).result())
	}
	return reply
}

func (s *State) deleteTopic(r *Request) (reply Reply) {
	i := s.named(r.Name)
	if i < 0 {
		return Reply{Code: op.NotFound}
	}
	for _, p := range s.topics[i].Partitions {
		reply.Results = append(reply.Results, p.result())
	}
	s.topics = slices.Delete(s.topics, i, i+1)
	return reply
}
