package meta

import (
	"slices"

	"purgelab/model/op"
)

// A named topic is created and deleted as a whole. The plane gives it, and each of its
// partitions, a number that was never used. Clients know only the name, so the plane remembers
// a deleted topic's highest incarnation, and the next topic of that name starts above it.
//
// CreateTopic answers Mismatch if the name is taken, and PolicyViolation if there would be
// more than MaxPartitions. DeleteTopic answers NotFound for an unknown name.

// MaxPartitions is the most partitions that may exist at a time; CreateTopic refuses a topic that
// would exceed it. The partitions of internal topics do not count.
const MaxPartitions = 256

// TopicSpec holds the settings with which a topic is created. The metadata plane interprets only
// Partitions and Internal, and merely stores the rest.
type TopicSpec struct {
	Partitions int `cbor:"1,keyasint"`
	// Design is a replica.Design; Messages and Bookmarks are each a replica.Durability.
	Design      uint8 `cbor:"2,keyasint,omitempty"`
	Messages    uint8 `cbor:"3,keyasint,omitempty"`
	Bookmarks   uint8 `cbor:"4,keyasint,omitempty"`
	CompactOnly bool  `cbor:"5,keyasint,omitempty"`
	// Internal exempts a topic of the server itself from MaxPartitions.
	Internal bool `cbor:"6,keyasint,omitempty"`
	// Nonce is a random number that tells the topic from any other, even if the metadata is lost and gives
	// out its numbers again. It is 0 if the topic has passed through a release without nonces.
	Nonce uint64 `cbor:"7,keyasint,omitempty"`
}

// predecessor is what the metadata plane remembers about the deleted topics of one name: their
// highest incarnation, and the op of the last deletion.
type predecessor struct {
	incarnation op.Incarnation // the highest of any partition
	deleted     op.Number      // the op of the last deletion
}

// Retired reports whether partition number id is permanently out of use, because it was skipped or
// its topic was deleted by name. CreateTopic never reuses such a number, so a true result holds even
// if s is stale.
func (s *State) Retired(id op.Partition) bool { return id < s.nextPartition && s.Partition(id) == nil }

// NextPartition returns the lowest ID that a new partition may get. Every lower ID is either in use
// or permanently retired.
func (s *State) NextPartition() op.Partition { return s.nextPartition }

// WasDeleted reports whether a topic of that name was deleted in incarnation i or later.
func (s *State) WasDeleted(name string, i op.Incarnation) bool {
	before, found := s.deleted[name]
	return found && before.incarnation >= i
}

func (s *State) named(name string) int {
	return slices.IndexFunc(s.topics, func(t TopicState) bool { return t.Name == name })
}

// Room returns how many more partitions can be created before MaxPartitions is reached. The server's
// internal topics do not count.
func (s *State) Room() int { return s.room(true) }

func (s *State) room(exemptInternal bool) int {
	room := MaxPartitions
	for _, t := range s.topics {
		for _, p := range t.Partitions {
			if !p.Deleted && !(exemptInternal && t.Spec.Internal) {
				room--
			}
		}
	}
	return room
}

// countsInternal reports whether the partition limit would refuse the topic in spec if the server's
// internal topics counted towards it. It is false if the topic exceeds the limit even without them.
func (s *State) countsInternal(spec *TopicSpec) bool {
	return spec.Partitions > s.room(false) && (spec.Internal || spec.Partitions <= s.Room())
}

func (s *State) createTopic(r *Request) (reply Reply) {
	if s.named(r.Name) >= 0 {
		return Reply{Code: op.Mismatch}
	}
	room, before := s.room(r.version2), predecessor{}
	if r.version2 {
		before = s.deleted[r.Name]
		if r.Spec.Internal {
			room = MaxPartitions
		}
	}
	if n := r.Spec.Partitions; n > room || op.Partition(n) > OwnPartition-s.nextPartition {
		return Reply{Code: op.PolicyViolation}
	}
	topic := s.nextTopic
	s.topics = append(s.topics, TopicState{Topic: topic, Name: r.Name, Spec: *r.Spec, since: before.deleted})
	for range r.Spec.Partitions {
		reply.Results = append(reply.Results, s.create(Placement{topic, s.nextPartition}, max(before.incarnation, s.restored.Incarnation)).result())
	}
	return reply
}

func (s *State) deleteTopic(n op.Number, r *Request) (reply Reply) {
	i := s.named(r.Name)
	if i < 0 {
		return Reply{Code: op.NotFound}
	}
	highest := s.deleted[r.Name].incarnation
	for _, p := range s.topics[i].Partitions {
		reply.Results = append(reply.Results, p.result())
		highest = max(highest, p.Incarnation)
	}
	s.deleted[r.Name] = predecessor{incarnation: highest, deleted: n}
	s.topics = slices.Delete(s.topics, i, i+1)
	return reply
}

// predates reports whether purge or delete command r may have been meant for an earlier topic of the
// same name. That is so if the topic was deleted and re-created after the client opened its session.
func (s *State) predates(r *Request) bool {
	return slices.ContainsFunc(s.topics, func(t TopicState) bool {
		if op.Number(r.Session) >= t.since {
			return false
		}
		switch r.Kind {
		case DeleteTopic:
			return t.Name == r.Name
		case PurgeTopic:
			return t.Topic == r.Topic
		case PurgePartition:
			return slices.ContainsFunc(t.Partitions, func(p Partition) bool { return p.ID == r.Partition })
		}
		return false
	})
}
