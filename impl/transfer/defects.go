package transfer

import "purgelab/impl/defect"

// This file holds the defects of this package; see package defect.

// defectOmitSessions removes the session table from a snapshot.
func (s *Sender) defectOmitSessions(m *Manifest) {
	if s.o.Defects.Has(defect.SessionsNotTransferred) {
		m.Point.Extra = nil
	}
}

// defectAcceptAnyOffer accepts a snapshot without comparing it with the local state.
func (o *Own) defectAcceptAnyOffer() bool { return o.Defects.Has(defect.OlderOfferAccepted) }

// defectAcceptOlderGeneration makes a receiver accept a snapshot of a generation that it has already
// purged.
func (o *Own) defectAcceptOlderGeneration() bool {
	return o.Defects.Has(defect.OlderGenerationInstalled)
}
