package replica

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/evidence"
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/journal"
	"purgelab/impl/transfer"
	"purgelab/model/op"
)

// A replica of a new incarnation first copies its base (lineage.go). The machine that holds
// the chosen log copies it locally. The others fetch it from any machine that has finished.
// Package datadir describes the files and what a crash leaves of them.

// Base identifies the log that a new incarnation of a partition inherits from the previous one.
type Base struct {
	// From is the latest earlier incarnation that started. Its log up to op Last, of term
	// Term, is on Machine. Machine is 0 if no log survived.
	From    op.Incarnation
	Machine int
	Term    uint64
	Last    op.Number
	// Forced is true if an operator did not wait for all machines to report.
	Forced bool
	// Past lists the earlier incarnations, latest first. From is one of them.
	Past []Past
}

// Past names an earlier incarnation of the partition, and the path at which this disk may still
// hold its directory.
type Past struct {
	Incarnation op.Incarnation
	Dir         string
}

// BasePart is a message for copying the previous incarnation's log, from which a new incarnation
// starts. It serves as both request and response.
//
// A request has no Segments, and its field From is the first op wanted. A response carries entries,
// and its field First is the earliest op that the sender has. If that is above 2, the first op that
// any log stores, the earlier ops were compacted and must be fetched as a snapshot.
type BasePart struct {
	From     op.Number
	First    op.Number
	Segments []wireSpan
	Entries  []raftlog.Entry
}

// wireSpan is the form in which messages carry a datadir.Span, the range of ops that one earlier
// incarnation wrote.
type wireSpan datadir.Span

const (
	baseRequestTicks = 15 // ticks before an unanswered request goes to the next machine
	baseRequestTries = 3  // unanswered requests per machine before the base counts as lost
)

// baseCopy is the state of a replica that is copying its base, the log that it inherits from the
// previous incarnation.
type baseCopy struct {
	log    *journal.Journal // the base log
	spans  []datadir.Span   // nil until they are known
	source *datadir.Source  // the chosen log, if it is on this machine

	turn       int  // selects the machine to ask next
	asked      int  // the machine that was last asked for ops; 0 before the first request or answer
	delay      int  // ticks until the next request
	unanswered int  // requests since the last answer
	baseless   bool // the chosen log was on this machine and is lost, and no other has a copy

	// The snapshot that a compacted base starts from; see base_snapshot.go.
	pull         *transfer.Pull
	pullFrom     int  // machine that sends it; 0 if none was chosen or it is local
	pullTries    int  // unanswered requests to that machine
	snapshotOnly bool // the base log is complete, but its snapshot belonged to a renounced member
	haveSnapshot bool
	pending      bool // the snapshot waits for the store

	intents []Intent // learned during the copy
}

// openCopying returns a replica that begins or resumes copying the log inherited from the previous
// incarnation.
func (s *startup) openCopying() (*Replica, error) {
	if err := s.dir.CheckOwner(); err != nil {
		return nil, err
	}
	r := s.newReplica()
	r.copy = &baseCopy{}
	for _, stage := range []func() error{r.openBaseLog, r.findSource, r.beginLocalSnapshot} {
		if err := stage(); err != nil {
			_ = r.copy.close() // err is the cause
			return nil, err
		}
	}
	return r, nil
}

func (r *Replica) openBaseLog() (err error) {
	c := r.copy
	if c.spans, c.snapshotOnly, err = r.dir.ReadBase(); err != nil {
		return err
	}
	c.log, err = r.dir.OpenBaseLog(c.spans)
	if errors.Is(err, corrupt.ErrCorrupt) && !c.snapshotOnly {
		r.warn("partial copy of the inherited log is corrupt, starting over", err)
		c.log, err = r.dir.ResetBaseLog()
	}
	return err
}

// findSource opens the log to be inherited from the previous incarnation, if this machine has it.
// If that log is corrupt, the replica asks the other machines instead.
func (r *Replica) findSource() (err error) {
	c, base := r.copy, r.cfg.Base
	switch {
	case c.snapshotOnly:
		if c.source, err = r.dir.OpenKept(c.spans); c.source == nil && len(r.cfg.Members) == 1 {
			return cmp.Or(err, r.dir.KeptCorruption())
		}
	case base.Machine == 0:
		c.spans = []datadir.Span{{Incarnation: base.From, Last: journal.Bootstrap, Agreed: journal.Bootstrap}}
	case base.Machine == r.cfg.ID:
		if c.source, err = r.openChosenLog(); err == nil {
			c.spans = c.source.Spans
		} else if len(r.cfg.Members) == 1 {
			return err
		}
	}
	return datadir.IOError(err)
}

