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
	own, current := &r.mode.opened().dir.Member, r.mode.states()
	var h datadir.Holdings
	switch limits := current.limitsOn(countAsLog); {
	case limits.has(asOnDisk):
		h = r.mode.(*sealedReplica).holdings
	case limits.has(keptLog):
		h.Log = own.KeptLog
	default:
		m := r.member()
		h.Log = datadir.LogOf(m.ops.jr)
		h.Log.Stranded, h.Log.LacksRemoval = limits.has(no), limits.has(withRemoval) && m.disk.lacksRemoval()
	}
	s := standingOf(h)
	s.Suspect, s.Sealed = own.Joining, current.has(sealed)
	if c, ok := r.mode.(*baseCopy); ok {
		s.Baseless = c.baseless
	}
	return s
}

// sealedReplica is a replica in the mode sealed.
type sealedReplica struct {
	opening
	holdings    datadir.Holdings // what the disk held when it was sealed
	withoutBase bool             // this process has sealed it during the copy of its base
}

func (s *sealedReplica) states() states { return setOf(sealed) }
func (s *sealedReplica) hasWork() bool  { return false }
func (s *sealedReplica) release() error { return nil }

func (m *member) seal() (next mode, err error) {
	if err := m.ops.jr.Sync(); err != nil {
		return nil, err
	}
	return seal(m)
}

// seal ends a mode whose files are durable, because the incarnation has ended. The metadata plane starts
// the next incarnation from the most up-to-date log, so the replica must report where its own log
// ends. seal reads the log back from disk for that, which may reveal corruption.
func seal(current mode) (next mode, err error) {
	o := current.opened()
	holdings, err := o.cfg.survey(&o.dir, nil)
	if err != nil {
		return nil, err
	}
	if err := o.dir.Seal(); err != nil {
		return nil, fmt.Errorf("seal: %w", err)
	}
	return &sealedReplica{opening: *o, holdings: holdings, withoutBase: current.states().has(copying)}, current.release()
}

// openSealed opens a replica whose incarnation has ended. Such a replica only reports where its log
// ends, so that the metadata plane can choose a log for the next incarnation. loadErr is the error,
// if any, from reading the replica's Raft ID from disk.
func (s *startup) openSealed(loadErr error) (mode, error) {
	if err := datadir.IOError(loadErr); err != nil {
		return nil, err // survey would report an I/O error as corruption, and that report is final
	}
	if err := s.dir.SyncSeal(); err != nil {
		return nil, fmt.Errorf("seal: %w", err)
	}
	holdings, err := s.cfg.survey(&s.dir, loadErr)
	if err != nil {
		return nil, err
	}
	return &sealedReplica{opening: s.opening(), holdings: holdings}, nil
}

// survey finds the most up-to-date log on the disk.
func (c *Config) survey(dir *datadir.Dir, loadErr error) (datadir.Holdings, error) {
	if c.Base == nil {
		return dir.Survey(loadErr)
	}
	var past []datadir.Past
	for _, p := range c.Base.Past {
		past = append(past, datadir.Past(p))
	}
	return dir.SurveyWithPast(loadErr, past)
}
