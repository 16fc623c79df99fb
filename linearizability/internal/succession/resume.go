package succession

import (
	"purgelab/linearizability/history"
	"purgelab/model/op"
)

// A partition that has lost its op numbers goes on in a history as a new partition p, which has no messages.

// Resume begins the history of p with the purge that has led to the given position, if there was one.
func Resume(h *history.Recorder, at int64, p op.Partition, start op.Position) {
	if start.Generation > 0 {
		h.Invoke(Process(p), at, &op.Request{Kind: op.Purge, Partition: p, Intent: start.Generation})
		h.Answer(Process(p), at, &op.Reply{Position: start})
	}
}

// CarryPurge records that an earlier purge may still take effect in p. Its intent is 0 if that is not known.
func CarryPurge(h *history.Recorder, at int64, p op.Partition, intent op.Generation) {
	h.Invoke(Process(p), at, &op.Request{Kind: op.Purge, Partition: p, Intent: intent})
	h.Unknown(Process(p), at, intent, "its partition lost its op numbers")
}
