package contract

import (
	"cmp"
	"slices"
	"sync"

	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// topology is what the check of one partition needs to know of the others.
type topology struct {
	*History
	// created holds, by topic, the return of its last recreate-topic.
	created map[string]int64
	// single is set if all partitions are creations of one topic's only partition.
	single bool
	// all returns the operations that may have taken effect, by call.
	all func() []*operation.Op
}

func newTopology(h *History, ops []operation.Op) *topology {
	t := &topology{History: h, created: map[string]int64{}}
	t.all = sync.OnceValue(func() []*operation.Op { return sortedByCall(operation.Effective(ops)) })
	partitions, recreations := map[op.Partition]bool{}, 0
	for i := range ops {
		if o := &ops[i]; o.Outcome != operation.NoEffect {
			if partitions[o.Partition] = true; o.F == operation.RecreateTopic {
				topic := h.source.TopicName(o.Partition)
				t.created[topic], recreations = max(t.created[topic], o.Return), recreations+1
			}
		}
	}
	t.single = len(partitions)-recreations <= 1
	return t
}

func sortedByCall(ops []*operation.Op) []*operation.Op {
	slices.SortStableFunc(ops, func(a, b *operation.Op) int { return cmp.Compare(a.Call, b.Call) })
	return ops
}

// lastCreation returns the time by which the topic of a partition was last created again, or 0.
func (t *topology) lastCreation(part []operation.Op) int64 {
	return t.created[t.source.TopicName(part[0].Partition)]
}

// prepare returns the operations of a partition as a problem for the checkers.
func (t *topology) prepare(rules broker.Rules, part []operation.Op) *broker.Partition {
	rules.RemovedBefore = t.lastCreation(part)
	return broker.New(t.Excerpt.Weaken(rules, part))
}
