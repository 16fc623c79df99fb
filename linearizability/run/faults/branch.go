package faults

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"purgelab/impl/sim"
	"purgelab/impl/vfs/faultfs"
)

// A branch changes a plan from some moment on, so the run is the same until then. It reseeds the run, and adds trials on the
// replica concerned and usually one or two moves: faults that begin at once. It may also leave a minority down, and
// ask for purges. It then ends the requests at once, ends them a little later, or lets the rest of the plan go on.
// What a branch draws may change between releases.

// Moment is where a run branches.
type Moment struct {
	At      int64 // milliseconds
	Replica int   // the one concerned
	// When, if not empty, is the cue of that replica at which the branch begins, at or after At.
	When sim.Cue
}

// fork draws the faults of one branch.
type fork struct {
	Target
	Moment
	r *rand.Rand
	// other draws another plan of the given class for the same run; the empty class is the run's own.
	other func(Class) *Plan
	past  []Fault // those of the plan that begin before the branch
}

// moves are the ways in which a branch begins. Each returns faults whose times count from the branch.
var moves = []struct {
	weight int
	draw   func(*fork) []Fault
}{
	{3, func(*fork) []Fault { return nil }},
	{3, (*fork).seal},
	{3, (*fork).crash},
	{3, (*fork).crashAtCall},
	{3, (*fork).failCalls},
	{2, (*fork).corrupt},
	{2, (*fork).cutOff},
	{1, (*fork).slowDown},
	{4, (*fork).repeatMessages},
	{1, (*fork).changeLeader},
	{2, (*fork).repeatPast},
	{5, (*fork).borrow},
}

// Branch returns the plan of a run that leaves the course of p at the given moment. The function other draws a new plan of
// a class for the same run, or of the run's own class if its argument is empty. A branch at time 0 takes such a plan whole.
func (p *Plan) Branch(t Target, m Moment, r *rand.Rand, other func(Class) *Plan) *Plan {
	if m.At == 0 && m.When == "" {
		return other("")
	}
	t.defaults()
	b := &fork{Target: t, Moment: m, r: r, other: other}
	var rest []Fault
	for _, f := range p.Faults {
		switch {
		case f.Kind == Trials: // the parent has made them
		case f.At <= m.At:
			b.past = append(b.past, f)
		case f.Kind != StopRequests:
			rest = append(rest, f)
		}
	}
	added, keepsRest := b.draw()
	for i := range added {
		f := &added[i]
		if f.At == 0 && m.When != "" {
			f.When, f.By = m.When, m.Replica
		}
		f.At += m.At
	}
	if !keepsRest {
		rest = nil
	}
	return &Plan{Network: p.Network, Faults: slices.Concat(b.past, added, rest)}
}

// draw returns the faults of the branch, and whether the later faults of the plan follow them.
func (b *fork) draw() (added []Fault, keepsRest bool) {
	const trialSpan = 2000 // milliseconds, enough for a rejoin or a new incarnation
	r := b.r
	checks := []Fault{{For: trialSpan, Kind: Trials, Replicas: b.own(), Draw: r.Uint64N(1 << 30)}, {Kind: Reseed, Draw: r.Uint64N(1 << 30)}}
	if r.IntN(3) == 0 {
		checks = append(checks, b.dependOn()...)
	}
	added = append(checks, b.move()...)
	if r.IntN(3) == 0 {
		added = append(added, delayed(b.shortly(), b.move())...)
	}
	if r.IntN(3) == 0 {
		added = append(added, delayed(oneOf(r, 0, b.shortly()), b.purge())...)
	}
	switch n := r.IntN(10); {
	case b.When != "" && (n < 2 || len(added) == len(checks)):
		return append(added, Fault{Kind: StopRequests}), false
	case n < 8:
		last := slices.MaxFunc(added, func(x, y Fault) int { return cmp.Compare(x.At, y.At) }).At
		stop := last + oneOf[int64](r, 100, 300, 600) + r.Int64N(100)
		return append(added, Fault{At: stop, Kind: StopRequests}), b.When == "" // the rare state may need the rest of the plan
	}
	return added, true
}

func delayed(ms int64, list []Fault) []Fault {
	for i := range list {
		list[i].At += ms
	}
	return list
}

// move draws a move. One in four aims at a random replica, since a rare state may matter only when another replica needs this one.
func (b *fork) move() []Fault {
	if b.r.IntN(4) == 0 {
		b.Replica = 1 + b.r.IntN(b.Replicas)
	}
	var draws []func(*fork) []Fault
	for _, m := range moves {
		draws = append(draws, slices.Repeat([]func(*fork) []Fault{m.draw}, m.weight)...)
	}
	return oneOf(b.r, draws...)(b)
}

func (b *fork) own() []int { return []int{b.Replica} }

// shortly returns a time in milliseconds, of a random order of magnitude.
func (b *fork) shortly() int64 { return 1 + b.r.Int64N(oneOf[int64](b.r, 3, 30, 300)) }

// victims returns the replica concerned, every replica beginning with it, or all the others.
func (b *fork) victims() []int {
	all := b.own()
	for id := 1; id <= b.Replicas; id++ {
		if id != b.Replica {
			all = append(all, id)
		}
	}
	if b.Replicas == 1 {
		return all
	}
	return oneOf(b.r, all[:1], all[:1], all[:1], all, all[1:])
}

