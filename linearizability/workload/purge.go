package workload

import "purgelab/model/op"

// samplePurge generates a purge. One in four is conditional on an expected end position. The
// cluster assigns the purge's generation later.
func samplePurge(w *Workload, p *partition) *op.Request {
	r := &op.Request{Kind: op.Purge, Partition: p.id}
	if !w.unconditional && w.rand.IntN(4) == 0 {
		r.Expected = w.expected(p)
	}
	return r
}

// fillFirst returns the request to send in place of r. It turns three purges in four into an append if the
// log is empty, then a valid bookmark, and then the purge.
func (w *Workload) fillFirst(p *partition, r *op.Request) *op.Request {
	if !p.purgeDue && (r.Kind != op.Purge || w.rand.IntN(4) == 0) {
		return r
	}
	switch p.purgeDue = true; {
	case p.start >= p.end:
		return sampleAppend(w, p)
	case !p.marked:
		p.marked = true
		store := sampleStore(w, p)
		store.At = p.latest
		store.At.Offset = p.end - 1
		return store
	}
	p.purgeDue, p.marked = false, false
	return samplePurge(w, p)
}

// learnPurge remembers the last position before the purge, for reuse as a stale position.
func learnPurge(w *Workload, p *partition, reply *op.Reply) {
	if reply.Code != op.OK {
		return
	}
	last := p.latest
	last.Offset = max(0, p.end-1)
	w.keep(p, last)
	p.see(reply.Position, reply.Position.Offset, reply.Position.Offset)
}

// Quiet returns the final reads of a run: the start and end offsets, all messages and every bookmark
// of each partition. The caller may have to continue a poll from where it ended.
func (w *Workload) Quiet() []*op.Request {
	var out []*op.Request
	for i := range w.partitions {
		id := w.partitions[i].id
		out = append(out,
			&op.Request{Kind: op.ListOffsets, Partition: id, Which: op.EarliestOffset},
			&op.Request{Kind: op.ListOffsets, Partition: id, Which: op.LatestOffset},
			&op.Request{Kind: op.Poll, Partition: id, Strategy: op.First, Max: 1 << 20})
		for n := range w.o.Keys {
			out = append(out, &op.Request{Kind: op.GetBookmark, Partition: id, Key: w.nthKey(n)})
		}
	}
	return out
}
