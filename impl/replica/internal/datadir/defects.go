package datadir

import "purgelab/impl/defect"

// This file holds the defects of this package; see package defect.

// defectIgnoreLostDisk takes a disk without a member record for the first member's.
func (d *Dir) defectIgnoreLostDisk() bool { return d.Defects.Has(defect.LostDiskUnnoticed) }

// defectIgnorePowerLoss lets a member continue after an unclean shutdown. Package
// consensus decides what it then does wrong.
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
