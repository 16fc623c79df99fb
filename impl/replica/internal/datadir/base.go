package datadir

import (
	"slices"

	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/journal"
	"purgelab/impl/storage/record"
	"purgelab/impl/transfer"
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

// Shift returns the number to add to a Raft index to get its op number. Raft indexes restart in
// each incarnation, but op numbers continue. The argument lists the op ranges of the earlier
// incarnations. The first new entry, at index 2, gets the op number that follows those ranges.
func Shift(spans []Span) op.Number {
	if len(spans) == 0 {
		return 0
	}
	return spans[len(spans)-1].Last - journal.Bootstrap
}

const baseLabel = "replica.base"

func (d *Dir) baseFile() string    { return d.Path + "/base" }
func (d *Dir) baseLogPath() string { return d.Path + "/base-log" }

// ReadBase returns the op range that each earlier incarnation wrote in the log from which this
// incarnation starts. The ranges are saved once that log has been fully copied to this replica.
// Until then, the second result is false.
func (d *Dir) ReadBase() (spans []Span, complete bool, err error) {
	answer, err := d.readRecord(d.baseFile(), &spans)
	return spans, answer == record.Value, err
}

// CompleteBase writes the file "base", which records that the log inherited from the previous
// incarnation is fully copied. That copy must already be fsynced.
func (d *Dir) CompleteBase(spans []Span) error {
	return d.writeRecord(baseLabel, d.baseFile(), spans)
}

// OpenBaseLog opens the journal that holds the ops of earlier incarnations, from which this
// incarnation starts. It creates the journal if it does not exist.
//
// The spans are those that ReadBase returned, or nil while the copy is partial. A complete copy that
// ends before them is corrupt: the journal has mistaken damage to its last frames for a torn write.
func (d *Dir) OpenBaseLog(spans []Span) (*journal.Journal, error) {
	jr, err := d.openJournal(d.baseLogPath())
	if err != nil {
		return nil, err
	}
	if want := journal.Bootstrap + Shift(spans); jr.Last() < want {
		short := &corrupt.Error{File: d.baseLogPath(), What: "last op of the inherited log", Want: want, Got: jr.Last()}
		_ = jr.Close() // short is the cause
		return nil, short
	}
	return jr, nil
}

// ResetBaseLog discards a partial copy of the log inherited from the previous incarnation, and
// returns an empty log. It needs no fsync of its own: creating the new log makes the removal
// durable.
func (d *Dir) ResetBaseLog() (*journal.Journal, error) {
	if err := RemoveAll(d.FS, d.baseLogPath()); err != nil {
		return nil, err
	}
	return d.OpenBaseLog(nil)
}

// DiscardBaseSnapshot durably removes what the download of a snapshot has left in the active data directory,
// which the replica has not used yet. The manifest stays, so that a call after a crash finishes the removal.
func (d *Dir) DiscardBaseSnapshot() error {
	entries, err := d.FS.List(d.ActivePath())
	if !slices.Contains(entries, transfer.OfferName) {
		return IOError(err)
	}
	return engine.Clear(d.FS, "transfer.discard", d.ActivePath(), func(entry string) bool {
		_, isDataDir := dataDirName(entry)
		return entry == transfer.OfferName || isDataDir || outlivesDataDirs(entry)
	})
}

// BeginBaseLog prepares the journal into which the previous incarnation's ops are copied, so that
// it starts after op n of the given term. That journal must be empty and closed.
func (d *Dir) BeginBaseLog(n op.Number, term uint64) error {
	return journal.Begin(d.FS, d.baseLogPath(), d.Identity, n, term, raftlog.State{Term: term, Commit: n})
}

// VerifyBase reads the whole copy of the previous incarnation's log, and returns its first op, or 0 if it is not complete.
func (d *Dir) VerifyBase() (first op.Number, err error) {
	spans, complete, err := d.ReadBase()
	if err != nil || !complete {
		return 0, err
	}
	jr, err := d.OpenBaseLog(spans)
	if err != nil {
		return 0, err
	}
	return jr.First(), jr.Close()
}

// CheckBase reports whether the local copy of the previous incarnation's log is enough to rebuild
// the state from which this incarnation started. A replica needs that when it discards its data and
// rejoins. A compacted copy is not enough, because its snapshot was discarded with the data.
// CheckBase removes a corrupt copy, so that it is fetched again.
func (d *Dir) CheckBase() (sufficient bool, err error) {
	first, err := d.VerifyBase()
	if err == nil && first > 0 {
		return first == journal.Bootstrap+1, nil
	}
	if IOError(err) != nil {
		return false, err
	}
	if err := RemoveAll(d.FS, d.baseFile()); err != nil {
		return false, err
	}
	// The record must be gone for good first, or it would declare an emptied log complete. The log's
	// removal needs no fsync: if its files reappear, they are found to be corrupt again.
	if err != nil {
		if err := d.FS.SyncDir(baseLabel+".dirsync", d.Path); err != nil {
			return false, err
		}
	}
	return false, RemoveAll(d.FS, d.baseLogPath())
}

// HasBase reports whether the copy of the inherited log is complete. It returns corruption if the record of that is gone,
// although the member has run since.
func (d *Dir) HasBase() (bool, error) {
	_, complete, err := d.ReadBase()
	if err == nil && !complete && d.Opened {
		return false, &corrupt.Error{File: d.baseFile(), What: "record of the inherited log", Want: "the one that this member has started from", Got: "none"}
	}
	return complete, err
}
