package history

import "purgelab/model/op"

// HasPosition reports whether reply p, to a request of the given kind, should carry a position.
// Only a success or the reply "gone" (the messages were removed) can.
func HasPosition(kind op.Kind, p *op.Reply) bool {
	if p.Code != op.OK && p.Code != op.Gone {
		return false
	}
	switch kind {
	case op.Append, op.Poll, op.DeleteRecords, op.Purge:
		return true
	case op.GetBookmark, op.ListOffsets:
		return p.Found
	}
	return false
}

// HasBounds reports whether an error reply with this code carries the log's start and end.
func HasBounds(c op.Code) bool { return c.HasBounds() }
