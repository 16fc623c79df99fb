package replica

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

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

const (
	baseRequestTicks = 15 // ticks before an unanswered request goes to the next machine
	baseRequestTries = 3  // unanswered requests per machine before the base counts as lost
)

// baseCopy is a replica in the mode copying. It copies its base, the log that it inherits from the
// previous incarnation.
type baseCopy struct {
	opening
	trace tracer

	jr     *journal.Journal // the base log
	spans  []datadir.Span   // nil until they are known
	source *datadir.Source  // the chosen log, if it is on this machine

	turn       int  // selects the machine to ask next
	asked      int  // the machine that was last asked for ops; 0 before the first request or answer
	delay      int  // ticks until the next request
	unanswered int  // requests since the last answer
	baseless   bool // the chosen log was on this machine and is lost, and no other has a copy

	// The snapshot that a compacted base starts from; see base_snapshot.go.
	pull         *transfer.Pull
	parts        transfer.Assembly // of a large manifest
	pullFrom     int               // machine that sends it; 0 if none was chosen or it is local
	pullTries    int               // unanswered requests to that machine
	snapshotOnly bool              // the base log is complete, but its snapshot belonged to a renounced member
	haveSnapshot bool
	pending      bool // the snapshot waits for the store
}

// openCopying returns a replica that begins or resumes copying the log inherited from the previous
// incarnation.
func (s *startup) openCopying() (mode, error) {
	if err := s.dir.CheckOwner(); err != nil {
		return nil, err
	}
	c := &baseCopy{opening: s.opening(), trace: tracer{cfg: &s.cfg, out: &s.out}}
	for _, stage := range []func() error{c.openBaseLog, c.findSource, c.beginLocalSnapshot} {
		if err := stage(); err != nil {
			_ = c.release() // err is the cause
			return nil, err
		}
	}
	return c, nil
}

func (c *baseCopy) states() states { return setOf(copying) }

func (c *baseCopy) openBaseLog() (err error) {
	if c.spans, c.snapshotOnly, err = c.dir.ReadBase(); err != nil {
		return err
	}
	c.jr, err = c.dir.OpenBaseLog(c.spans)
	if errors.Is(err, corrupt.ErrCorrupt) && !c.snapshotOnly {
		c.log.failure(hclog.Warn, "partial copy of the inherited log is corrupt, starting over", err)
		c.jr, err = c.dir.ResetBaseLog()
	}
	return err
}

// findSource opens the log to be inherited from the previous incarnation, if this machine has it.
// If that log is corrupt, the replica asks the other machines instead.
func (c *baseCopy) findSource() (err error) {
	base := c.cfg.Base
	switch {
	case c.snapshotOnly:
		if c.source, err = c.dir.OpenKept(c.spans); c.source == nil && len(c.cfg.Members) == 1 {
			return cmp.Or(err, c.dir.KeptCorruption())
		}
	case base.Machine == 0:
		c.spans = []datadir.Span{{Incarnation: base.From, Last: journal.Bootstrap, Agreed: journal.Bootstrap}}
	case base.Machine == c.cfg.ID:
		if c.source, err = c.cfg.openChosenLog(&c.dir); err == nil {
			c.spans = c.source.Spans
		} else if len(c.cfg.Members) == 1 {
			return err
		}
	}
	return datadir.IOError(err)
}

func (c *Config) openChosenLog(own *datadir.Dir) (*datadir.Source, error) {
	base := c.Base
	i := slices.IndexFunc(base.Past, func(p Past) bool { return p.Incarnation == base.From })
	if i < 0 {
		return nil, fmt.Errorf("base: incarnation %d has no directory", base.From)
	}
	dir := own.Past(datadir.Past(base.Past[i]))
	source, err := dir.OpenSource(evidence.Evidence{Intact: true, Term: base.Term, Last: base.Last})
	return source, publicError(err)
}

// missing returns the next op to copy, and whether anything is left to copy. A new incarnation
// starts from the previous incarnation's log, so each replica must copy that log before it runs.
func (c *baseCopy) missing() (next op.Number, more bool) {
	next = c.jr.Last() + 1
	if c.snapshotOnly {
		return next, !c.haveSnapshot
	}
	return next, c.spans == nil || next <= c.spans[len(c.spans)-1].Last
}

func (c *baseCopy) hasWork() bool {
	_, more := c.missing()
	return !c.pending && (!more || c.source != nil || c.pull != nil && c.pull.Left() == 0)
}

// step processes an input. It returns the mode that follows, or nil if the copy continues.
func (c *baseCopy) step(in *Input) (next mode, err error) {
	switch _, more := c.missing(); {
	case in.Call != nil:
		return nil, c.callFinished(in.Call)
	case in.Seal:
		return seal(c)
	case in.Work && c.pull == nil && !more:
		return c.finish()
	}
	return nil, c.copyStep(in)
}

// callFinished takes the result of a store's call, and resumes the snapshot that has waited for it.
func (c *baseCopy) callFinished(call *engine.Call) error {
	if err := finishCall(call, &c.log); err != nil {
		return err
	}
	c.pending = false
	if c.pull != nil && c.pullFrom != 0 {
		if q := c.pull.Ask(false); q != nil {
			c.sendBaseRequest(q)
		}
	}
	return nil
}

