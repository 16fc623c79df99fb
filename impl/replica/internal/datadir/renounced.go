package datadir

import (
	"purgelab/impl/record"
	"purgelab/model/op"
)

// surveyKept describes the log that this replica kept when it gave up its previous member ID. If it
// gave up the ID because of corruption, the kept directory is checked again, because the cause may
// have passed (its message database may be back, for example). If the directory now passes the
// startup checks, it holds everything that the member acknowledged. If only its log is readable,
// the result is marked Copied: a new incarnation may continue from that log, but the log does not
// count towards the majority of intact logs that a new incarnation requires.
func (d *Dir) surveyKept() (Holdings, error) {
	name := d.Member.Kept
	found, err := d.inspect(name)
	switch {
	case err != nil || !found.Intact:
		return Holdings{}, err
	case found == d.Member.Evidence:
		return Holdings{Evidence: found}, nil
	case d.Member.Evidence.Intact: // the log has changed since the member was renounced
		return Holdings{}, nil
	}
	if _, answer, err := record.Read(d.FS, d.corruptionFlag(name), d.Identity); answer != record.Value {
		return Holdings{}, IOError(err)
	}
	whole, err := d.isWhole(name, found)
	return Holdings{Evidence: found, Copied: !whole}, IOError(err)
}

// isWhole reports whether a data directory has lost nothing: its journal, which e describes,
// reaches the saved commit index and every op that the engine holds, and every message is intact.
func (d *Dir) isWhole(name string, e Evidence) (bool, error) {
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
