package replica

import (
	"purgelab/impl/raftlog"
	"purgelab/model/op"
)

// Durability says when a replica's copy of an op counts toward the quorum.
type Durability uint8

const (
	// Persisted counts it after an fsync. Acknowledged ops survive any power loss.
	Persisted Durability = iota
	// Replicated counts it when the write returns. Acknowledged ops survive process
	// crashes, but not a power loss of a quorum.
	Replicated
)

var durabilityNames = []string{"persisted", "replicated"}

func (d Durability) String() string { return durabilityNames[d] }

// ParseDurability is the inverse of String.
func ParseDurability(s string) (Durability, error) {
	i, err := parseName("durability", s, durabilityNames)
	return Durability(i), err
}

// Policy sets the durability of a partition's two kinds of data. They share one log, so
// a persisted op also persists every op before it.
type Policy struct{ Messages, Bookmarks Durability }

// of returns the durability of a request. Registrations and deletions of records count
// as messages. A purge affects both kinds, so it gets the stricter durability.
func (p Policy) of(req *op.Request) Durability {
	switch req.Kind {
	case op.StoreBookmark, op.DeleteBookmark, op.Poll:
		return p.Bookmarks
	case op.Purge:
		return min(p.Messages, p.Bookmarks)
	}
	return p.Messages
}

// acksBeforeSync reports whether a power loss can lose acknowledged ops.
func (p Policy) acksBeforeSync() bool { return p != (Policy{}) }

// replicatedMark precedes the command of an op that is acknowledged without an fsync, so
// that the entry itself tells any replica its durability. It is CBOR's null, with which
// no command begins.
const replicatedMark = 0xf6

// persisted returns the predicate for consensus.Config.Persisted. The empty entry that
// begins a term needs no fsync.
func (p Policy) persisted() func(*raftlog.Entry) bool {
	if !p.acksBeforeSync() {
		return nil
	}
	return func(e *raftlog.Entry) bool { return len(e.Data) > 0 && e.Data[0] != replicatedMark }
}
