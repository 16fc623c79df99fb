package replica

import (
	"cmp"
	"fmt"

	"purgelab/impl/replica/internal/session"
	"purgelab/model/op"
)

// Limits of one request. A replica answers BadRequest to a request beyond them, before it
// proposes anything. They do not apply to ops that a journal already holds.
const (
	// MaxAppendMessages is the number of messages in one append.
	MaxAppendMessages = 1 << 20
	// MaxAppendBytes is the total size of the payloads of one append.
	MaxAppendBytes = 64 << 20
)

// MaxBookmarks is the default number of bookmarks of a partition at which its leader answers PolicyViolation to a
// request that may create another. Replicas apply the log without that limit, so they agree with releases that lack it.
const MaxBookmarks = 1 << 17

// CheckLimits returns an error that names the limit which a request exceeds, or nil.
func CheckLimits(req *op.Request) error {
	if n := len(req.Payloads); n > MaxAppendMessages {
		return fmt.Errorf("the request has %d messages; the limit is %d", n, MaxAppendMessages)
	}
	size := 0
	for _, p := range req.Payloads {
		size += len(p)
	}
	if size > MaxAppendBytes {
		return fmt.Errorf("the request has %d bytes of payloads; the limit is %d", size, MaxAppendBytes)
	}
	return nil
}

// setsBookmark reports whether req may create the bookmark of its key.
func setsBookmark(req *op.Request) bool {
	return req.Kind == op.StoreBookmark || req.Kind == op.Poll && req.AutoCommit
}

// admitBookmark returns OK if the leader may propose req without exceeding the limit of bookmarks, and otherwise the
// code of its refusal.
func (m *member) admitBookmark(req *op.Request) op.Code {
	known := m.knowsUnapplied()
	if _, exists := m.eng.Bookmark(req.Key); exists && known {
		return op.OK
	}
	room := cmp.Or(m.cfg.Bookmarks, MaxBookmarks) - m.eng.CountBookmarks()
	if m.mostUnapplied() < room {
		return op.OK
	}
	if !known {
		return op.NotReady
	}
	if status, _ := m.sessions.Check(req); status != session.Fresh {
		return op.OK // it changes nothing, and its session has the answer
	}
	pending := m.pendingBookmarks()
	switch {
	case pending[req.Key], len(pending) < room:
		return op.OK
	case room > 0: // some of the pending requests may fail
		return op.Transient
	}
	return op.PolicyViolation
}

// pendingBookmarks returns the keys whose bookmarks do not exist, and may be created by a pending proposal.
func (m *member) pendingBookmarks() map[op.Key]bool {
	keys := map[op.Key]bool{}
	for _, x := range m.proposer.pending {
		req := &x.c.Request
		if !setsBookmark(req) {
			continue
		}
		if _, exists := m.eng.Bookmark(req.Key); !exists {
			keys[req.Key] = true
		}
	}
	return keys
}
