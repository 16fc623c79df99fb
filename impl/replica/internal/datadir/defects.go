package datadir

import "purgelab/impl/defect"

// This file holds the defects of this package; see package defect.

// defectIgnoreLostDisk makes a replica whose disk was replaced start under its original member ID,
// instead of rejoining under a new one.
func (d *Dir) defectIgnoreLostDisk() bool { return d.Defects.Has(defect.LostDiskUnnoticed) }

// defectIgnorePowerLoss lets a member keep its ID after a power loss that may have cost it acknowledged
// writes. The defects of package consensus decide whether it then wrongly votes or acknowledges.
func (d *Dir) defectIgnorePowerLoss() bool {
	on := d.Defects.Has(defect.SuspectVotes, defect.SuspectAcks, defect.CommitClamped)
	d.Forgot = d.Forgot || on
	return on
}

// defectAgreeToTheEnd treats the uncommitted tail of an inherited log as committed.
func (d *Dir) defectAgreeToTheEnd(s *Span) {
	if d.Defects.Has(defect.AgreedToTheEnd) {
		s.Agreed = s.Last
	}
}
