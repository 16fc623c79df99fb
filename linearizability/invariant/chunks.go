package invariant

import (
	"slices"

	"purgelab/impl/replica"
	"purgelab/impl/segment"
	"purgelab/model/op"
)

// Transfers returns the additional properties that are checked in runs with state transfers. It
// omits PurgedNeverTravels (no snapshot carries a purged message) for the reset-record design,
// whose replicas do not agree on which messages a purge removed.
func Transfers(d replica.Design) []string {
	if d == replica.ResetRecord {
		return Installs
	}
	return append(slices.Clone(Installs), "PurgedNeverTravels")
}

// Served checks a snapshot chunk that a replica sends. It must hold no message that the
// sender has already purged or deleted.
func (c *Checker) Served(at int64, id int, part op.Partition, chunk []byte) {
	p := c.parts[part]
	last := p.replicas[id].last
	if c.resets != nil || int(last) >= len(p.ops) || p.ops[last].did.kind == "" {
		return
	}
	c.now = at
	sent, err := segment.Messages(chunk)
	if err != nil {
		c.report(p, id, "PurgedNeverTravels", "sent an unreadable snapshot chunk: %v", err)
		return
	}
	now := p.ops[last].after
	for _, m := range sent {
		switch purged := p.boundary(now.gen); {
		case m.Op <= purged:
			c.report(p, id, "PurgedNeverTravels", "sent the message of op %d in a snapshot after applying op %d, although op %d had purged it", m.Op, last, purged)
		case m.Offset < now.start:
			c.report(p, id, "PurgedNeverTravels", "sent offset %d in a snapshot after applying op %d, although the log starts at %d", m.Offset, last, now.start)
		default:
			continue
		}
		return
	}
}
