package traces

import (
	"slices"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// absent returns the offset with which the trace reports that a lookup found nothing.
func (h Header) absent() op.Offset {
	if h.Version >= ExactVersion {
		return -1
	}
	return 0
}

// isLookup reports whether e answers a read that may find nothing: that of a bookmark, or of the
// offset at a timestamp.
func isLookup(e observe.Event) bool {
	return e.Action == Answer && (e.Kind == "get-bookmark" || e.Kind == "list-offsets")
}

// Ambiguous reports whether the trace has a reply that can mean either offset 0 or no offset.
// Validation accepts both readings. A trace of ExactVersion or later has no such reply.
func (t *Trace) Ambiguous() bool {
	return t.Header.absent() == 0 && slices.ContainsFunc(t.Lines, func(l Line) bool { return isLookup(l.Event) && l.Offset == 0 })
}
