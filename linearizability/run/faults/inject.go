package faults

import (
	"math/rand/v2"

	"purgelab/impl/sim"
)

// Injection executes a plan on a cluster. It counts only the faults that took effect, such
// as a partition that dropped a message or a crash that hit a running machine.
type Injection struct {
	// Requests, if not nil, takes the faults of the kinds StopRequests and PurgeNext.
	Requests Requests

	c       *sim.Cluster
	plan    *Plan
	effect  map[Kind]int
	notify  func()
	base    sim.DiskSpeed
	open    []*repair
	stopped bool
}

// Requests is the workload of a run, as far as a plan can change it.
type Requests interface {
	Stop()
	PurgeNext()
}

// repair holds the action that undoes one injected fault.
type repair struct {
	undo func()
	done bool
}

// Inject schedules the faults of plan p on cluster c. notify, if not nil, is called whenever a fault
// begins or ends. The cluster needs the options of Plan.Prepare.
func Inject(c *sim.Cluster, p *Plan, notify func()) *Injection {
	in := &Injection{c: c, plan: p, effect: map[Kind]int{}, notify: notify, base: c.Faults.DiskSpeed()}
	c.Links.Set(p.Network)
	for i := range p.Faults {
		f := &p.Faults[i]
		c.After(f.At*sim.Millisecond, func() { in.await(f) })
		if f.Kind == RotAtRest {
			in.keepCopies(f)
		}
	}
	return in
}

// Effects counts the faults of a kind that took effect.
func (in *Injection) Effects(k Kind) int { return in.effect[k] }

// Stop cancels the rest of the plan and repairs all active faults.
func (in *Injection) Stop() {
	in.stopped = true
	for _, r := range in.open {
		r.run()
	}
	in.c.Heal()
}

func (in *Injection) countEffect(k Kind) { in.effect[k]++ }

func (in *Injection) changed() {
	if in.notify != nil {
		in.notify()
	}
}

func (r *repair) run() bool {
	if r.done {
		return false
	}
	r.done = true
	r.undo()
	return true
}

// scheduleRepair calls undo when the fault's duration is over, unless Stop has already done so.
func (in *Injection) scheduleRepair(f *Fault, undo func()) {
	r := &repair{undo: undo}
	in.open = append(in.open, r)
	in.c.After(f.For*sim.Millisecond, func() {
		if r.run() {
			in.changed()
		}
	})
}

// replicas returns the IDs of the replicas that a fault targets. It resolves the ID 0 to the
// current leader, or to replica 1 if there is no leader.
func (in *Injection) replicas(f *Fault) []int {
	out := make([]int, 0, len(f.Replicas))
	for _, id := range f.Replicas {
		if id == 0 {
			id = max(1, in.c.Leader(in.c.Latest(0)))
		}
		out = append(out, id)
	}
	return out
}

// await begins a fault whose time has come, or lets it wait for its cue.
func (in *Injection) await(f *Fault) {
	if f.When == "" {
		in.begin(f)
		return
	}
	in.c.AtCue(f.When, f.By, func() { in.begin(f) })
}

func (in *Injection) begin(f *Fault) {
	k := f.Kind.spec()
	if in.stopped && !k.harmless {
		return
	}
	if k.inject != nil {
		k.inject(in, f, in.replicas(f))
	}
	if !k.harmless {
		in.changed()
	}
}

func (in *Injection) partition(f *Fault, ids []int) { in.cut(f, in.linksAcross(ids, f.OneWay)) }

func (in *Injection) isolate(f *Fault, ids []int) {
	var links [][2]int
	for _, id := range ids {
		if f.OneWay != "out" {
			links = append(links, [2]int{0, id})
		}
		if f.OneWay != "in" {
			links = append(links, [2]int{id, 0})
		}
	}
	in.cut(f, links)
}

func (in *Injection) slowDisks(f *Fault, _ []int) {
	slow := in.base
	slow.Slow = 0.3
	in.c.Faults.SetDiskSpeed(slow)
	before := in.c.Effects.SlowSyncs
	in.scheduleRepair(f, func() {
		in.c.Faults.SetDiskSpeed(in.base)
		if in.c.Effects.SlowSyncs > before {
			in.countEffect(SlowDisk)
		}
	})
}

