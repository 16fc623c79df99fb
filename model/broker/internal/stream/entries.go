package stream

import (
	"iter"
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
)

// entryList is an immutable list of entries in the order of their positions. The search keeps many states, so a removal
// from the middle must not copy the list. The entry stays in its slot, and the slot is marked as vacated.
type entryList struct {
	// slots never begins with a vacated one.
	slots []machine.Entry
	// vacated numbers the slots from the first that the list ever had, and base is the number of slots[0].
	vacated *offsets.Set
	base    int64
}

// indexOfSlot returns the number of entries before slots[slot].
func (l entryList) indexOfSlot(slot int) int {
	return slot - int(l.vacated.CountBelow(l.base+int64(slot))-l.vacated.CountBelow(l.base))
}

// slotOfIndex is the inverse of indexOfSlot.
func (l entryList) slotOfIndex(i int) int {
	return int(l.vacated.NthAbsent(l.base-l.vacated.CountBelow(l.base)+int64(i)) - l.base)
}

func (l entryList) len() int { return l.indexOfSlot(len(l.slots)) }

func (l entryList) at(i int) machine.Entry { return l.slots[l.slotOfIndex(i)] }

// countBelow returns the number of entries below a position.
func (l entryList) countBelow(position int64) int {
	return l.indexOfSlot(machine.Seek(l.slots, position))
}

// occupied returns the first slot from a given one on that is not vacated. It may be len(l.slots).
func (l entryList) occupied(slot int) int {
	if !l.vacated.Has(l.base + int64(slot)) {
		return slot
	}
	return l.slotOfIndex(l.indexOfSlot(slot))
}

// between yields the entries at the positions [from, to).
func (l entryList) between(from, to int64) iter.Seq[machine.Entry] {
	return func(yield func(machine.Entry) bool) {
		for slot := l.occupied(machine.Seek(l.slots, from)); slot < len(l.slots) && l.slots[slot].Offset < to; slot = l.occupied(slot + 1) {
			if !yield(l.slots[slot]) {
				return
			}
		}
	}
}

// from yields the entries at or above a position.
func (l entryList) from(position int64) iter.Seq[machine.Entry] {
	return l.between(position, offsets.Infinite)
}

// first returns at most n entries at the positions [from, to) whose subjects match filter. The caller must not change them.
func (l entryList) first(n int, from, to int64, filter string) (out []machine.Entry) {
	if l.vacated == nil && broker.SelectsAll(filter) {
		entries := l.slots[machine.Seek(l.slots, from):]
		return entries[:min(n, machine.Seek(entries, to))]
	}
	selects := broker.Matcher(filter)
	for e := range l.between(from, to) {
		if len(out) >= n {
			break
		}
		if selects(e.Subject) {
			out = append(out, e)
		}
	}
	return out
}

func (l entryList) all() []machine.Entry { return l.first(len(l.slots), 0, offsets.Infinite, "") }

// matching returns the entries whose subjects match filter.
func (l entryList) matching(filter string) entryList {
	if broker.SelectsAll(filter) {
		return l
	}
	return entryList{slots: l.first(len(l.slots), 0, offsets.Infinite, filter)}
}

// count returns the number of entries at or above a position whose subjects match filter.
func (l entryList) count(from int64, filter string) int {
	return l.withoutBelow(from).matching(filter).len()
}

// find returns the position of a message, and whether the list has it.
func (l entryList) find(m *machine.Message) (position int64, found bool) {
	slot := machine.Seek(l.slots, m.At)
	if m.At == offsets.Unknown {
		slot = slices.IndexFunc(l.slots, func(e machine.Entry) bool { return e.Message == m })
	}
	if slot < 0 || slot == len(l.slots) || l.slots[slot].Message != m || l.vacated.Has(l.base+int64(slot)) {
		return m.At, false
	}
	return l.slots[slot].Offset, true
}

// with appends an entry.
func (l entryList) with(e machine.Entry) entryList {
	l.slots = machine.Extend(l.slots, e)
	return l
}

// withoutBelow removes the entries below a position.
func (l entryList) withoutBelow(position int64) entryList {
	n := l.occupied(machine.Seek(l.slots, position))
	l.slots, l.base = l.slots[n:], l.base+int64(n)
	if l.len() == len(l.slots) {
		l.vacated = nil
	}
	return l
}

// without removes some of the list's entries, which are sorted.
func (l entryList) without(removed ...machine.Entry) entryList {
	for len(removed) > 0 && removed[0].Offset == l.slots[0].Offset {
		l, removed = l.withoutBelow(removed[0].Offset+1), removed[1:]
	}
	numbers := make([]int64, len(removed))
	for n, e := range removed {
		numbers[n] = l.base + int64(machine.Seek(l.slots, e.Offset))
	}
	l.vacated = l.vacated.With(numbers)
	return l
}
