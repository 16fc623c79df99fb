package datadir

import (
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/evidence"
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/journal"
	"purgelab/model/op"
)

// Source reads an earlier incarnation's log from this machine's disk, so that a new incarnation can
// copy it as its starting state. The log includes the ops of all incarnations before that one.
type Source struct {
	// Spans describe the base that the copy will be.
	Spans []Span
	// Snapshot is the last checkpoint if the log was compacted, and nil otherwise. Term
	// is the term of its last op.
	Snapshot engine.Export
	Term     uint64

	base, jr *journal.Journal
	shift    op.Number // op number minus index in jr
	eng      engine.Engine
}

// OpenSource opens an ended incarnation's log in d, so that the next incarnation can copy it. The
// argument gives the last op and term of the log that the metadata plane chose. The machine has
// reported that log, so the disk is corrupt if no log in d matches.
func (d *Dir) OpenSource(want evidence.Evidence) (*Source, error) {
	var candidates []string
	switch err := d.Load(); {
	case err == nil:
		candidates = []string{d.Member.DataDir, d.Member.Kept}
	case errors.Is(err, corrupt.ErrCorrupt):
		if candidates, err = d.dataDirs(); err != nil {
			return nil, err
		}
	default:
		return nil, err
	}
	for _, name := range candidates {
		if name == "" {
			continue
		}
		found, err := d.inspect(name)
		if err != nil {
			return nil, err
		}
		if found.Evidence(evidence.Readable) != want {
			continue
		}
		s := &Source{}
		if err := s.open(d, name); err != nil {
			return nil, errors.Join(err, s.Close())
		}
		return s, nil
	}
	return nil, fmt.Errorf("%w: base: %s has no log of incarnation %d that ends at op %d of term %d",
		corrupt.ErrCorrupt, d.Path, d.Identity.Incarnation, want.Last, want.Term)
}

func (s *Source) open(d *Dir, name string) error {
	spans, complete, err := d.ReadBase()
	if err != nil {
		return err
	}
	if complete {
		if s.base, err = d.OpenBaseLog(spans); err != nil {
			return err
		}
		s.shift = Shift(spans)
	}
	if s.jr, err = d.openJournal(d.journalPath(name)); err != nil {
		return err
	}
	own := Span{Incarnation: d.Identity.Incarnation, Last: s.jr.Last() + s.shift, Agreed: min(s.jr.State().Commit, s.jr.Last()) + s.shift}
	d.defectAgreeToTheEnd(&own)
	if s.first() > journal.Bootstrap+1 {
		if err := s.openSnapshot(d, name); err != nil {
			return fmt.Errorf("base: open the checkpoint of incarnation %d: %w", own.Incarnation, err)
		}
		own.Agreed = max(own.Agreed, s.Snapshot.Point().Applied) // applied ops were committed
	}
	s.Spans = append(spans, own)
	return nil
}

// OpenKept opens the checkpoint in the data directory that this replica set aside when it rejoined
// under a new Raft ID. It returns nil if there is none. That directory may lack acknowledged ops,
// but its checkpoint is safe to use because it holds only committed ones. The argument lists the op
// ranges of the earlier incarnations.
func (d *Dir) OpenKept(spans []Span) (*Source, error) {
	name := d.Member.Kept
	if name == "" {
		return nil, nil
	}
	if found, err := d.inspect(name); err != nil || !found.Found {
		return nil, err
	}
	s := &Source{Spans: slices.Clone(spans), shift: Shift(spans)}
	var err error
	if s.jr, err = d.openJournal(d.journalPath(name)); err == nil {
		err = s.openSnapshot(d, name)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// KeptCorruption returns the error to report when a replica cannot restore its state from its old
// data directory. The replica set that directory aside when it rejoined under a new Raft ID. The
// error names the corruption found there, or else says that the snapshot is missing.
func (d *Dir) KeptCorruption() error {
	if name := d.Member.Kept; name != "" {
		if err := d.FindCorruption(name); err != nil {
			return err
		}
	}
	return &corrupt.Error{File: d.Path, What: "snapshot that the inherited log starts from", Want: "an intact copy", Got: "none"}
}

// first returns the first op that can be copied from this earlier incarnation's log. The log has no
// gaps from that op to its end.
func (s *Source) first() op.Number {
	if s.base != nil && s.jr.First() == journal.Bootstrap+1 && s.base.Last() >= s.base.First() {
		return s.base.First()
	}
	return s.jr.First() + s.shift
}

func (s *Source) openSnapshot(d *Dir, name string) (err error) {
	if s.eng, err = d.openVerified(name, s.jr.Last()+s.shift); err != nil {
		return err
	}
	if s.Snapshot, err = s.eng.Export(); err != nil {
		return err
	}
	s.Term = 1
	if n := s.Snapshot.Point().Applied; n > s.shift+journal.Bootstrap {
		s.Term, err = s.jr.Term(n - s.shift)
	}
	return err
}

// Entries reads the earlier incarnation's log from op from. It returns at least one entry, and about
// maxBytes at most.
func (s *Source) Entries(from op.Number, maxBytes int) ([]raftlog.Entry, error) {
	if last := s.shift + 1; from <= last && s.base != nil {
		return s.base.Entries(from, last+1, maxBytes)
	}
	es, err := s.jr.Entries(from-s.shift, s.jr.Last()+1, maxBytes)
	es = slices.Clone(es)
	for i := range es {
		es[i].Op += s.shift
	}
	return es, err
}

// Close closes the files of s, which may be nil or partly open.
func (s *Source) Close() (err error) {
	if s == nil {
		return nil
	}
	if s.Snapshot != nil {
		s.Snapshot.Release()
	}
	if s.eng != nil {
		s.eng.Close()
	}
	for _, jr := range []*journal.Journal{s.base, s.jr} {
		if jr != nil {
			err = errors.Join(err, jr.Close())
		}
	}
	return err
}