// copyStep processes an input that cannot end the copy.
func (c *baseCopy) copyStep(in *Input) error {
	m := in.Message
	next, more := c.missing()
	c.pending = c.pending && !in.Tick
	switch {
	case in.Request != nil:
		c.out.Answers = append(c.out.Answers, Answer{Token: in.Request.Token, Reply: op.Reply{Code: op.NotReady}})
	case in.Intents != nil:
		c.intents.Add(in.Intents...)
	case in.Tick && c.source == nil && more:
		c.tick(next)
	case in.Work && c.pull != nil && c.source == nil && c.pull.Left() > 0: // chunks are on their way
	case in.Work && c.pull != nil:
		err := c.baseSnapshotStep()
		c.pending = errors.Is(err, engine.ErrPending)
		if !c.pending {
			return err
		}
	case in.Work && c.source != nil && more:
		es, err := c.source.Entries(next, applyBytes)
		if err != nil {
			return err
		}
		return c.appendToBase(es)
	case m == nil || m.Incarnation != c.cfg.Incarnation:
	case m.Transfer != nil:
		return c.receiveBaseSnapshot(m)
	case m.Base != nil && m.Base.Segments != nil && m.Base.From == next && more && c.pull == nil && !c.snapshotOnly:
		return c.receiveBasePart(m.From, m.Base)
	}
	return nil
}

// tick runs on each tick while a new incarnation's replica copies the previous incarnation's
// log. After a timeout it repeats the unanswered request, usually to another machine.
func (c *baseCopy) tick(next op.Number) {
	c.delay--
	if c.delay > 0 {
		return
	}
	c.unanswered++
	c.baseless = c.cfg.Base.Machine == c.cfg.ID && c.unanswered > baseRequestTries*len(c.cfg.Members)
	c.pullTries++
	if c.pullFrom != 0 && c.pullTries > fetchTries {
		c.abandonPull()
	}
	if c.pullFrom == 0 && c.snapshotOnly {
		c.pullFrom, c.pullTries = c.nextPeer(), 0
	}
	if c.pullFrom != 0 {
		c.requestBaseSnapshot()
	} else {
		c.pullTries = 0
		c.requestBasePart(c.nextPeer(), next)
	}
}

func (c *baseCopy) requestBasePart(to int, from op.Number) {
	c.asked, c.delay = to, baseRequestTicks
	c.out.send(to, Message{Base: &BasePart{From: from}})
}

// nextPeer returns the next machine to ask for the previous incarnation's log, which this replica
// must copy before it starts. It begins with the machine that the metadata plane named as the
// source, and then tries the others in turn.
func (c *baseCopy) nextPeer() int {
	at := slices.Index(c.cfg.Members, c.cfg.Base.Machine)
	to := c.cfg.Members[(max(at, 0)+c.turn)%len(c.cfg.Members)]
	c.turn++
	switch {
	case to == c.cfg.ID && (c.snapshotOnly || c.cfg.Base.Machine == c.cfg.ID):
		return c.nextPeer()
	case to == c.cfg.ID:
		return c.cfg.Base.Machine
	}
	return to
}

func (c *baseCopy) receiveBasePart(from int, p *BasePart) error {
	c.spans, c.unanswered, c.baseless = nil, 0, false
	c.asked = cmp.Or(c.asked, from) // the request may have been sent before a restart
	for _, s := range p.Segments {
		c.spans = append(c.spans, datadir.Span(s))
	}
	if p.From < p.First { // the sender has compacted these ops
		if !c.needsSnapshot() {
			return c.restart()
		}
		c.pullFrom, c.pullTries = from, 0
		c.requestBaseSnapshot()
		return nil
	}
	if len(p.Entries) > 0 {
		if err := c.appendToBase(p.Entries); err != nil {
			return err
		}
	}
	switch next, more := c.missing(); {
	case more && len(p.Entries) > 0:
		c.requestBasePart(c.asked, next)
	case more:
		c.requestBasePart(c.nextPeer(), next)
	}
	return nil
}

// appendToBase continues the copy of the previous incarnation's log. A copy that begins with the first op is
// applied to an empty data directory, where an earlier attempt may have left the snapshot of a machine that had
// compacted that log.
func (c *baseCopy) appendToBase(entries []raftlog.Entry) error {
	if c.needsSnapshot() {
		if err := c.dir.DiscardBaseSnapshot(); err != nil {
			return fmt.Errorf("base: discard a snapshot: %w", err)
		}
	}
	return c.jr.Append(nil, entries)
}

// restart discards a partial copy of the previous incarnation's log, so that copying starts
// over. It is used when no machine can supply the rest.
func (c *baseCopy) restart() (err error) {
	c.abandonPull()
	_ = c.jr.Close() // its contents are discarded
	if c.jr, err = c.dir.ResetBaseLog(); err != nil {
		return fmt.Errorf("base: restart the copy: %w", err)
	}
	return nil
}

// finish fsyncs the completed copy of the previous incarnation's log, which is the new
// incarnation's starting state, and then starts the replica.
func (c *baseCopy) finish() (next mode, err error) {
	if err := c.jr.Sync(); err != nil {
		return nil, err
	}
	if !c.snapshotOnly {
		if err := c.dir.CompleteBase(c.spans); err != nil {
			return nil, err
		}
	}
	c.out.Synced = true
	s := startup{process: c.process, dir: c.dir, cause: startupCause{baseSnapshot: c.jr.First() > journal.Bootstrap+1}}
	if err := c.release(); err != nil {
		return nil, err
	}
	return s.openMember()
}

// release closes the previous incarnation's log and this replica's copy of it, and abandons any
// snapshot download.
func (c *baseCopy) release() error {
	c.abandonPull()
	err := c.source.Close()
	if c.jr != nil {
		err = errors.Join(err, c.jr.Close())
	}
	c.jr, c.source = nil, nil
	return err
}
