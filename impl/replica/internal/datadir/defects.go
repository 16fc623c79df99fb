package datadir

import "purgelab/impl/defect"

// This file holds the defects of this package; see package defect.

// defectIgnoreLostDisk makes a replica whose disk was replaced start under its original member ID,
// instead of rejoining under a new one.
func (d *Dir) defectIgnoreLostDisk() bool { return d.Defects.Has(defect.LostDiskUnnoticed) }

// defectIgnorePowerLoss reports whether an injected bug lets a replica keep its Raft ID after a
// power loss that may have cost it acknowledged writes. Several bugs need this. What the replica
// then does wrong, such as voting or acknowledging, is implemented in package consensus.
func (d *Dir) defectIgnorePowerLoss() bool {
	on := d.Defects.Has(defect.SuspectVotes, defect.SuspectAcks, defect.CommitClamped)
	d.Forgot = d.Forgot || on
	return on
}

// defectAgreeToTheEnd is an injected bug that treats all ops of an earlier incarnation as
// committed, including the uncommitted tail of its log.
func (d *Dir) defectAgreeToTheEnd(s *Span) {
	if d.Defects.Has(defect.AgreedToTheEnd) {
		s.Agreed = s.Last
	}
}
