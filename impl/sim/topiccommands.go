package sim

import (
	"slices"

	"purgelab/impl/meta"
	"purgelab/model/op"
)

// With Options.Topics, a recreation deletes the run's topic and creates it again, as a server does.
// The plane then gives the topic and its partitions new numbers. The machines still number partitions
// by their index in the topic, so late messages for a deleted partition reach its successor. This
// file translates between the two numberings. The nth creation's first shard is n*Options.Partitions.

const topicName = "run"

// creation holds the IDs that the metadata plane assigned to the simulated topic and to its first
// partition. The topic gets new IDs each time that it is recreated.
type creation struct {
	topic meta.Topic
	first op.Partition
}

// topicOf returns the ID, in the cluster metadata, of the topic that partition h belongs to. h is
// an index in the shardTable.
func (t *shardTable) topicOf(h int) meta.Topic {
	if !t.o.Topics {
		return topic
	}
	return t.creations[h/t.o.Partitions].topic
}

// planeID returns the metadata plane's number for the simulator's partition h.
func (t *shardTable) planeID(h int) op.Partition {
	if n := h / t.o.Partitions; t.o.Topics && n < len(t.creations) {
		return t.creations[n].first + t.list[h].partition
	}
	return t.list[h].partition
}

// shardWithID converts the metadata plane's ID of a partition to the number under which the
// simulator tracks it. It returns false if no machine runs that partition.
func (t *shardTable) shardWithID(id op.Partition, serial meta.Serial) (int, bool) {
	if !t.o.Topics {
		return int(serial), true
	}
	for n, x := range t.creations {
		if id >= x.first && int(id-x.first) < t.o.Partitions {
			return n*t.o.Partitions + int(id-x.first), true
		}
	}
	return 0, false
}

// planned looks up a partition of the simulated topic in the metadata state s, by its index in the
// topic. Two fields of the result are translated for the simulator: ID is the index in the topic,
// and Serial is the index in the shardTable.
func (t *shardTable) planned(s *meta.State, index op.Partition) *meta.Partition {
	if !t.o.Topics {
		return s.Partition(index)
	}
	n := len(t.creations) - 1
	for n > 0 && t.creations[n].first >= s.NextPartition() {
		n--
	}
	h := n*t.o.Partitions + int(index)
	p := meta.Partition{Deleted: true, First: t.lines[h].First, Incarnation: t.list[h].incarnation}
	if found := s.Partition(t.planeID(h)); found != nil {
		p = *found
	}
	p.ID, p.Serial = index, meta.Serial(h)
	return &p
}

// byIndex translates the partition IDs in the results of a metadata command. The metadata plane
// uses IDs that are unique across all topics. The returned results use indexes within the topic.
func (t *shardTable) byIndex(results []meta.Result) []meta.Result {
	if !t.o.Topics {
		return results
	}
	results = slices.Clone(results)
	for i := range results {
		if h, ok := t.shardWithID(results[i].Partition, 0); ok {
			results[i].Partition = t.list[h].partition
		}
	}
	return results
}

// topicCreated registers the partitions of a recreated topic with the simulator, when the first
// metadata replica applies the creation.
func (t *shardTable) topicCreated(results []meta.Result, s *meta.State) {
	n, first := len(t.creations), s.Partition(results[0].Partition)
	if first == nil || first.ID <= t.creations[n-1].first || n > t.o.Recreations {
		return
	}
	t.creations = append(t.creations, creation{first.Topic, first.ID})
	t.Effects.Recreated += len(results)
	for i, r := range results {
		h := n*t.o.Partitions + i
		t.list[h], t.lines[h].First = shard{op.Partition(i), r.Incarnation}, r.Incarnation
	}
}