func (in *Injection) crash(f *Fault, ids []int) {
	if in.c.Crash(ids, f.Kind == PowerLoss, f.For*sim.Millisecond) > 0 {
		in.countEffect(f.Kind)
	}
	in.scheduleRepair(f, func() {})
}

func (in *Injection) crashAmidTopic(f *Fault, ids []int) {
	in.c.Faults.CrashAmidTopic(ids[0], f.Power, f.For*sim.Millisecond, f.Within*sim.Millisecond, func() {
		in.countEffect(CrashAmid)
		in.changed()
	})
}

func (in *Injection) dropProposals(f *Fault, ids []int) {
	in.scheduleRepair(f, in.c.Faults.DropProposals(ids[0], in.once(DropProposals)))
}

// elect transfers the leadership to a replica. That counts as an effect if the replica has taken over partition 0 when
// the fault ends.
func (in *Injection) elect(f *Fault, ids []int) {
	id, before := ids[0], in.c.Leader(in.c.Latest(0))
	in.c.Elect(id)
	in.scheduleRepair(f, func() {
		if before != id && in.c.Leader(in.c.Latest(0)) == id {
			in.countEffect(Elect)
		}
	})
}

// crashAtCall crashes the first machine in ids when it makes the disk call that f selects by label
// and count. The other machines in ids crash at the same moment.
func (in *Injection) crashAtCall(f *Fault, ids []int) {
	down := f.For * sim.Millisecond
	hit := false
	a := sim.Aim{Label: f.Label, Nth: f.Call, After: f.After, Power: f.Power, Down: down}
	others := func() {
		if !in.stopped {
			in.c.Crash(ids[1:], f.Power, down)
		}
	}
	a.Hit = func() {
		hit = true
		in.countEffect(CrashAt)
		in.c.After(0, others)
		in.changed()
	}
	if f.Again > 0 {
		a.Again = &sim.Aim{Nth: f.Again, After: f.After, Power: f.Power, Down: down, Hit: func() { in.countEffect(CrashAt) }}
	}
	drop := in.c.Faults.AimAt(ids[0], a)
	if f.Within == 0 {
		return
	}
	in.c.After(f.Within*sim.Millisecond, func() {
		if hit || in.stopped {
			return
		}
		drop()
		a.Label, a.Nth = "", 1
		in.c.Faults.AimAt(ids[0], a)
	})
}

// linksAcross returns the directed network links between the replicas ids and all other replicas.
func (in *Injection) linksAcross(ids []int, oneWay string) [][2]int {
	inside := map[int]bool{}
	for _, id := range ids {
		inside[id] = true
	}
	var links [][2]int
	for a := 1; a <= in.c.Options().Replicas; a++ {
		for b := 1; b <= in.c.Options().Replicas; b++ {
			if inside[a] && !inside[b] && oneWay != "in" || !inside[a] && inside[b] && oneWay != "out" {
				links = append(links, [2]int{a, b})
			}
		}
	}
	return links
}

// cut disconnects the given network links for the duration of fault f. The run's fault statistics
// include the fault only if it caused a message to be dropped.
func (in *Injection) cut(f *Fault, links [][2]int) {
	count := func() (n uint64) {
		for _, l := range links {
			n += in.c.Links.Dropped(l[0], l[1])
		}
		return n
	}
	before := count()
	for _, l := range links {
		in.c.Links.Cut(l[0], l[1])
	}
	in.scheduleRepair(f, func() {
		for _, l := range links {
			in.c.Links.Mend(l[0], l[1])
		}
		if count() > before {
			in.countEffect(f.Kind)
		}
	})
}

func (in *Injection) repeatMessages(f *Fault, ids []int) {
	if in.c.Links.RepeatMessages(ids[0], rand.New(rand.NewPCG(f.Draw, 0))) > 0 {
		in.countEffect(RepeatMessages)
	}
}

func (in *Injection) storm(f *Fault, _ []int) {
	before := in.c.Effects
	in.c.Links.Set(*f.Network)
	in.scheduleRepair(f, func() {
		in.c.Links.Set(in.plan.Network)
		e := in.c.Effects
		if e.Lost > before.Lost || e.Duplicated > before.Duplicated || e.Slowed > before.Slowed {
			in.countEffect(Storm)
		}
	})
}

// Plan returns the plan that is being executed.
func (in *Injection) Plan() *Plan { return in.plan }
