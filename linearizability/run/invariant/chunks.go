package invariant

import (
	"purgelab/impl/storage/segment"
	"purgelab/model/op"
)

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
		c.report(p, id, "PurgedNeverTravels", "chunk-unreadable", "sent an unreadable snapshot chunk: %v", err)
		return
	}
	now := p.ops[last].after
	for _, m := range sent {
		switch purged := p.boundary(now.gen); {
		case m.Op <= purged:
			c.report(p, id, "PurgedNeverTravels", "chunk-has-purged-message",
				"sent the message of op %d in a snapshot after applying op %d, although op %d had purged it", m.Op, last, purged)
		case m.Offset < now.start:
			c.report(p, id, "PurgedNeverTravels", "chunk-has-deleted-message",
				"sent offset %d in a snapshot after applying op %d, although the log starts at %d", actual(m.Offset), last, expected(now.start))
		default:
			continue
		}
		return
	}
}
