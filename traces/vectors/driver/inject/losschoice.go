package inject

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/vfs/powerfs"
)

// A LossChoice selects one of the disks of Snapshot.PowerLosses. The zero value selects the harshest.
type LossChoice struct {
	Index int
	Id    LossID
	// Candidate and Digest, unless they are 0, are those of that disk in an earlier run. They only save work.
	Candidate int
	Digest    uint64
}

// A LossID identifies such a disk by what it has lost, however the calls of several threads have interleaved.
type LossID struct {
	Changes string
	Nth     int // among the disks that have lost such changes, from 1
}

// LossIDs returns the identity of each disk. That of the harshest is zero.
func LossIDs(all []powerfs.Aftermath) []LossID {
	ids, counter := make([]LossID, len(all)), LossCounter{}
	for i := 1; i < len(all); i++ {
		ids[i] = counter.Next(all[i].Loss)
	}
	return ids
}

// A LossCounter identifies the power losses at one call.
type LossCounter map[string]int

// Next returns the identity of the next of those losses.
func (counts LossCounter) Next(loss *powerfs.Loss) LossID {
	changes := changesOf(loss)
	counts[changes]++
	return LossID{changes, counts[changes]}
}

func changesOf(loss *powerfs.Loss) string {
	return strings.Join(LostChanges(loss), "") + loss.Assumption
}

// LostChanges describes the kinds of change that a power loss has not kept whole, without their order and their repeats.
func LostChanges(loss *powerfs.Loss) (lost []string) {
	for _, change := range loss.Lost {
		assumption := ""
		if change.Fate == powerfs.Torn {
			assumption = loss.Assumption
		}
		lost = append(lost, fmt.Sprintln(change.Fate, change.Kind, FilePattern(change.Path), assumption))
	}
	slices.Sort(lost)
	return slices.Compact(lost)
}

// Among returns the chosen disk. If none has its identity, as when a step has been left out, its index selects one.
func (l LossChoice) Among(all []powerfs.Aftermath) powerfs.Aftermath {
	if l.Id != (LossID{}) {
		if i := slices.Index(LossIDs(all), l.Id); i >= 0 {
			return all[i]
		}
	}
	return all[min(l.Index, len(all)-1)]
}

// A CrashChoice selects one of the disks that a crash can leave.
type CrashChoice struct {
	Posix bool
	// Loss selects from Snapshot.PowerLosses, which tears the writes that hold one of the messages.
	Loss     LossChoice
	Messages []string
	// Reboots makes a process crash drop the data that a failed fsync has left in the page cache.
	Reboots bool
	// Fixed, unless it is zero, is the result of the crash.
	Fixed powerfs.Aftermath
}

// aftermath returns what the crash leaves of a disk. Its Loss is nil if the page cache survives.
func (c CrashChoice) aftermath(disk *powerfs.Snapshot, power bool) (powerfs.Aftermath, error) {
	switch {
	case c.Fixed.Disk != nil:
		return c.Fixed, nil
	case power && c.Loss.Index > 0:
		return c.chosenLoss(disk), nil
	case power:
		return disk.Aftermath(powerfs.Harshest(c.Posix))
	case c.Reboots && disk.CachedOnly():
		return disk.Aftermath(powerfs.State{Rule: powerfs.KeepAll})
	}
	return powerfs.Aftermath{Disk: disk}, nil
}

// chosenLoss computes all disks only if it cannot repeat that of an earlier run. Each costs time in proportion to its size.
func (c CrashChoice) chosenLoss(disk *powerfs.Snapshot) powerfs.Aftermath {
	if c.Loss.Candidate > 0 {
		after, found := disk.PowerLossAgain(c.Posix, c.Messages, c.Loss.Candidate)
		if found && changesOf(after.Loss) == c.Loss.Id.Changes && after.Disk.Digest() == c.Loss.Digest {
			return after
		}
	}
	return c.Loss.Among(disk.PowerLosses(c.Posix, c.Messages))
}
