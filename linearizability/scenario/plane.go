package scenario

import (
	"fmt"

	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// When replicas can lose acknowledged writes, a metadata plane decides when a partition
// continues in a new incarnation, and from which log. Purge intents bypass it: see intend.

// incarnations is what a partition's world knows of them.
type incarnations struct {
	latest op.Incarnation
	ending op.Incarnation // the last one that is to end
	began  op.Incarnation // the last one in which a replica was
	// begins are those to come, as the history has them; the first was invoked.
	begins []*op.Request
	forced bool // an operator did not wait for all
}

// tick lets time pass for the plane, and machines do what it has decided.
func (c *cluster) tickPlane() {
	for id := 1; id <= c.s.Replicas; id++ {
		for _, w := range c.all {
			w.stands(w.nodes[id])
		}
		must(c.plane.Tick(id))
	}
	c.follow()
}

// stands tells the plane's replica of a machine how its replica of a partition does.
func (w *world) stands(n *node) {
	if n.member == nil {
		return
	}
	now := host.Standing(n.member.Standing())
	if n.stood != nil && *n.stood == now {
		return
	}
	n.stood = &now
	w.plane.Report(n.ID, w.id, n.incarnation, now)
}

// follow makes machines do what the plane has decided.
func (c *cluster) follow() {
	for c.plane.Changed {
		c.plane.Changed = false
		for _, w := range c.all {
			for _, n := range w.nodes[1:] {
				w.note(w.decided(n))
				w.obey(n)
			}
		}
	}
}

// decided is what the plane's replica of a machine knows of this partition.
func (w *world) decided(n *node) *meta.Partition {
	return w.plane.Partition(n.ID, w.id)
}

func (w *world) obey(n *node) {
	p := w.decided(n)
	switch {
	case !n.up:
	case p.Incarnation > n.incarnation:
		w.boot(n)
	case p.Sealed && !n.sealed && n.member != nil:
		n.sealed = true
		w.step(n, replica.Input{Seal: true})
	}
}

// note records which incarnations are to end: to the history each that follows one is
// an operation that lasts until some replica is where it begins.
func (w *world) note(p *meta.Partition) {
	w.latest = max(w.latest, p.Incarnation)
	for w.ending < host.Ending(p) {
		w.ending++
		q := &op.Request{Kind: op.NewIncarnation, Partition: w.shard, MayLose: host.MayLose(w.policy)}
		if w.begins = append(w.begins, q); len(w.begins) == 1 {
			w.rec.Invoke(worldProcess-int(w.shard), w.now, q)
		}
	}
	if p.Source.Forced && !w.forced {
		// What an operator gives up is known only when he does.
		w.forced = true
		w.begins[len(w.begins)-1].MayLose |= op.LosesSynced
		w.watch.Forced(w.shard)
	}
}

// beginning: a replica is where an incarnation begins.
func (w *world) beginning(e *observe.Event) {
	i := op.Incarnation(e.Count)
	if i <= w.began {
		return
	}
	w.began, w.committed = i, e.Op
	reply := host.IncarnationReply(e)
	w.rec.Answer(worldProcess-int(w.shard), w.now, &reply)
	if w.begins = w.begins[1:]; len(w.begins) > 0 {
		w.rec.Invoke(worldProcess-int(w.shard), w.now, w.begins[0])
	}
}

// ran looks at a replica that was opened, or that has just got its base: then what is
// left of older incarnations goes.
func (w *world) ran(n *node) {
	v := n.member.View()
	if n.copying = v.Copying; v.Copying || v.Sealed {
		return
	}
	n.shift = max(v.Base, 1) - 1
	w.watch.Booted(w.now, n.ID, w.shard, n.member)
	if w.plane == nil {
		return
	}
	fs := n.Disk.FS()
	for i := op.Incarnation(1); i < n.incarnation; i++ {
		if err := host.RemoveAll(fs, "scenario", host.Dir(w.id, i)); err != nil {
			w.stopped(n, err)
			return
		}
	}
}

// force is an operator who does not wait for those who have not answered.
func (w *world) force() string {
	ending := w.latest
	for w.plane.Leader() == 0 {
		w.tickPlane()
	}
	reply, err := w.plane.Force(w.id, ending)
	must(err)
	w.follow()
	if r := reply.Results[0]; r.Code != op.OK {
		return r.Code.String()
	} else {
		return fmt.Sprintf("incarnation %d", r.Incarnation)
	}
}

// replace gives a machine without power an empty disk for its partitions.
func (c *cluster) replace(n *node) {
	c.down(n, host.PowerLoss(nil))
	n.Disk = crashfs.New()
}
