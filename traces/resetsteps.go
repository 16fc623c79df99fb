package traces

import (
	"slices"
	"sort"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// This file holds the local steps that only reset-record has: journal writes, the stages of a
// purge, and requests that are held during one.

// The stages of a purge, named as in ResetRecord.tla.
const (
	stageNone     = "none"
	stageReset    = "reset"
	stageUnlinked = "unlinked"
	stageEmpty    = "empty"
	stageClean    = "clean"
	stageCleaned  = "cleaned"
)

// A resetStep is a transition in the state machine of a reset-record purge. Its action, such as
// deleting the segment files, takes the purge from one state to the next.
type resetStep struct {
	action   observe.Action
	from, to string
}

// resetSteps lists, in order, the disk operations of a purge in the reset-record design. The purge
// records its start, deletes the segments, records the new generation, deletes the bookmarks, and
// records its completion.
var resetSteps = []resetStep{
	{ResetFrontier, stageNone, stageReset},
	{UnlinkSegments, stageReset, stageUnlinked},
	{SyncSegments, stageUnlinked, stageEmpty},
	{ResetRecord, stageEmpty, stageClean},
	{UnlinkBookmarks, stageClean, stageClean},
	{SyncBookmarks, stageClean, stageCleaned},
	{PurgeComplete, stageCleaned, stageNone},
}

func findResetStep(a observe.Action) (resetStep, bool) {
	i := slices.IndexFunc(resetSteps, func(s resetStep) bool { return s.action == a })
	if i < 0 {
		return resetStep{}, false
	}
	return resetSteps[i], true
}

// resetProgress is what the trace events read so far show of a reset-record replica's journal and
// current purge.
type resetProgress struct {
	journal op.Number // the last op
	stage   string
	// The generations in the checkpoint's reset flag, the reset record and the completion record.
	resetting, recorded, completed op.Generation
	// early are the Hold steps of a purge that is requested and has not begun. The specification
	// requests and begins a purge in one step, so they wait for its ResetFrontier.
	early []step
	held  int // the requests that the specification holds
}

func (p *resetProgress) dropHeld() { p.early, p.held = nil, 0 }

func (p *resetProgress) booted(boot Line) {
	p.journal, p.stage = boot.Last, stageNone
	p.resetting, p.recorded, p.completed = boot.Resetting, boot.Generation, boot.Generation
	if boot.Kind == "begun" {
		// The last completed purge may be older; any lower generation will do.
		p.stage, p.completed = stageClean, boot.Generation-1
	}
}

// trackReset notes how far a reset-record replica's purge has got after trace event s, and returns
// the events for TLC to validate at this point. Usually that is just s. But the specification has no
// state for a purge that is requested and has not begun. Events from that time, such as holding back
// a client request, are postponed until the purge begins, or dropped.
func (d *localState) trackReset(s step) []step {
	p := &d.reset
	switch s.Action {
	case Hold:
		if p.stage == stageNone && p.recorded == p.completed {
			p.early = append(p.early, s)
			return nil
		}
		p.held++
	case Release, Refuse:
		if p.held == 0 && len(p.early) > 0 {
			p.early = p.early[1:]
			return nil
		}
		p.held--
	case ResetFrontier:
		d.advanceReset(s.Event)
		steps := append([]step{s}, p.early...)
		p.early, p.held = nil, p.held+len(p.early)
		return steps
	case StepFails:
		if p.stage == stageNone {
			return nil // the first step failed, so the purge never began
		}
		p.stage = stageNone
	case SyncFails:
		p.stage = stageNone
	case RecordNotSynced: // the purge is abandoned, but the record of its next step is in place
		for _, next := range resetSteps {
			if next.from == p.stage {
				s := s.Event
				s.Action = next.action
				d.advanceReset(s)
				break
			}
		}
		p.stage = stageNone
	case RetryPurge:
		p.stage = stageClean
	case CommitInstall:
		p.dropHeld()
		p.stage = stageNone
	default:
		d.advanceReset(s.Event)
	}
	return []step{s}
}

// advanceReset records how far a reset-record replica's purge has got, if trace event e reports one
// of the purge's disk operations. It ignores other events.
func (d *localState) advanceReset(e observe.Event) {
	s, ok := findResetStep(e.Action)
	if !ok {
		return
	}
	d.reset.stage = s.to
	switch e.Action {
	case ResetFrontier:
		d.reset.resetting, d.checkpoint = e.Generation, e.Applied
	case ResetRecord:
		d.reset.resetting, d.reset.recorded = 0, e.Generation
	case PurgeComplete:
		d.reset.completed = e.Generation
	}
}

// journalSteps splits event i of the trace, a journal write of several ops, into one event for each op.
//
// It adds two things for TLC. The field Count gets the number of elections so far, so that TLC can
// check that ops are overwritten only after a leader change. The op's content is copied from the
// later event that applies the op. Without such an event, TLC accepts any content.
func (b *builder) journalSteps(i int, l Line) []step {
	var steps []step
	elections := sort.SearchInts(b.log.elections, l.Number)
	for n := l.Op; n <= l.Last; n++ {
		e := observe.Event{Time: l.Time, Replica: l.Replica, Partition: l.Partition, Action: Journal, Op: n, Last: l.Last, Count: elections,
			Generation: l.Generation, Applied: l.Applied, Start: l.Start, End: l.End}
		effect, _ := b.nextMaterialize(n, i)
		steps = append(steps, step{Line: Line{Number: l.Number, Event: e}, does: opRecord(effect)})
	}
	b.local.reset.journal = l.Last
	return steps
}

// inferReset fills a gap in the trace of a reset-record replica that crashed after writing to disk,
// but before it reported the writes. Event i is the next boot, and shows what is on disk. From it,
// inferReset deduces the missing journal and purge events, and inserts them before the crash. It also
// notes in the crash event how much of the purge survived.
func (b *builder) inferReset(r *replicaState, i int, boot Line) {
	p, crash := &b.local.reset, &b.steps[r.crash]
	crash.Last, crash.Count, crash.Kind = boot.Last, boot.Count, boot.Kind
	crash.Generation, crash.Applied, crash.Resetting = boot.Generation, boot.Applied, boot.Resetting

	write := crash.Line
	write.Op = p.journal + 1
	for _, s := range b.journalSteps(i, write) {
		s.inferred = true
		b.insertBeforeCrash(r, s)
	}
	switch complete := boot.Kind == "complete"; {
	case boot.Generation > p.recorded:
		b.inferResetSteps(r, boot, ResetRecord, boot.Generation)
		if complete {
			b.inferResetSteps(r, boot, PurgeComplete, boot.Generation)
		}
	case complete && boot.Generation > p.completed:
		if p.stage == stageNone {
			b.inferBeforeCrash(r, r.event(RetryPurge, 0, boot.Generation))
			p.stage = stageClean
		}
		b.inferResetSteps(r, boot, PurgeComplete, boot.Generation)
	case boot.Resetting > max(p.recorded, p.resetting):
		b.inferResetSteps(r, boot, ResetFrontier, boot.Resetting)
	}
}

// inferResetSteps inserts, before a replica's crash, the events that it did not report for the purge
// to generation g. A reset-record purge is a fixed sequence of disk operations. The inserted events
// begin after the latest known operation, and end with the one given in the argument last.
func (b *builder) inferResetSteps(r *replicaState, boot Line, last observe.Action, g op.Generation) {
	for _, s := range resetSteps {
		if s.from != b.local.reset.stage || s.action == UnlinkBookmarks && last == ResetRecord {
			continue
		}
		floor := boot.Op
		switch s.action {
		case ResetFrontier:
			floor = boot.Last
		case ResetRecord:
			r.generation, r.start, r.end = g, 0, 0
		}
		e := r.event(s.action, floor, g)
		b.inferBeforeCrash(r, e)
		b.local.advanceReset(e)
		if s.action == last {
			return
		}
	}
}
