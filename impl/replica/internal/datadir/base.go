package datadir

import (
	"errors"

	"purgelab/impl/journal"
	"purgelab/impl/raftlog"
	"purgelab/impl/record"
	"purgelab/model/op"
)

// The base is the log that a new incarnation inherits. A replica copies it before it
// takes part in consensus, and makes it durable in this order:
//
//	a snapshot in the data directory   only if the inherited log was compacted
//	<dir>/base-log/                    a journal of the inherited ops above the snapshot
//	<dir>/base                         the spans; the copy is complete once this exists
//
// A crash leaves a partial copy, which is resumed. A corrupt partial copy is
// discarded, since the replica has not promised anything yet.

// Span is a range of ops that one earlier incarnation wrote. The log that an incarnation inherits
// consists of such spans, and op numbers continue from one span to the next.
type Span struct {
	_           struct{} `cbor:",toarray"`
	Incarnation op.Incarnation
	// Last is the last op of the span. Agreed is the last op that its source knew to be
	// committed.
	Last, Agreed op.Number
}

// Shift returns the number to add to a raft index to get its op number. Raft indexes restart in each
// incarnation, while op numbers continue from the log inherited from earlier incarnations. spans are
// the op ranges of that log. Raft index 1, which has no entry, maps to its last op.
func Shift(spans []Span) op.Number {
	if len(spans) == 0 {
		return 0
	}
	return spans[len(spans)-1].Last - journal.Bootstrap
}

func (d *Dir) baseFile() string    { return d.Path + "/base" }
func (d *Dir) baseLogPath() string { return d.Path + "/base-log" }

// ReadBase returns which earlier incarnation wrote which part of the inherited log. complete is
// false if the file "base" is missing, which means that the log has not been fully copied.
func (d *Dir) ReadBase() (spans []Span, complete bool, err error) {
	answer, err := d.readRecord(d.baseFile(), &spans)
	return spans, answer == record.Value, err
}

// CompleteBase writes the file "base", which records that the log inherited from the previous
// incarnation is fully copied. That copy must already be fsynced.
func (d *Dir) CompleteBase(spans []Span) error {
	return d.writeRecord("replica.base", d.baseFile(), spans)
}

// OpenBaseLog opens the copy of the log inherited from the previous incarnation, and creates it if
// it does not exist.
func (d *Dir) OpenBaseLog() (*journal.Journal, error) { return d.openJournal(d.baseLogPath()) }

// ResetBaseLog discards a partial copy of the log inherited from the previous incarnation, and
// returns an empty log. It needs no fsync of its own: creating the new log makes the removal
// durable.
func (d *Dir) ResetBaseLog() (*journal.Journal, error) {
	if err := RemoveAll(d.FS, d.baseLogPath()); err != nil {
		return nil, err
	}
	return d.OpenBaseLog()
}

// BeginBaseLog makes the copy of the inherited log start after op n of the given term. The copy
// must be empty and closed.
func (d *Dir) BeginBaseLog(n op.Number, term uint64) error {
	return journal.Begin(d.FS, d.baseLogPath(), d.Identity, n, term, raftlog.State{Term: term, Commit: n})
}

// CheckBase reports whether a replica that rejoins with an empty data directory can rebuild its
// state from the log inherited from the previous incarnation. It cannot if that log was compacted,
// because the snapshot of the dropped ops was in the old data directory. CheckBase removes a
// corrupt inherited log, so that it is copied again.
func (d *Dir) CheckBase() (sufficient bool, err error) {
	_, complete, err := d.ReadBase()
	if err == nil && complete {
		var jr *journal.Journal
		if jr, err = d.OpenBaseLog(); err == nil {
			return jr.First() == journal.Bootstrap+1, jr.Close()
		}
	}
	if IOError(err) != nil {
		return false, err
	}
	// No fsync is needed: if the files reappear, they are found to be corrupt again.
	return false, errors.Join(RemoveAll(d.FS, d.baseFile()), RemoveAll(d.FS, d.baseLogPath()))
}
