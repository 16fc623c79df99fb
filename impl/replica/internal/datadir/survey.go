package datadir

import (
	"errors"

	"purgelab/impl/evidence"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/journal"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// This file chooses among the logs on a disk. It only gathers facts about them; package evidence judges those.

// FoundLog is the result of BestLog.
type FoundLog struct {
	Log     evidence.Log
	DataDir string
	// Unusable says what is wrong with the log in use, if no log counts.
	Unusable error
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
		log, err := d.examine(candidate)
		if IOError(err) != nil {
			return best, err
		}
		if err != nil && candidate == d.Member.DataDir {
			unusable = err
		}
		// A crash may have kept an install from recording where its journal begins. That is no empty log.
		if candidate != d.Member.DataDir && FromTransfer(candidate) && log.Last <= journal.Bootstrap && !d.Alone {
			continue
		}
		if above(log, best.Log) {
			best.Log, best.DataDir = log, candidate
		}
	}
	best.Log.Alone, best.Log.BesideUnusable = d.Alone, unusable != nil
	if best.Log.Worth() != evidence.Counts {
		best.Unusable = unusable
	}
	return best, nil
}

// above reports whether a new incarnation would rather start from log a than from b.
func above(a, b evidence.Log) bool {
	return a.Evidence(evidence.Readable).Above(b.Evidence(evidence.Readable))
}

// Holdings describes the most up-to-date log on a machine, from which a new incarnation could
// continue.
type Holdings struct {
	Log evidence.Log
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
		if h.Log, err = d.surveyKept(); err != nil {
			return h, err
		}
	}
	received := d.Member.Joining && h.Log.Worth() != evidence.Counts
	candidates := []string{d.Member.DataDir}
	if loadErr != nil {
		if candidates, err = d.dataDirs(); err != nil {
			return h, err
		}
	}
	for _, name := range candidates {
		log, err := d.inspect(name)
		if err != nil {
			return h, err
		}
		log.Received, log.Unnamed = received, loadErr != nil
		if above(log, h.Log) || h.Log == (evidence.Log{}) { // even an unusable log has a reason to report
			h.Log = log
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
	uncertain := err != nil || loadErr != nil || d.Member.Joining || d.Opened
	for _, p := range past {
		was := d.Past(p)
		loadErr := was.Load()
		if IOError(loadErr) != nil {
			return Holdings{}, loadErr
		}
		started, err := was.started()
		if err != nil {
			return Holdings{}, err
		}
		if started {
			h, err := was.Survey(loadErr)
			if err != nil || h.Log.Worth() != evidence.None {
				h.Of, h.Log.Superseded = p.Incarnation, uncertain
				return h, err
			}
		}
		uncertain = uncertain || errors.Is(loadErr, corrupt.ErrCorrupt) || was.Member.Joining || was.Opened && !started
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
