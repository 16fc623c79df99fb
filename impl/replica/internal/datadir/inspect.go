package datadir

import (
	"errors"
	"fmt"

	"purgelab/impl/replica/internal/discard"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/journal"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// Evidence describes the log that a data directory holds: every op up to Last, whose
// term is Term. Intact is false if the log is missing or unusable.
type Evidence struct {
	_      struct{} `cbor:",toarray"`
	Intact bool
	Term   uint64
	Last   op.Number
}

// Above reports whether e is more up to date than o, in the sense of raft's elections.
func (e Evidence) Above(o Evidence) bool {
	if e.Intact != o.Intact {
		return e.Intact
	}
	return e.Term > o.Term || e.Term == o.Term && e.Last > o.Last
}

// EvidenceOf returns the last op and term of an open journal, as an Evidence.
func EvidenceOf(jr *journal.Journal) Evidence {
	last := jr.Last()
	term, err := jr.Term(last)
	return Evidence{Intact: err == nil, Term: term, Last: last}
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

// inspect describes the log in a data directory. A missing or corrupt log gives a result that is
// not Intact; an error means that the disk could not be read.
func (d *Dir) inspect(name string) (Evidence, error) {
	e, err := d.examine(name)
	return e, IOError(err)
}

// examine is like inspect, but returns an error whenever the log is not intact.
func (d *Dir) examine(name string) (Evidence, error) {
	if _, err := d.FS.List(d.journalPath(name)); err != nil {
		return Evidence{}, err
	}
	jr, err := d.openJournal(d.journalPath(name))
	if err != nil {
		return Evidence{}, err
	}
	defer jr.Close()
	if err := d.checkSnapshot(name, jr); err != nil {
		return Evidence{}, err
	}
	if _, err := jr.Term(jr.Last()); err != nil {
		return EvidenceOf(jr), fmt.Errorf("the term of the last op, %d, is unknown: %s", jr.Last(), err.Error())
	}
	return EvidenceOf(jr), nil
}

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
		return fmt.Errorf("the journal was compacted up to op %d, but the checkpoint covers only op %d", compacted, applied)
	}
	discarded, _, err := discard.Split(e.Extra())
	if discarded == nil {
		return err
	}
	if !HoldsRemoval(jr, shift, e.Facts().Applied, discarded) {
		return fmt.Errorf("messages were discarded on a full disk, but the log lacks op %d, which removes them", discarded.Op)
	}
	return d.checkLookUps(jr, shift, e.Facts().Applied, discarded)
}

