package sim

import (
	"fmt"
	"math/rand/v2"

	"purgelab/impl/replica"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// This file injects silent corruption of durable data. It affects at most a minority of the
// machines (or the only one), and one partition on each. It may strike while the partition recovers; see recovery.go.
//
//	Rot        a bit flips on the medium
//	Misplace   a write lands at another offset
//	FlipRead   a read returns a flipped bit, and the medium is unchanged
//	Deceive    any silent faultfs rule, for files whose contents the journal still holds
//
// The first three choose among the bytes that are provably durable (replica.Proved). Damage to
// other bytes is indistinguishable from a torn write. A replica may keep running until it
// reads the damage, and must then stop.

// proved returns the byte ranges in which corruption may be injected on machine m's replica of
// partition h. They are the ranges that the replica's files record as fsynced. The replica must
// detect damage there, because it cannot mistake it for a torn write.
func (f *Faults) proved(m *machine, h int) []corrupt.Span {
	return provedOn(m.Disk, f.config(m, f.runningShard(m, h)))
}

func provedOn(disk *crashfs.Disk, cfg replica.Config) []corrupt.Span {
	d := disk.Clone()
	d.PowerLossAs(nil)
	cfg.FS = d.FS()
	spans, err := replica.Proved(&cfg)
	if err != nil {
		return nil // the data is already corrupt or removed
	}
	return spans
}

// A site is a byte of a file that a fault will corrupt. rest is the number of bytes from there to
// the end of the durable byte range that contains it.
type site struct {
	file string
	at   int64
	rest int64
	of   corrupt.Kind
}

// drawSite chooses a random byte to corrupt within spans. It first chooses the kind of data, so that
// a kind with few bytes is hit as often as a kind with many.
func drawSite(spans []corrupt.Span, r *rand.Rand) (site, bool) {
	var kinds []corrupt.Kind
	for _, k := range []corrupt.Kind{corrupt.Journal, corrupt.Messages, corrupt.Bookmarks, corrupt.Record} {
		for _, s := range spans {
			if s.Of == k {
				kinds = append(kinds, k)
				break
			}
		}
	}
	if len(kinds) == 0 {
		return site{}, false
	}
	kind := kinds[r.IntN(len(kinds))]
	var list []corrupt.Span
	for _, s := range spans {
		if s.Of == kind {
			list = append(list, s)
		}
	}
	s := list[r.IntN(len(list))]
	at := s.From + r.Int64N(s.To-s.From)
	return site{s.File, at, s.To - at, kind}, true
}

// Rot flips a bit in the data of machine id's replica of partition h, in a byte that is known to be
// durable. It returns the location, or "" if the fault is not allowed now.
func (f *Faults) Rot(id, h int, r *rand.Rand) string {
	m := &f.machines[id]
	if !f.mayCorrupt(m, h) {
		return ""
	}
	return f.rotSite(m, h, f.proved(m, h), r)
}

// rotSite flips a bit in one of the spans, which belong to partition h. It returns the location, or
// "" if there is none.
func (f *Faults) rotSite(m *machine, h int, spans []corrupt.Span, r *rand.Rand) string {
	x, ok := drawSite(spans, r)
	if !ok || m.Disk.Rot(x.file, x.at, 1<<r.IntN(8)) != nil {
		return ""
	}
	f.noteCorruption(m, op.Partition(h))
	m.rottenAt = f.now
	m.scar(x.file)
	f.Effects.Rotten++
	switch x.of {
	case corrupt.Journal:
		f.Effects.RottenJournal++
	case corrupt.Messages:
		f.Effects.RottenMessages++
	case corrupt.Bookmarks:
		f.Effects.RottenBookmarks++
	case corrupt.Record:
		f.Effects.RottenRecords++
	}
	return fmt.Sprintf("%s byte %d", x.file, x.at)
}

// Misplace simulates a misdirected write on machine id's replica of partition h: it copies one
// range of durable bytes over another, and zeroes the original. It returns a description, or "" if
// the fault is not allowed.
func (f *Faults) Misplace(id, h int, r *rand.Rand) string {
	m := &f.machines[id]
	if !f.mayCorrupt(m, h) {
		return ""
	}
	spans := f.proved(m, h)
	from, ok := drawSite(spans, r)
	if !ok {
		return ""
	}
	to, _ := drawSite(spans, r)
	n := min(from.rest, to.rest, 512)
	if from.file == to.file && from.at < to.at+n && to.at < from.at+n {
		return ""
	}
	source, err := m.Disk.Clone().FS().Open(from.file)
	if err != nil {
		return ""
	}
	p := make([]byte, n)
	if _, err := source.ReadAt(p, from.at); err != nil {
		return ""
	}
	if m.Disk.Put(to.file, to.at, p) != nil || m.Disk.Put(from.file, from.at, make([]byte, n)) != nil {
		return ""
	}
	f.noteCorruption(m, op.Partition(h))
	m.rottenAt = f.now
	m.scar(from.file)
	m.scar(to.file)
	f.Effects.Misdirected++
	return fmt.Sprintf("the write to %s byte %d landed at %s byte %d", from.file, from.at, to.file, to.at)
}

// FlipRead injects a read fault on machine id's replica of partition h. It picks a byte that the
// replica's files record as fsynced. The next read of that byte returns a flipped bit and calls the
// hit callback. FlipRead returns a function that cancels the fault, and the byte's location. The
// location is empty if nothing was injected, as when too many machines are already corrupt.
func (f *Faults) FlipRead(id, h int, r *rand.Rand, hit func()) (mend func(), what string) {
	m := &f.machines[id]
	if !f.mayCorrupt(m, h) {
		return nil, ""
	}
	x, ok := drawSite(f.proved(m, h), r)
	if !ok {
		return nil, ""
	}
	rule := faultfs.New(faultfs.BitFlip)
	rule.Op, rule.Path, rule.Arg, rule.Bit = "read", x.file, int(x.at), r.IntN(8)
	if mend = f.Deceive(id, h, rule, hit); mend == nil {
		return nil, ""
	}
	return mend, fmt.Sprintf("%s byte %d", x.file, x.at)
}

// Deceive makes the disk of machine id's replica of partition h corrupt reads or writes without
// returning an error, as rule specifies. It calls hit, if not nil, for each corrupted call. The
// returned function ends the fault; it is nil if the fault is not allowed.
func (f *Faults) Deceive(id, h int, rule faultfs.Rule, hit func()) (mend func()) {
	m := &f.machines[id]
	if !f.mayCorrupt(m, h) {
		return nil
	}
	m.of = op.Partition(h)
	m.doubts++
	drop := f.BreakDisk(id, rule, func() {
		f.noteCorruption(m, m.of)
		m.rottenAt = f.now
		if hit != nil {
			hit()
		}
	})
	return func() {
		drop()
		m.doubts--
	}
}
