package design

import (
	"purgelab/impl/defect"
	"purgelab/impl/engine"
)

// This file holds the defects of this package; see package defect.

// defectForgetIntents makes a new leader wait for intents that arrive from now on.
func (p *Purger) defectForgetIntents() {
	if p.defects.Has(defect.IntentForgotten) {
		p.intents = nil
	}
}

// defectKeepProposal keeps a proposal outstanding after a leader change.
func (p *Purger) defectKeepProposal() bool { return p.defects.Has(defect.SettledAtProposal) }

// defectProposeAgain proposes a purge while another proposal is outstanding.
func (p *Purger) defectProposeAgain() bool { return p.defects.Has(defect.TwoOutstanding) }

// defectRepeatPurge executes a duplicate purge op.
func (p *Purger) defectRepeatPurge() bool { return p.defects.Has(defect.DuplicatePurgeWipes) }

// defectCommitDuringCleanup lets an auto-commit poll pass a bookmark cleanup.
func (p *Purger) defectCommitDuringCleanup() bool { return p.defects.Has(defect.CommitDuringCleanup) }

// defectPostponePurge applies a purge op as a no-op and lets later ops overtake the purge.
func (p *Purger) defectPostponePurge(h Host) error {
	if !p.defects.Has(defect.ApplyPastPurge) {
		return nil
	}
	p.running.postponed = true
	return h.Materialize(p.running.boundary, engine.Effect{}, "Materialize")
}

// DefectPostponed reports whether committed ops go before the purge in progress.
func (p *Purger) DefectPostponed() bool { return p.running.postponed && p.running.task == nil }

// defectMoveBoundary makes a postponed purge cover the ops that overtook it.
func (p *Purger) defectMoveBoundary() {
	if p.running.postponed {
		p.running.boundary = p.eng.Facts().Applied
	}
}
