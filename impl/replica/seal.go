package replica

import (
	"fmt"

	"purgelab/impl/evidence"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/model/op"
)

// When a majority of a partition is suspect, the metadata plane ends its incarnation. Each
// replica is sealed: it stops for good and reports which log it holds. The seal is durable
// before that report, so the replica stays stopped after a restart, even if its machine's
// metadata replica has not yet learned of the seal.

// Standing is a replica's recovery status, which it reports to the metadata plane: whether it may
// have lost acknowledged writes, and which log it holds.
type Standing struct {
	// Suspect is true from the loss of a member until its successor has joined. Sealed is
	// true if the replica has stopped for good.
	Suspect, Sealed bool
	// Evidence describes the log that a new incarnation could inherit from this replica.
	Evidence evidence.Evidence
	// Copied is true if that log was, or may have been, received after a data loss, or if it may
	// lack acknowledged ops for another reason.
	Copied bool
	// Of is the incarnation of that log if the replica never got the base of its own
	// incarnation, and 0 otherwise.
	Of op.Incarnation
	// Baseless is true if this machine was the source of the base and has lost it.
	Baseless bool
}

// standingOf returns the part of a Standing that describes a log.
func standingOf(h datadir.Holdings) Standing {
	return Standing{Evidence: h.Log.Evidence(evidence.Readable), Copied: h.Log.Worth() == evidence.Readable, Of: h.Of}
}

// Standing returns the replica's current recovery status, for the metadata plane.
func (r *Replica) Standing() Standing {
	if r.sealed != nil {
		s := *r.sealed
		s.Suspect, s.Sealed = r.group.joining, true
		return s
	}
	log := r.dir.Member.KeptLog
	if !r.group.joining && r.jr != nil {
		log = datadir.LogOf(r.jr)
		log.LacksRemoval, log.Stranded = r.lacksRemoval(), r.stranded()
	}
	s := standingOf(datadir.Holdings{Log: log})
	s.Suspect, s.Baseless = r.group.joining, r.copy != nil && r.copy.baseless
	return s
}

// seal stops the replica permanently, because its incarnation has ended. The metadata plane starts
// the next incarnation from the most up-to-date log, so the replica must report where its own log
// ends. seal reads the log back from disk for that, which may reveal corruption.
func (r *Replica) seal() error {
	if r.jr != nil {
		if err := r.jr.Sync(); err != nil {
			return err
		}
	}
	standing, err := r.cfg.survey(&r.dir, nil)
	if err != nil {
		return err
	}
	if err := r.dir.Seal(); err != nil {
		return fmt.Errorf("seal: %w", err)
	}
	err = r.Release()
	r.jr, r.eng, r.sealed = nil, nil, &standing
	return err
}

// openSealed opens a replica whose incarnation has ended. Such a replica only reports where its log
// ends, so that the metadata plane can choose a log for the next incarnation. loadErr is the error,
// if any, from reading the replica's Raft ID from disk.
func (s *startup) openSealed(loadErr error) (*Replica, error) {
	if err := datadir.IOError(loadErr); err != nil {
		return nil, err // survey would report an I/O error as corruption, and that report is final
	}
	if err := s.dir.SyncSeal(); err != nil {
		return nil, fmt.Errorf("seal: %w", err)
	}
	standing, err := s.cfg.survey(&s.dir, loadErr)
	if err != nil {
		return nil, err
	}
	r := s.newReplica()
	r.sealed = &standing
	return r, nil
}

// survey finds the most up-to-date log on the disk. It returns a report for the metadata plane that
// says where that log ends and whether it is intact.
func (c *Config) survey(dir *datadir.Dir, loadErr error) (_ Standing, err error) {
	var h datadir.Holdings
	if c.Base == nil {
		h, err = dir.Survey(loadErr)
	} else {
		var past []datadir.Past
		for _, p := range c.Base.Past {
			past = append(past, datadir.Past(p))
		}
		h, err = dir.SurveyWithPast(loadErr, past)
	}
	return standingOf(h), err
}
