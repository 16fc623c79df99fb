package design

import (
	"purgelab/impl/defect"
	"purgelab/impl/observe"
	"purgelab/impl/storage/engine"
)

// This file holds the defects of this package; see package defect.

// defectForgetIntents makes a new leader forget the committed purge requests that it learned of
// before its election.
func (p *Purger) defectForgetIntents() {
	if p.defects.Has(defect.IntentForgotten) {
		*p.intents = nil
	}
}

// defectKeepProposal makes a deposed leader treat its purge proposal as still pending, so that it
// never proposes the purge again if the proposal was dropped.
func (p *Purger) defectKeepProposal() bool { return p.defects.Has(defect.SettledAtProposal) }

// defectProposeAgain proposes a purge while another proposal is outstanding.
func (p *Purger) defectProposeAgain() bool { return p.defects.Has(defect.TwoOutstanding) }

// defectRepeatPurge makes a duplicate purge op purge the partition again, instead of being ignored.
func (p *Purger) defectRepeatPurge() bool { return p.defects.Has(defect.DuplicatePurgeWipes) }

// defectCommitDuringCleanup lets an auto-commit poll store its bookmark while a purge is removing
// the bookmarks.
func (p *Purger) defectCommitDuringCleanup() bool { return p.defects.Has(defect.CommitDuringCleanup) }

// defectPostponePurge applies a purge op as a no-op and lets later ops overtake the purge.
func (p *Purger) defectPostponePurge(h Host) error {
	if !p.defects.Has(defect.ApplyPastPurge) {
		return nil
	}
	p.running.postponed = true
	return h.Materialize(p.running.boundary, engine.Effect{}, observe.Materialize)
}

// DefectPostponed reports whether a committed purge is currently being delayed by an injected bug,
// which lets later ops be applied before it.
func (p *Purger) DefectPostponed() bool { return p.running.postponed && p.running.task == nil }

// defectMoveBoundary is part of an injected bug that delays a purge while later ops are applied. It
// moves the purge's boundary to the last applied op, so that the purge wrongly removes those ops too.
func (p *Purger) defectMoveBoundary() {
	if p.running.postponed {
		p.running.boundary = p.eng.Facts().Applied
	}
}