// seal ends the incarnation where the run allows that. Elsewhere it cuts all power, which a partition must survive whole.
func (b *fork) seal() []Fault {
	if b.Seals {
		return []Fault{{Kind: Seal}}
	}
	return []Fault{{For: b.shortly(), Kind: PowerLoss, Replicas: pickReplicas(b.Replicas, b.Replicas, b.r)}}
}

func (b *fork) crash() []Fault {
	return []Fault{{For: b.shortly(), Kind: oneOf(b.r, PowerLoss, PowerLoss, ProcessCrash), Replicas: b.victims()}}
}

// crashAtCall crashes the replica within the work that it does next.
func (b *fork) crashAtCall() []Fault {
	f := crashAt("", b.victims(), 0, b.r)
	f.Call = 1 + b.r.IntN(oneOf(b.r, 4, 12, 40))
	return []Fault{f}
}

// failCalls fails some of the replica's next disk calls, and may crash it before it has made up for them.
func (b *fork) failCalls() []Fault {
	r := b.r
	rule := faultfs.New(oneOf(r, faultfs.FailBefore, faultfs.FailAfter, faultfs.NoSpace, faultfs.ShortWrite, faultfs.SyncForget))
	rule.Nth, rule.Times = 1+r.IntN(oneOf(r, 3, 12)), oneOf(r, 1, 1, 2, 0)
	if rule.Action == faultfs.ShortWrite {
		rule.Arg = r.IntN(oneOf(r, 80, 320, 1280))
	}
	if r.IntN(2) == 0 {
		rule.Label, rule.Nth = oneOf(r, sim.StorageParts...), 1+r.IntN(2)
	}
	failure := Fault{For: 20 + b.shortly(), Kind: DiskFault, Replicas: b.own(), Rule: rule.String()}
	if r.IntN(2) == 0 {
		return []Fault{failure}
	}
	return []Fault{failure, {At: failure.For - 1, For: b.shortly(), Kind: oneOf(r, PowerLoss, ProcessCrash), Replicas: b.own()}}
}

func (b *fork) corrupt() []Fault {
	draw := oneOf(b.r, drawCorruption, drawCorruption, drawDamage, drawDamage, drawLoss)
	f := draw(b.Replicas, 0, b.r)
	f.Replicas = b.own()
	return []Fault{f}
}

func (b *fork) cutOff() []Fault {
	f := draw(Partition, All, b.Replicas, 0, b.r)
	f.Replicas = b.own()
	return []Fault{f}
}

func (b *fork) slowDown() []Fault { return []Fault{draw(Storm, All, b.Replicas, 0, b.r)} }

// repeatMessages lets messages of earlier stages meet the state. A single replica sends none.
func (b *fork) repeatMessages() []Fault {
	if b.Replicas == 1 {
		return b.failCalls()
	}
	return []Fault{{Kind: RepeatMessages, Replicas: b.own(), Draw: b.r.Uint64N(1 << 30)}}
}

// dependOn leaves a minority of other machines down, so that no op commits without the replica concerned.
func (b *fork) dependOn() (list []Fault) {
	others := slices.DeleteFunc(pickReplicas(b.Replicas, b.Replicas, b.r), func(id int) bool { return id == b.Replica })
	for _, id := range others[:(b.Replicas-1)/2] {
		list = append(list, Fault{Kind: StayDown, Replicas: []int{id}})
	}
	return list
}

// purge has the clients send up to three purges in a row.
func (b *fork) purge() []Fault { return slices.Repeat([]Fault{{Kind: PurgeNext}}, 1+b.r.IntN(3)) }

// changeLeader lets the replica lead, so that clients and followers depend on its state, or crashes the leader.
func (b *fork) changeLeader() []Fault {
	return []Fault{oneOf(b.r, Fault{For: 30, Kind: Elect, Replicas: b.own()}, Fault{For: 300, Kind: ProcessCrash, Replicas: []int{0}})}
}

// repeatPast repeats the last faults, which have probably led to the rare state.
func (b *fork) repeatPast() []Fault {
	list := slices.DeleteFunc(byTime(b.past), func(f Fault) bool { return f.Kind == StopRequests || f.Kind == Reseed })
	return b.aim(list[max(0, len(list)-1-b.r.IntN(3)):])
}

// borrow takes some consecutive faults from a new plan.
func (b *fork) borrow() []Fault {
	list := byTime(b.other(oneOf(b.r, "", "", Aimed, Aimed, Aimed, Rare, Rare, Rare, All, Dense)).Faults)
	if len(list) == 0 {
		return nil
	}
	list = list[oneOf(b.r, 0, b.r.IntN(len(list))):]
	return b.aim(list[:min(len(list), 1+b.r.IntN(4))])
}

// aim moves the first of some faults to the branch, and usually to the replica concerned. The others keep their distance
// from it, up to a limit, and their relation to its replica.
func (b *fork) aim(list []Fault) []Fault {
	const maxDistance = 600 // milliseconds
	if len(list) == 0 {
		return nil
	}
	first, from := list[0], b.Replica
	if len(first.Replicas) > 0 && b.r.IntN(4) > 0 {
		from = first.Replicas[0]
	}
	var out []Fault
	for _, f := range list {
		f.At, f.When, f.By, f.Replicas = f.At-first.At, "", 0, slices.Clone(f.Replicas)
		for i, id := range f.Replicas {
			switch {
			case id == from:
				f.Replicas[i] = b.Replica
			case id == b.Replica && from != 0:
				f.Replicas[i] = from
			}
		}
		if f.At <= maxDistance {
			out = append(out, f)
		}
	}
	return out
}

func byTime(list []Fault) []Fault {
	return slices.SortedStableFunc(slices.Values(list), func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
}
