package invariant

import (
	"slices"

	"purgelab/model/op"
)

// Promises tells the checker which durability to enforce: whether messages, and whether consumer
// offsets, must survive when all machines lose power at once.
func (c *Checker) Promises(messages, bookmarks bool) { c.promises = [2]bool{messages, bookmarks} }

// Sound declares that the disks of this run never lose synced data.
func (c *Checker) Sound() { c.sound = true }

// SequenceLost is called when all machines have lost power and a partition's log indexes start
// over. It reports lost messages and consumer offsets if the durability policy promised to keep
// them. It implements sim.Sequences.
//
// The new indexes would collide with those already recorded. So the checker tracks the partition
// under a new ID, the second of the two given, and carries over only each replica's purge progress.
// recorded has the generation of the last purge on each readable disk.
func (c *Checker) SequenceLost(at int64, from, to op.Partition, recorded ...op.Generation) {
	c.now = at
	p, next := c.parts[from], c.parts[to]
	var g op.Generation
	if len(recorded) > 0 {
		g = slices.Max(recorded)
		shown := max(p.resumesIn, p.clients.now.gen, p.clients.removals.all.Generation)
		next.resumesIn = max(slices.Min(recorded), min(shown, g))
	}
	if c.promises != [2]bool{true, true} {
		c.occurred(scope{cause: journalLost, partition: from, gen: g}, at)
	}
	if end := p.clients.end(g); c.promises[0] && end > 0 {
		c.report(p, wholeCluster, "AckDurable", "restart-loses-messages",
			"a power loss on all machines lost the acknowledged messages of generation %d up to offset %d", g, end-1)
	}
	if b := p.clients.stored; c.promises[1] && b.Incarnation != 0 && b.Generation == g {
		c.report(p, wholeCluster, "AckDurable", "restart-loses-bookmark", "a power loss on all machines lost the acknowledged bookmark %s", b)
	}
	if c.resets == nil {
		return
	}
	for i := range c.resets[from].replicas {
		old := &c.resets[from].replicas[i]
		c.resets[next.id].replicas[i] = resetReplica{
			renumbered: true, reset: old.reset, synced: max(old.synced, g), cleaned: old.cleaned, done: old.done,
		}
		o := &c.resets[from].origins[i]
		c.resets[next.id].origins[i].beforeRenumbering = slices.Concat(o.beforeRenumbering, o.stored)
	}
}

// ResumesIn returns the lowest generation that a partition may show after SequenceLost has given it the ID p. A purge
// counts if every disk has it, or if one has and a client has seen its generation. Any other may take effect later:
// if only replica 1 has made purge 5 and has told nobody, replicas 2 and 3 may first serve generation 4.
func (c *Checker) ResumesIn(p op.Partition) op.Generation { return c.parts[p].resumesIn }
