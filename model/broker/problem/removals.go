package problem

import (
	"cmp"
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
)

// removalIndex finds the requests that may have removed a message, without a visit to each of them. Its lists are
// sorted by overAt.
type removalIndex struct {
	*Partition
	all []int32
	// deletions holds those that name a single position, and ranges the others.
	deletions map[int64][]int32
	ranges    []int32
}

// overAt returns the time after which a request selects no further message.
func overAt(removal *operation.Op) int64 { return min(removal.Return, removal.Under().Fence) }

func (p *Partition) indexRemovals() *removalIndex {
	r := &removalIndex{Partition: p, deletions: map[int64][]int32{}}
	r.all = p.EffectiveByCall(func(o *operation.Op) bool { return o.Removes() && !request.Refused(o) })
	slices.SortStableFunc(r.all, func(a, b int32) int { return cmp.Compare(overAt(&p.Ops[a]), overAt(&p.Ops[b])) })
	for _, i := range r.all {
		if at := offsets.Of(p.Ops[i].Ask.At); p.Ops[i].DeletesMessage() && at > 0 {
			r.deletions[at] = append(r.deletions[at], i)
		} else {
			r.ranges = append(r.ranges, i)
		}
	}
	return r
}

// maySelect reports whether some request other than its own append may have removed m.
func (r *removalIndex) maySelect(m *machine.Message) bool {
	if m.At == offsets.Unknown {
		return r.anyOf(r.all, m)
	}
	return r.anyOf(r.deletions[m.At], m) || r.anyOf(r.ranges, m)
}

func (r *removalIndex) anyOf(removals []int32, m *machine.Message) bool {
	for _, i := range slices.Backward(removals) {
		if overAt(&r.Ops[i]) < r.Ops[m.AppendedBy].Call {
			return false
		}
		if i != m.AppendedBy && r.mayRemove(&r.Ops[i], m) {
			return true
		}
	}
	return false
}

// mayRemove reports whether a removal can have selected m. A late purge could explain the loss of any message
// that was sent after its acknowledgement, so it does not count for those.
func (p *Partition) mayRemove(removal *operation.Op, m *machine.Message) bool {
	switch at := offsets.Of(removal.Ask.At); {
	case overAt(removal) < p.Ops[m.AppendedBy].Call, removal.F == operation.Purge && !broker.Matches(removal.Ask.Subject, m.Subject):
		return false
	case request.DeletesAll(removal) || m.At == offsets.Unknown || at == 0 && p.Kind == broker.Stream:
		return true
	case removal.DeletesMessage():
		return m.At == at
	default:
		return m.At < at
	}
}
