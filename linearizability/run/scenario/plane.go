package scenario

import (
	"fmt"

	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// When replicas can lose acknowledged writes, a metadata plane decides when a partition
// continues in a new incarnation, and from which log. Purge intents bypass it.

// tickPlane advances the cluster's metadata group by one tick and applies its decisions.
func (c *cluster) tickPlane() {
	must(c.TickPlane())
	c.follow()
}

// follow makes every machine act on its copy of the cluster metadata: it reboots the replicas whose
// partition has a newer incarnation, and stops those whose incarnation has been ended.
func (c *cluster) follow() {
	for c.Plane.Changed {
		c.Plane.Changed = false
		for _, w := range c.all {
			for _, n := range w.nodes[1:] {
				p := w.Planned(n.ID)
				w.recordEnds(p)
				if n.up && n.Outdated(p) {
					w.boot(n)
				} else {
					must(n.FollowSeal(p))
				}
			}
		}
	}
}

// recordEnds writes an end-of-incarnation event to the client history for each incarnation of the
// partition that has newly ended. p is the partition's current metadata.
func (w *partition) recordEnds(p *meta.Partition) {
	w.latest = max(w.latest, p.Incarnation)
	for ended := range w.NewlyEnded(p) {
		w.succession.End(&w.rec, w.now, w.shard, ended, host.MayLose(w.policy))
	}
	if p.Source.Forced && !w.forced {
		w.forced = true
		w.succession.Force(w.shard)
		w.watch.Forced(w.shard)
	}
}

// started is called when replica n may have become ready: after a boot, and after each step of
// copying another replica's log to recover from data loss. It does nothing until such a copy is
// complete. It then checks the replica's invariants, and deletes the files of the partition's earlier
// incarnations.
func (w *partition) started(n *node) {
	if !n.Inspect() {
		return
	}
	w.watch.Booted(w.now, n.ID, w.shard, n.Replica)
	if w.Plane == nil {
		return
	}
	fs := n.Disk.FS()
	for i := op.Incarnation(1); i < n.Incarnation; i++ {
		if err := host.RemoveAll(fs, "scenario", host.Dir(w.Partition, i)); err != nil {
			w.stopped(n, err)
			return
		}
	}
}

// force acts as an operator who restarts the partition without waiting for all replicas.
func (w *partition) force() string {
	ending := w.latest
	for w.Plane.Leader() == 0 {
		w.tickPlane()
	}
	reply, err := w.Plane.Force(w.Partition, ending)
	must(err)
	w.follow()
	r := reply.Results[0]
	if r.Code != op.OK {
		return r.Code.String()
	}
	return fmt.Sprintf("incarnation %d", r.Incarnation)
}

// replace powers a machine off and gives it an empty disk.
func (c *cluster) replace(n *node) {
	c.down(n, host.PowerLoss(nil))
	n.Disk = crashfs.New()
}