func (r *Replica) openChosenLog() (*datadir.Source, error) {
	base := r.cfg.Base
	i := slices.IndexFunc(base.Past, func(p Past) bool { return p.Incarnation == base.From })
	if i < 0 {
		return nil, fmt.Errorf("base: incarnation %d has no directory", base.From)
	}
	dir := r.dir.Past(datadir.Past(base.Past[i]))
	source, err := dir.OpenSource(evidence.Evidence{Intact: true, Term: base.Term, Last: base.Last})
	return source, publicError(err)
}

// missing returns the next op to copy, and whether anything is left to copy. A new incarnation
// starts from the previous incarnation's log, so each replica must copy that log before it runs.
func (c *baseCopy) missing() (next op.Number, more bool) {
	next = c.log.Last() + 1
	if c.snapshotOnly {
		return next, !c.haveSnapshot
	}
	return next, c.spans == nil || next <= c.spans[len(c.spans)-1].Last
}

func (c *baseCopy) hasWork() bool {
	_, more := c.missing()
	return !c.pending && (!more || c.source != nil || c.pull != nil && c.pull.Left() == 0)
}

// stepCopy processes an input for a replica that is not running Raft yet. A replica of a new
// incarnation must first copy the previous incarnation's log, which is its starting state.
func (r *Replica) stepCopy(in *Input) error {
	c, m := r.copy, in.Message
	next, more := c.missing()
	switch {
	case in.Request != nil:
		r.out.Answers = append(r.out.Answers, Answer{Token: in.Request.Token, Reply: op.Reply{Code: op.NotReady}})
	case in.Intents != nil:
		r.learnIntents(in.Intents)
	case in.Tick && c.source == nil && more:
		r.tickCopy(next)
	case in.Work && c.pull != nil && c.source == nil && c.pull.Left() > 0: // chunks are on their way
	case in.Work && c.pull != nil:
		err := r.baseSnapshotStep()
		if c.pending = errors.Is(err, engine.ErrPending); !c.pending {
			return err
		}
	case in.Work && c.source != nil && more:
		es, err := c.source.Entries(next, applyBytes)
		if err != nil {
			return err
		}
		return r.appendToBase(es)
	case in.Work && !more:
		return r.finishCopy()
	case m == nil || m.Incarnation != r.cfg.Incarnation:
	case m.Transfer != nil:
		return r.receiveBaseSnapshot(m)
	case m.Base != nil && m.Base.Segments != nil && m.Base.From == next && more && c.pull == nil && !c.snapshotOnly:
		return r.receiveBasePart(m.From, m.Base)
	}
	return nil
}

// tickCopy runs on each tick while a new incarnation's replica copies the previous incarnation's
// log. After a timeout it repeats the unanswered request, usually to another machine.
func (r *Replica) tickCopy(next op.Number) {
	c := r.copy
	if c.delay--; c.delay > 0 {
		return
	}
	c.unanswered++
	c.baseless = r.cfg.Base.Machine == r.cfg.ID && c.unanswered > baseRequestTries*len(r.cfg.Members)
	if c.pullTries++; c.pullFrom != 0 && c.pullTries > fetchTries {
		c.abandonPull()
	}
	if c.pullFrom == 0 && c.snapshotOnly {
		c.pullFrom, c.pullTries = r.nextPeer(), 0
	}
	if c.pullFrom != 0 {
		r.requestBaseSnapshot()
	} else {
		c.pullTries = 0
		r.requestBasePart(r.nextPeer(), next)
	}
}

func (r *Replica) requestBasePart(to int, from op.Number) {
	r.copy.asked, r.copy.delay = to, baseRequestTicks
	r.send(to, Message{Base: &BasePart{From: from}})
}

