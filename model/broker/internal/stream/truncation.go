package stream

import (
	"cmp"
	"slices"

	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// A Pulsar purge has a step for each subscription that it moves, and a truncation one more,
// which closes the ledgers. Many concurrent purges would make the search try every subset of
// those steps, although most orders are equivalent.
//
// Let A and B be such steps with the same key, where A is called no later and returns no later
// than B. If an order has B first, swapping them gives a valid order with the same states: both
// intervals hold both instants; A may sample any end that B may; and B then takes the higher of
// the two ends. So B may as well wait for A. The exception is a subscription that may not exist
// yet, which a truncation can miss.

// purgeOrder speeds up the linearizability check of concurrent Pulsar purges. If several purges give
// the same result in any order, it links them into one fixed sequence. The field last holds, for
// each subscription, the final purge of each sequence.
type purgeOrder struct {
	last map[search.Key][]int32
	// exists maps each subscription to a time by which a reply has shown that it exists.
	exists map[search.Key]int64
}

func (m *Model) findSubscriptions() {
	m.purgeOrder = purgeOrder{map[search.Key][]int32{}, map[search.Key]int64{search.Shared: 0}}
	for i := range m.Ops {
		o := &m.Ops[i]
		if !request.Granted(o) || o.Ask.Key == "" || o.F != operation.Purge && !(request.Consumes(o) && len(o.Answer.Records) > 0) {
			continue
		}
		key := m.Keys[o.Ask.Key]
		if by, ok := m.purgeOrder.exists[key]; !ok || o.Return < by {
			m.purgeOrder.exists[key] = o.Return
		}
	}
}

// pushPurge adds the Pulsar purge s to the linearizability search.
//
// Two overlapping purges of one subscription commute if one both starts and ends no later than the
// other. If s has such a predecessor, pushPurge fixes their order, so that the search does not try
// both. Of several predecessors, it picks the last to end.
func (m *Model) pushPurge(s search.Step, x machine.Part) {
	if by, ok := m.purgeOrder.exists[s.Key]; !ok || s.Call <= by || s.Is(search.Optional) {
		m.Push(s, x)
		return
	}
	last := slices.DeleteFunc(m.purgeOrder.last[s.Key], func(n int32) bool { return m.Steps[n].Return < s.Call })
	for _, n := range last {
		if a := &m.Steps[n]; a.Call <= s.Call && a.Return <= s.Return && (s.After == 0 || a.Return > m.Steps[s.After-1].Return) {
			s.After = n + 1
		}
	}
	last = slices.DeleteFunc(last, func(n int32) bool { return n == s.After-1 })
	m.purgeOrder.last[s.Key] = append(last, m.Push(s, x)-1)
}

// closeLedgers applies a Pulsar truncation, which lets the broker delete every closed ledger (storage
// segment). A ledger closes when it is full or the broker restarts, and the history may show neither. The
// model therefore assumes that the newest ledger is closed, unless a later message is written to it.
func (x *streamStep) closeLedgers() {
	current := x.end - 1
	if x.model.Ledgers {
		placed, ledger := x.model.ByPosition, current>>offsets.EntryBits
		next, _ := slices.BinarySearchFunc(placed, x.end, func(m *machine.Message, at int64) int { return cmp.Compare(m.At, at) })
		current = x.end
		if next < len(placed) && placed[next].At>>offsets.EntryBits == ledger {
			current = ledger << offsets.EntryBits
		}
	}
	x.expirable = max(x.expirable, current)
	x.purges = &removal{op: x.Index, earlier: x.purges}
}
