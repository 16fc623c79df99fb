package datadir

import (
	"errors"
	"fmt"

	"purgelab/impl/evidence"
	"purgelab/impl/replica/internal/discard"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/journal"
	"purgelab/model/op"
)

// LogOf returns the log in an open journal.
func LogOf(jr *journal.Journal) evidence.Log {
	term, _ := jr.Term(jr.Last()) // a journal always knows the term of its last op
	return evidence.Log{Term: term, Last: jr.Last(), Facts: evidence.Facts{Found: true}}
}

// Past names an earlier incarnation of the partition, and the path at which this disk may still
// hold its directory.
type Past struct {
	Incarnation op.Incarnation
	Dir         string
}

// Past returns a Dir for the directory of an earlier incarnation, without reading the disk.
func (d *Dir) Past(p Past) Dir {
	o := d.Options
	o.Path, o.Identity.Incarnation = p.Dir, p.Incarnation
	return Dir{Options: o}
}

// inspect describes the log in a data directory. An error means that the disk could not be read, and not that
// the log is missing or corrupt.
func (d *Dir) inspect(name string) (evidence.Log, error) {
	log, err := d.examine(name)
	return log, IOError(err)
}

// examine is like inspect, but also returns an error that says what is wrong with an unusable log.
func (d *Dir) examine(name string) (evidence.Log, error) {
	if _, err := d.FS.List(d.journalPath(name)); err != nil {
		return evidence.Log{}, err
	}
	jr, err := d.openJournal(d.journalPath(name))
	if err != nil {
		return evidence.Log{}, err
	}
	defer jr.Close()
	if err := d.checkSnapshot(name, jr); err != nil {
		facts := evidence.Facts{LacksRemoval: errors.Is(err, errLacksRemoval), Stranded: errors.Is(err, discard.ErrNoLookUp)}
		return evidence.Log{Facts: facts}, err
	}
	return LogOf(jr), nil
}

var errLacksRemoval = errors.New("messages were discarded on a full disk")

// checkSnapshot returns an error unless the given data directory has an intact checkpoint that covers
// every op that log compaction has dropped, including ops of earlier incarnations.
func (d *Dir) checkSnapshot(name string, jr *journal.Journal) error {
	spans, complete, err := d.ReadBase()
	if err != nil {
		return err
	}
	compacted, shift := op.Number(0), Shift(spans)
	if complete {
		if compacted, err = journal.Begins(d.FS, d.baseLogPath(), d.Identity); err != nil {
			return err
		}
	}
	if jr.First() > journal.Bootstrap+1 {
		compacted = jr.First() - 1 + shift
	}
	if compacted <= journal.Bootstrap {
		return nil
	}
	e, err := d.openVerified(name, jr.Last()+shift)
	if err != nil {
		return err
	}
	defer e.Close()
	if applied := e.Facts().Applied; applied < compacted {
		err := fmt.Errorf("the journal was compacted up to op %d, but the checkpoint covers only op %d", compacted, applied)
		if jr.Gap() != "" { // the replica has skipped those ops on a full disk
			return err
		}
		return fmt.Errorf("%w: %w", corrupt.ErrCorrupt, err)
	}
	discarded, _, err := discard.Split(e.Extra())
	if discarded == nil {
		return err
	}
	if !HoldsRemoval(jr, shift, e.Facts().Applied, discarded) {
		return fmt.Errorf("%w, but the log lacks op %d, which removes them", errLacksRemoval, discarded.Op)
	}
	n, err := d.FirstUnanswerable(jr, shift, e.Facts().Applied, discarded)
	if n != 0 {
		return fmt.Errorf("messages were discarded on a full disk: op %d: %w", n, discard.ErrNoLookUp)
	}
	return err
}

// FirstUnanswerable returns the first op of a log before the removal that needs the timestamps of discarded messages, or 0. No
// replica can replay that op. The arguments are those of HoldsRemoval.
func (d *Dir) FirstUnanswerable(jr *journal.Journal, shift, applied op.Number, discarded *discard.Record) (op.Number, error) {
	const batchBytes = 1 << 20
	end := min(discarded.Op, jr.Last()+shift+1)
	for next := max(applied+1, jr.First()+shift); next < end; {
		entries, err := jr.Entries(next-shift, end-shift, batchBytes)
		if err != nil {
			return 0, err
		}
		for i := range entries {
			if _, err := discarded.Find(next); err != nil && d.LooksUpByTime(&entries[i]) {
				return next, nil
			}
			next++
		}
	}
	return 0, nil
}

// HoldsRemoval reports whether a log includes the op that removes some discarded messages. shift converts the
// journal's indexes to op numbers, and applied is the last applied op.
func HoldsRemoval(jr *journal.Journal, shift, applied op.Number, d *discard.Record) bool {
	if d.Op <= max(applied, journal.Bootstrap+shift) {
		return true
	}
	term, err := jr.Term(d.Op - shift)
	return err == nil && term == d.Term
}

// openVerified opens the engine in a data directory whose log ends at op last, and
// verifies every message.
func (d *Dir) openVerified(name string, last op.Number) (engine.Engine, error) {
	o := d.EngineOptions(name)
	o.Defects, o.HighestOp = 0, func() op.Number { return last }
	o.Store.Inspect = true
	e, _, err := d.OpenEngine(o)
	if err != nil {
		return nil, err
	}
	if err := verify(e); err != nil {
		e.Close()
		return nil, err
	}
	return e, nil
}

// FindCorruption returns the first corruption that it finds in the given data directory, or nil. It
// also checks the file that records where the copy of the previous incarnation's log begins.
func (d *Dir) FindCorruption(name string) error {
	jr, err := d.openJournal(d.journalPath(name))
	if err == nil {
		defer jr.Close()
		var e engine.Engine
		if e, err = d.openVerified(name, jr.Last()); err == nil {
			e.Close()
		}
	}
	if !errors.Is(err, corrupt.ErrCorrupt) {
		_, err = journal.Begins(d.FS, d.baseLogPath(), d.Identity)
	}
	if errors.Is(err, corrupt.ErrCorrupt) {
		return err
	}
	return nil
}
