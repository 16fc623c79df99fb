package powerfs

import (
	"slices"

	"purgelab/impl/vfs/crashfs"
)

// singleChanges is the number of the latest unsynced changes that PowerLosses drops, keeps or tears one at a time. It
// is also the number of the latest files whose data it drops one at a time.
const singleChanges = 4

// Harshest returns the state that a sudden power loss usually leaves on ext4, which is what fsyncs have committed. If
// posix is set, it returns the state that loses the most under POSIX.
func Harshest(posix bool) State {
	if posix {
		return State{Rule: KeepNone}
	}
	return State{Rule: KeepJournaled}
}

// PowerLosses returns different disks that a power loss can leave on ext4. If posix is set, it adds some that only POSIX
// allows. The first is the state Harshest(posix). Those with a Loss.Assumption come last; for them, a write that holds
// one of the messages is a record.
func (s *Snapshot) PowerLosses(posix bool, messages []string) (all []Aftermath) {
	outcomes := s.candidates(posix, messages)
	var digests []uint64
	for i, o := range outcomes {
		if slices.ContainsFunc(outcomes[:i], o.equal) {
			continue
		}
		after := s.aftermath(o)
		after.Candidate = i
		if digest := after.Disk.disk.Digest(); !slices.Contains(digests, digest) {
			digests = append(digests, digest)
			all = append(all, after)
		}
	}
	return all
}

// PowerLossAgain returns the disk with the given Aftermath.Candidate. It spares a snapshot that equals an earlier one the
// cost of all other disks.
func (s *Snapshot) PowerLossAgain(posix bool, messages []string, candidate int) (_ Aftermath, found bool) {
	outcomes := s.candidates(posix, messages)
	if candidate >= len(outcomes) {
		return Aftermath{}, false
	}
	return s.aftermath(outcomes[candidate]), true
}

// candidates returns the outcomes of PowerLosses, some of which leave equal disks.
func (s *Snapshot) candidates(posix bool, messages []string) []outcome {
	first, _ := s.named(Harshest(posix)) // only a state that names a change can fail
	if len(first) == 0 {
		return []outcome{first}
	}
	return append([]outcome{first}, s.sample(posix, messages)...)
}

func (o outcome) equal(other outcome) bool {
	return slices.EqualFunc(o, other, func(a, b change) bool {
		return a.keepsMetadata == b.keepsMetadata && a.cut == b.cut && slices.Equal(a.pages, b.pages)
	})
}

// sample returns outcomes of each kind, some of them equal.
func (s *Snapshot) sample(posix bool, messages []string) []outcome {
	none := s.unsynced()
	all := none.keeping(everyChange)
	wanted := slices.Concat([]outcome{s.journaled(none), none}, s.withoutData(none), all.withoutEachFile(), []outcome{all})
	var onlyPOSIX, assumed []outcome
	for i := len(none) - 1; i >= max(len(none)-singleChanges, 0); i-- {
		alone := none.keeping(none[i].is)
		alone.keepDependencies()
		wanted = append(wanted, s.without(all, i), alone)
		wanted = append(wanted, s.tornPages(all, i)...)
		assumed = slices.Concat(assumed, all.tornSectors(i), s.tornRecords(all, i, messages))
		for _, rule := range []Rule{DropOne, TearOne} {
			if o, err := none.with(rule, i); err == nil {
				onlyPOSIX = append(onlyPOSIX, o)
			}
		}
	}
	var onExt4 []outcome
	for _, o := range wanted {
		completed := o.clone()
		completed.completeOnExt4(s.journal.certain)
		onExt4 = append(onExt4, completed)
	}
	if !posix {
		return slices.Concat(onExt4, slices.DeleteFunc(assumed, func(o outcome) bool { return !s.possibleOnExt4(o) }))
	}
	return slices.Concat(onExt4, wanted, slices.DeleteFunc(onlyPOSIX, s.possibleOnExt4), assumed)
}

// withoutData returns the outcomes of a commit before any data has been written. In the second, the write-back has
// begun, so each file has its new length.
func (s *Snapshot) withoutData(none outcome) []outcome {
	names, lengths := none.clone(), none.clone()
	names.completeOnExt4(s.calls)
	lengths.keepMetadata(everyChange)
	return []outcome{names, lengths}
}

// withoutEachFile returns, for each of the latest files, a copy that drops the data of that file.
func (o outcome) withoutEachFile() (all []outcome) {
	seen := map[uint64]bool{}
	for i := len(o) - 1; i >= 0 && len(all) < singleChanges; i-- {
		if c := &o[i]; c.Kind == Write && !seen[c.inode()] {
			seen[c.inode()] = true
			first := slices.IndexFunc(o, func(other change) bool { return c.sameFile(&other) })
			all = append(all, o.withoutBytes(first, 0, maxOffset))
		}
	}
	return all
}

// withoutBytes returns a copy to which dropData has been applied.
func (o outcome) withoutBytes(i int, from, to int64) outcome {
	o = o.clone()
	o.dropData(i, from, to)
	return o
}

// without returns an outcome that drops change i, and as little else as ext4 allows.
func (s *Snapshot) without(all outcome, i int) outcome {
	o, c := all.withoutPagesOf(i), &all[i]
	o[i].drop()
	if c.extends() {
		o.endFile(i, c.parts[0].Length)
	}
	return s.endJournal(o, i)
}

func (o outcome) withoutPagesOf(i int) outcome {
	pages := o[i].pages
	if len(pages) == 0 {
		return o.clone()
	}
	return o.withoutBytes(i, pages[0].offset, pages[len(pages)-1].offset+page)
}

// endJournal drops what needs a commit after change i, unless ext4 can leave the outcome as it is.
func (s *Snapshot) endJournal(o outcome, i int) outcome {
	if s.possibleOnExt4(o) {
		return o
	}
	for k := i + 1; k < len(o); k++ {
		if o[k].needsCommit() {
			o = o.withoutPagesOf(k)
			o[k].drop()
		}
	}
	return o
}

// endingAt returns an outcome in which the file of append i ends at an offset.
func (s *Snapshot) endingAt(all outcome, i int, at int64) outcome {
	o := all.clone()
	o.endFile(i, at)
	return s.endJournal(o, i)
}

// tornPages returns the outcomes that keep only a part of change i: its length, its data, or the pages on one side of
// its first or its last boundary.
func (s *Snapshot) tornPages(all outcome, i int) (torn []outcome) {
	c := &all[i]
	if len(c.pages) == 0 {
		return nil
	}
	torn = append(torn, all.withoutPagesOf(i))
	if c.hasMetadata() {
		torn = append(torn, s.endingAt(all, i, c.parts[0].Length))
	}
	first, last := c.pages[0].offset, c.pages[len(c.pages)-1].offset
	if first == last {
		return torn
	}
	for _, at := range []int64{first + page, last} {
		torn = append(torn, all.withoutBytes(i, at, last+page), all.withoutBytes(i, first, at))
		if c.extends() && at > c.parts[0].Length {
			torn = append(torn, s.endingAt(all, i, at), s.endingAt(all.withoutPagesOf(i), i, at))
		}
	}
	return torn
}

// tornSectors returns the outcome in which the drive stops in the middle of write i, if that lies within one page.
func (o outcome) tornSectors(i int) []outcome {
	at := o[i].tearAt()
	if at%page == 0 || at%crashfs.Sector != 0 {
		return nil
	}
	return []outcome{o.withoutBytes(i, at, roundUp(at))}
}
