package operation

import (
	"maps"
	"slices"

	"purgelab/model/op"
)

// ByPartition groups operations by partition, in ascending order. If all are of one partition, its
// group is ops itself.
func ByPartition(ops []Op) [][]Op {
	mixed := false
	for i := 1; i < len(ops) && !mixed; i++ {
		mixed = ops[i].Partition != ops[0].Partition
	}
	if len(ops) > 0 && !mixed {
		return [][]Op{ops}
	}
	counts := map[op.Partition]int{}
	for i := range ops {
		counts[ops[i].Partition]++
	}
	var groups [][]Op
	index := map[op.Partition]int{}
	for _, p := range slices.Sorted(maps.Keys(counts)) {
		index[p], groups = len(groups), append(groups, make([]Op, 0, counts[p]))
	}
	for i := range ops {
		group := &groups[index[ops[i].Partition]]
		*group = append(*group, ops[i])
	}
	return groups
}

// Effective returns the operations that may have taken effect. A linearization identifies an
// operation by its index in this list.
func Effective(ops []Op) []*Op {
	out := make([]*Op, 0, len(ops))
	for i := range ops {
		if ops[i].Outcome != NoEffect {
			out = append(out, &ops[i])
		}
	}
	return out
}