// nextPeer returns the next machine to ask for the previous incarnation's log, which this replica
// must copy before it starts. It begins with the machine that the metadata plane named as the
// source, and then tries the others in turn.
func (r *Replica) nextPeer() int {
	c := r.copy
	at := slices.Index(r.cfg.Members, r.cfg.Base.Machine)
	to := r.cfg.Members[(max(at, 0)+c.turn)%len(r.cfg.Members)]
	c.turn++
	switch {
	case to == r.cfg.ID && (c.snapshotOnly || r.cfg.Base.Machine == r.cfg.ID):
		return r.nextPeer()
	case to == r.cfg.ID:
		return r.cfg.Base.Machine
	}
	return to
}

// sendBasePart sends a peer entries of the previous incarnation's log, beginning at the given op.
// The peer must copy that log before it can start in the new incarnation.
func (r *Replica) sendBasePart(to int, from op.Number) (err error) {
	l, p := r.lineage, &BasePart{From: from}
	for _, s := range l.spans {
		p.Segments = append(p.Segments, wireSpan(s))
	}
	if l.base != nil {
		if p.First = l.base.First(); p.First <= from && from <= l.baseLast() {
			if p.Entries, err = l.base.Entries(from, l.baseLast()+1, applyBytes); err != nil {
				return err
			}
		}
	}
	if p.Segments != nil {
		r.send(to, Message{Base: p})
	}
	return nil
}

func (r *Replica) receiveBasePart(from int, p *BasePart) error {
	c := r.copy
	c.spans, c.unanswered, c.baseless = nil, 0, false
	c.asked = cmp.Or(c.asked, from) // the request may have been sent before a restart
	for _, s := range p.Segments {
		c.spans = append(c.spans, datadir.Span(s))
	}
	if p.From < p.First { // the sender has compacted these ops
		if !c.needsSnapshot() {
			return r.restartCopy()
		}
		c.pullFrom, c.pullTries = from, 0
		r.requestBaseSnapshot()
		return nil
	}
	if len(p.Entries) > 0 {
		if err := r.appendToBase(p.Entries); err != nil {
			return err
		}
	}
	switch next, more := c.missing(); {
	case more && len(p.Entries) > 0:
		r.requestBasePart(c.asked, next)
	case more:
		r.requestBasePart(r.nextPeer(), next)
	}
	return nil
}

// appendToBase continues the copy of the previous incarnation's log. A copy that begins with the first op is
// applied to an empty data directory, where an earlier attempt may have left the snapshot of a machine that had
// compacted that log.
func (r *Replica) appendToBase(entries []raftlog.Entry) error {
	if r.copy.needsSnapshot() {
		if err := r.dir.DiscardBaseSnapshot(); err != nil {
			return fmt.Errorf("base: discard a snapshot: %w", err)
		}
	}
	return r.copy.log.Append(nil, entries)
}

// restartCopy discards a partial copy of the previous incarnation's log, so that copying starts
// over. It is used when no machine can supply the rest.
func (r *Replica) restartCopy() (err error) {
	c := r.copy
	c.abandonPull()
	_ = c.log.Close() // its contents are discarded
	if c.log, err = r.dir.ResetBaseLog(); err != nil {
		return fmt.Errorf("base: restart the copy: %w", err)
	}
	return nil
}

// finishCopy fsyncs the completed copy of the previous incarnation's log, which is the new
// incarnation's starting state, and then starts the replica.
func (r *Replica) finishCopy() error {
	c := r.copy
	if err := c.log.Sync(); err != nil {
		return err
	}
	if !c.snapshotOnly {
		if err := r.dir.CompleteBase(c.spans); err != nil {
			return err
		}
	}
	r.out.Synced = true
	s := r.restart()
	s.cause.baseSnapshot = c.log.First() > journal.Bootstrap+1
	if err := c.close(); err != nil {
		return err
	}
	next, err := s.openMember()
	if err != nil {
		return err
	}
	r.replaceWith(next)
	return nil
}

// close closes the previous incarnation's log and this replica's copy of it, and abandons any
// snapshot download.
func (c *baseCopy) close() error {
	c.abandonPull()
	err := c.source.Close()
	if c.log != nil {
		err = errors.Join(err, c.log.Close())
	}
	c.log, c.source = nil, nil
	return err
}
