package replica

import (
	"fmt"

	"purgelab/impl/internal/raftlog"
	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/design"
	"purgelab/impl/storage/engine"
	"purgelab/model/op"
)

// The rules of a purge are in package design. This file connects them to the replica.

// purgeHost gives the purge design access to the replica, as a design.Host.
type purgeHost struct{ r *Replica }

func (h purgeHost) Leading() bool                 { return h.r.raft.leading }
func (h purgeHost) JournalEnd() op.Number         { return h.r.jr.Last() }
func (h purgeHost) SyncJournal(n op.Number) error { return h.r.syncBeforeCheckpoint(n) }
func (h purgeHost) CheckpointExtra() []byte       { return h.r.encodeExtra() }
func (h purgeHost) Emit(e observe.Event)          { h.r.emit(e) }

func (h purgeHost) Answer(token uint64, reply op.Reply, n op.Number) { h.r.answer(token, reply, n) }

func (h purgeHost) ProposePurge(in design.Intent) (uint64, error) {
	return h.r.propose(&op.Request{Kind: op.Purge, Partition: h.r.cfg.Partition, Intent: in.Generation, Expected: in.Expected})
}

func (h purgeHost) Materialize(n op.Number, eff engine.Effect, action observe.Action) error {
	return h.r.materialize(n, eff, action)
}

// learnIntents keeps the intents of a replica that copies its base until it has a purger.
func (r *Replica) learnIntents(intents []Intent) {
	switch {
	case r.running():
		for _, in := range intents {
			r.purger.Learn(design.Intent(in))
		}
	case r.copy != nil:
		r.copy.intents = append(r.copy.intents, intents...)
	}
}

// awaitPurge makes a client wait for the outcome of its purge request q, which the metadata plane
// has already committed. Normally it also queues the purge.
//
// If Config.Plane is set, the metadata plane sends this replica all purge requests in order. A purge
// with a precondition is then left to arrive that way, so that it cannot run before an earlier purge.
func (r *Replica) awaitPurge(q Request) {
	if !r.cfg.Plane || q.Op.Expected == nil {
		r.purger.Learn(design.Intent{Generation: q.Op.Intent, Expected: q.Op.Expected})
	}
	r.purger.Await(purgeHost{r}, q.Token, q.Op.Intent)
}

// applyPurge hands the committed purge op n to the partition's purge design.
func (r *Replica) applyPurge(n op.Number, c *command) error {
	var proposal uint64
	if c.Origin == r.proposer.origin {
		proposal = c.Number
	}
	err := r.purger.Apply(purgeHost{r}, n, &c.Request, proposal)
	r.defectLoseSessions()
	return err
}

// purgeStep takes the next durable step of the purge in progress.
func (r *Replica) purgeStep() error {
	r.out.Synced = true
	progress, err := r.purger.Step(purgeHost{r})
	if err != nil || !progress.Done {
		return err
	}
	r.upkeep.reclaim, r.applier.blocked = true, false
	if r.design.LogsPurges {
		r.applied, r.upkeep.opsSinceCheckpoint, r.upkeep.bytesSinceCheckpoint = progress.Boundary, 0, 0
		r.checkpointed(progress.Boundary)
	}
	r.removal.marks = nil // their offsets are of the purged generation
	r.noteDeletion()
	r.advanceLineage()
	r.checkServing()
	r.purger.AnswerSettled(purgeHost{r}, progress.Boundary)
	return nil
}

// UnmatchedError means that the on-disk record of an unfinished purge (its marker) disagrees with
// the log: the op that the marker names is not that purge. Either the marker belongs to another log,
// or the log was lost. The replica cannot tell which, so it neither uses nor repairs its state.
type UnmatchedError struct {
	Marker engine.Marker
	Got    string // what was found instead of the purge
}

func (e *UnmatchedError) Error() string {
	return fmt.Sprintf("suspect: purge marker %v does not match the log: expected the purge to generation %d at op %d, found %s",
		e.Marker, e.Marker.Generation, e.Marker.Boundary, e.Got)
}

// checkMarker verifies at startup that an interrupted purge agrees with the log. The purge saved
// its op number and generation on disk when it began. The log entry with that number must be a
// purge to that generation.
func (r *Replica) checkMarker(f *engine.Facts) error {
	switch found := &r.report.Engine; {
	case found.Resumed != nil:
		return r.matchMarker(found.Marker)
	case f.Pending == nil || !r.design.LogsPurges:
		return nil
	case f.Pending.Boundary <= f.Applied:
		return &UnmatchedError{*f.Pending, fmt.Sprintf("a checkpoint of op %d", f.Applied)}
	}
	return r.matchMarker(*f.Pending)
}

// matchMarker returns an error unless the log has the purge that m names.
func (r *Replica) matchMarker(m engine.Marker) error {
	es, err := r.entries(m.Boundary, m.Boundary+1)
	if err != nil {
		return err
	}
	e := &es[0]
	if e.Type != raftlog.Normal || len(e.Data) == 0 {
		return &UnmatchedError{m, "an entry without a request"}
	}
	c, err := decodeCommand(e.Op, e.Data)
	switch {
	case err != nil:
		return err
	case c.Request.Kind != op.Purge:
		return &UnmatchedError{m, c.Request.Kind.String()}
	case c.Request.Intent != m.Generation:
		return &UnmatchedError{m, fmt.Sprintf("a purge to generation %d", c.Request.Intent)}
	}
	return nil
}
