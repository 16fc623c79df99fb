package datadir

import (
	"purgelab/impl/evidence"
	"purgelab/impl/storage/record"
	"purgelab/model/op"
)

// proveJournal records the end of a data directory's journal, if that journal can be opened. Nothing else
// records where a log ends that is set aside for corruption, so later damage to its last frame would pass for a torn write.
func (d *Dir) proveJournal(name string) error {
	if _, err := d.FS.List(d.journalPath(name)); err != nil {
		return IOError(err)
	}
	jr, err := d.openJournal(d.journalPath(name))
	if err == nil {
		err = jr.Close()
	}
	return IOError(err)
}

// surveyKept describes the old log that this replica set aside when it gave up its previous Raft ID.
//
// If the reason was corruption, the old data is checked again, because the fault may have been
// temporary, such as a database outage. Data that passes the startup checks holds everything that
// the replica acknowledged.
func (d *Dir) surveyKept() (evidence.Log, error) {
	name, recorded := d.Member.Kept, d.Member.KeptLog
	found, err := d.inspect(name)
	switch {
	case err != nil || !found.Found:
		return found, err
	case recorded.Worth() == evidence.Counts && (found.Term != recorded.Term || found.Last != recorded.Last):
		return evidence.Log{Facts: evidence.Facts{Changed: true}}, nil
	case recorded.Found:
		found.Facts = recorded.Facts
		return found, nil
	}
	if _, answer, err := record.Read(d.FS, d.corruptionFlag(name), d.Identity); answer != record.Value {
		return evidence.Log{Facts: evidence.Facts{Unexplained: true}}, IOError(err)
	}
	whole, err := d.isWhole(name, found)
	found.Incomplete = !whole
	return found, IOError(err)
}

// isWhole reports whether the given data directory has lost nothing. Every message must be intact,
// and the journal must not end before the saved commit index or before the last op in the storage
// engine. The argument e gives the journal's last index and term.
func (d *Dir) isWhole(name string, e evidence.Log) (bool, error) {
	spans, _, err := d.ReadBase()
	if err != nil {
		return false, err
	}
	jr, err := d.openJournal(d.journalPath(name))
	if err != nil {
		return false, err
	}
	state, last := jr.State(), e.Last+Shift(spans)
	if err := jr.Close(); err != nil || state.Commit > e.Last || max(state.Term, 1) < e.Term {
		return false, err
	}
	// Store.Inspect would accept a store that is ahead of the journal. The engine is closed
	// before it is polled, so it writes nothing to the store.
	o := d.EngineOptions(name)
	o.Defects, o.HighestOp = 0, func() op.Number { return last }
	eng, _, err := d.OpenEngine(o)
	if err != nil {
		return false, err
	}
	defer eng.Close()
	err = verify(eng)
	return err == nil && eng.Facts().Front <= last, err
}
