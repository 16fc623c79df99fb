package sim

import (
	"math/rand/v2"
	"slices"

	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/record"
)

// The copy of a new incarnation's base takes only a few steps, so corruption at a random time seldom hits it. RotBase waits for it.

// baseRot is a pending call of RotBase.
type baseRot struct {
	rand   *rand.Rand
	steps  int  // copying steps to let pass first
	source bool // it waits for the machine whose log the others copy
	hit    func(id int)
}

// maxRotSteps bounds baseRot.steps. A copy without a snapshot takes about this many.
const maxRotSteps = 12

// RotBase flips a bit on a machine that is copying the base of a new incarnation, either in its
// unfinished copy or in its log of the previous incarnation. It then calls hit with the machine's
// ID. The fault fires at most once, and the returned function cancels it.
func (f *Faults) RotBase(r *rand.Rand, hit func(id int)) (stop func()) {
	x := &baseRot{rand: r, source: r.IntN(3) == 0, hit: hit}
	if !x.source { // the source copies from its own disk, and finishes before it could be hit later
		x.steps = r.IntN(maxRotSteps)
	}
	f.baseRot = x
	return func() {
		if f.baseRot == x {
			f.baseRot = nil
		}
	}
}

// rotBase lets a pending RotBase strike if it can. It is called after each boot and each step of a
// replica that copies its base.
func (f *Faults) rotBase(m *machine, h int) {
	x := f.baseRot
	if x == nil {
		return
	}
	if x.steps > 0 {
		x.steps--
		return
	}
	f.After(0, func() {
		if f.baseRot != x {
			return
		}
		if x.source {
			m = f.baseHolder()
		}
		if p := f.unfinishedCopy(m, h); p != nil && f.rotSite(m, h, f.baseSpans(m, p, x.rand), x.rand) != "" {
			f.baseRot = nil
			x.hit(m.ID)
		}
	})
}

// unfinishedCopy returns the metadata of partition h if machine m, which may be nil, is copying its
// base, and a fault may corrupt m's disk. Otherwise it returns nil.
func (f *Faults) unfinishedCopy(m *machine, h int) *meta.Partition {
	plane := f.Plane()
	if m == nil || plane == nil || f.o.Replicas == 1 || !m.up || m.left || !slices.Contains(f.Live(), h) {
		return nil
	}
	s, p := &m.members[h], f.shards.planned(plane, f.shards.list[h].partition)
	if s.Replica == nil || !s.Replica.View().Copying || s.Incarnation != p.Incarnation || p.Sealed {
		return nil
	}
	if m.ID == p.Source.Machine && !f.onlyHolder(m, h, p) || !f.mayLoseDisk(m) {
		return nil
	}
	return p
}

// baseSpans returns the bytes that RotBase may corrupt, of one of two directories. Any byte of the
// unfinished copy qualifies, because the replica has promised nothing about it. Of the earlier log,
// only the bytes qualify whose corruption cannot pass for a torn write.
func (f *Faults) baseSpans(m *machine, p *meta.Partition, r *rand.Rand) (spans []corrupt.Span) {
	disk := m.Disk.Clone()
	at, earlier := shard{p.ID, p.Incarnation}, r.IntN(2) == 0
	if earlier {
		at.incarnation = p.Source.From
		disk.PowerLossAs(nil)
		cfg := f.config(m, at)
		cfg.FS = disk.FS()
		spans, _ = replica.Proved(&cfg) // there are none if that log is corrupt or removed
	}
	fs, who := disk.FS(), host.Identity(m.ID, at.partition, at.incarnation)
	for _, file := range filesUnder(fs, at.dir()) {
		kind := corrupt.Journal
		if _, answer, _ := record.Read(fs, file, who); answer == record.Value {
			kind = corrupt.Record
		} else if earlier {
			continue
		}
		if size, err := sizeOf(fs, file); err == nil && size > 0 {
			spans = append(spans, corrupt.Span{File: file, To: size, Of: kind})
		}
	}
	return spans
}
