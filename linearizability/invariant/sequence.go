package invariant

import "purgelab/model/op"

// Promises sets whether messages and bookmarks must survive a power loss on all machines.
func (c *Checker) Promises(messages, bookmarks bool) { c.promises = [2]bool{messages, bookmarks} }

// Sound declares that the disks of this run never lose synced data.
func (c *Checker) Sound() { c.sound = true }

// SequenceLost implements sim.Sequences. It is called when a power loss on all machines has made a
// partition's log indexes start over. Because the indexes now repeat, the checker tracks partition
// number "from" afresh as partition number "to", and carries over only each replica's purge
// progress. The loss of messages and consumer offsets is a violation only if the durability policy
// promised to keep them.
func (c *Checker) SequenceLost(at int64, from, to op.Partition, g op.Generation) {
	c.now = at
	p, next := c.parts[from], c.parts[to]
	if end := p.clients.end(g); c.promises[0] && end > 0 {
		c.report(p, 0, "AckDurable", "a power loss on all machines lost the acknowledged messages of generation %d up to offset %d", g, end-1)
	}
	if b := p.clients.stored; c.promises[1] && b.Incarnation != 0 && b.Generation == g {
		c.report(p, 0, "AckDurable", "a power loss on all machines lost the acknowledged bookmark %s", b)
	}
	if c.resets == nil {
		return
	}
	for i := range c.resets[from].replicas {
		old := &c.resets[from].replicas[i]
		c.resets[next.id].replicas[i] = resetReplica{
			renumbered: true, reset: old.reset, synced: max(old.synced, g), cleaned: old.cleaned, done: old.done,
		}
	}
}
