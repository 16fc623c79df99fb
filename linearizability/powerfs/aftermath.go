package powerfs

import "slices"

// singleChanges is the number of the latest unsynced changes that PowerLosses drops, keeps or tears one at a time.
const singleChanges = 4

// Aftermath is a disk after a power loss, and what it has lost.
type Aftermath struct {
	Disk *Snapshot
	Loss *Loss
}

// PowerLosses returns different disks that a power loss can leave on ext4, or under POSIX if posix is set. The first
// has lost the most. The others keep every name but no data, or differ by one of the latest changes from keeping
// all or nothing. The last ones have a torn record, which is a write that holds one of the messages.
func (s *Snapshot) PowerLosses(posix bool, messages []string) (all []Aftermath) {
	var digests []uint64
	keep := func(after Aftermath) {
		if after.Loss.OnlyPOSIX && !posix && len(all) > 0 {
			return
		}
		if digest := after.Disk.Digest(); !slices.Contains(digests, digest) {
			digests, all = append(digests, digest), append(all, after)
		}
	}
	add := func(from *Snapshot, state State) {
		if disk, loss, err := from.LosePower(state); err == nil { // or else the write cannot be torn
			keep(Aftermath{disk, loss})
		}
	}
	add(s, Harshest(posix))
	changes := len(unsynced(s.disk))
	if changes == 0 {
		return all
	}
	committed := *s // by ext4's timer
	committed.journaled = s.calls + 1
	add(&committed, State{Rule: KeepJournaled})
	for n := changes; n > max(changes-singleChanges, 0); n-- {
		for _, rule := range []Rule{DropOne, KeepOne, TearOne} {
			add(s, State{rule, Selector{Kind: Any, Nth: n}})
		}
	}
	for n := changes; n > max(changes-singleChanges, 0); n-- {
		for _, after := range s.tornRecords(n-1, messages) {
			keep(after)
		}
	}
	return all
}

// Harshest returns the state that loses the most on ext4, or under POSIX if posix is set.
func Harshest(posix bool) State {
	if posix {
		return State{Rule: KeepNone}
	}
	return State{Rule: KeepJournaled}
}