// checkLookUps returns an error if no replica could replay a log up to the removal, because an earlier op needs the
// timestamps of discarded messages. Its arguments are those of HoldsRemoval.
func (d *Dir) checkLookUps(jr *journal.Journal, shift, applied op.Number, discarded *discard.Record) error {
	const batchBytes = 1 << 20
	for next := max(applied+1, jr.First()+shift); next < discarded.Op; {
		entries, err := jr.Entries(next-shift, discarded.Op-shift, batchBytes)
		if err != nil {
			return err
		}
		for i := range entries {
			if _, err := discarded.Find(next); err != nil && d.LooksUpByTime(&entries[i]) {
				return fmt.Errorf("messages were discarded on a full disk: %w", err)
			}
			next++
		}
	}
	return nil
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

// BestLog finds the log to keep when a replica that may have lost data gives up its Raft ID.
//
// That is normally the directory in use. But the replica falls back to its initial directory (Root)
// if it cannot read which one is in use. For Root, BestLog therefore inspects all data directories
// and picks the most up-to-date log.
func (d *Dir) BestLog() (best FoundLog, err error) {
	best.DataDir = d.Member.DataDir
	candidates := []string{best.DataDir}
	if best.DataDir == Root {
		if candidates, err = d.dataDirs(); err != nil {
			return best, err
		}
	}
	var unusable error
	for _, candidate := range candidates {
		e, err := d.examine(candidate)
		if IOError(err) != nil {
			return best, err
		}
		if err != nil && candidate == d.Member.DataDir {
			unusable = err
		}
		// A crash may have kept an install from recording where its journal begins. That is no empty log.
		if candidate != d.Member.DataDir && FromTransfer(candidate) && e.Last <= journal.Bootstrap && !d.Alone {
			continue
		}
		if e.Above(best.Evidence) {
			best.Evidence, best.DataDir = e, candidate
		}
	}
	// Another directory may be an unfinished install, which lacks ops that the machine has acknowledged in the unusable one.
	if unusable != nil && !d.Alone {
		best.Evidence.Intact = false
	}
	if !best.Evidence.Intact {
		best.Unusable = unusable
	}
	return best, nil
}

// FoundLog is the result of BestLog.
type FoundLog struct {
	Evidence Evidence
	DataDir  string
	// Unusable says what is wrong with the log in use, if no log is intact.
	Unusable error
}

// Holdings describes the most up-to-date log on a machine, from which a new incarnation could
// continue.
type Holdings struct {
	Evidence Evidence
	// Copied is true if the log was, or may have been, received from other replicas
	// after a data loss. It then proves nothing about what this machine acknowledged.
	Copied bool
	// Of is the incarnation of the log if that is an earlier one, and 0 otherwise.
	Of op.Incarnation
}

// Survey finds the most up-to-date log of this incarnation on the disk. A replica can have several
// data directories, and Dir.Load reads which one is in use. loadErr is the error from that call. If
// it shows corruption, Survey inspects all of them.
func (d *Dir) Survey(loadErr error) (h Holdings, err error) {
	if _, ok := errors.AsType[*LostError](loadErr); ok {
		return h, nil
	}
	if loadErr == nil && d.Member.Kept != "" {
		if h, err = d.surveyKept(); err != nil {
			return h, err
		}
	}
	candidates := []string{d.Member.DataDir}
	if loadErr != nil {
		if candidates, err = d.dataDirs(); err != nil {
			return h, err
		}
	}
	for _, name := range candidates {
		e, err := d.inspect(name)
		if err != nil {
			return h, err
		}
		if e.Above(h.Evidence) {
			h.Copied = h.Copied || loadErr != nil || d.Member.Joining && !h.Evidence.Intact
			h.Evidence = e
		}
	}
	return h, nil
}

// SurveyWithPast finds the most up-to-date log on the disk. A new incarnation starts by copying the
// previous one's log. If that copy is incomplete, SurveyWithPast searches the directories of the
// given earlier incarnations instead, which must be ordered latest first.
//
// A machine keeps those directories until its copy is complete, in case the source is lost before
// anyone has copied it. Each machine then reports the latest log that it has, and yet another
// incarnation starts. That one gets its own directories, so parts of two logs are never mixed.
func (d *Dir) SurveyWithPast(loadErr error, past []Past) (Holdings, error) {
	_, complete, err := d.ReadBase()
	switch {
	case complete && err == nil:
		return d.Survey(loadErr)
	case IOError(err) != nil:
		return Holdings{}, err
	}
	// If this machine may have had the base, it may have acknowledged ops that older logs lack.
	uncertain := err != nil || loadErr != nil || d.Member.Joining
	for _, p := range past {
		was := d.Past(p)
		loadErr := was.Load()
		if IOError(loadErr) != nil {
			return Holdings{}, loadErr
		}
		if started, err := was.started(); err != nil {
			return Holdings{}, err
		} else if started {
			h, err := was.Survey(loadErr)
			if err != nil || h.Evidence.Intact {
				h.Of, h.Copied = p.Incarnation, h.Copied || uncertain
				return h, err
			}
		}
		uncertain = uncertain || errors.Is(loadErr, corrupt.ErrCorrupt) || was.Member.Joining
	}
	return Holdings{}, nil
}

// started reports whether this directory's incarnation got as far as running a replica. It returns
// false if the copy of the log inherited from the previous incarnation is unfinished.
func (d *Dir) started() (bool, error) {
	if _, complete, err := d.ReadBase(); complete || err != nil {
		return complete, IOError(err)
	}
	_, err := d.FS.List(d.baseLogPath())
	return errors.Is(err, vfs.ErrNotExist), IOError(err)
}
