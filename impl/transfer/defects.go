package transfer

import "purgelab/impl/defect"

// This file holds the defects of this package; see package defect.

// defectOmitSessions is an injectable bug: when switched on, it removes the client session table
// from a snapshot.
func (s *Sender) defectOmitSessions(m *Manifest) {
	if s.o.Defects.Has(defect.SessionsNotTransferred) {
		m.Point.Extra = nil
	}
}

// defectAcceptAnyOffer reports whether the injectable bug is switched on that makes a receiver
// accept a snapshot without comparing it with its own state.
func (o *Own) defectAcceptAnyOffer() bool { return o.Defects.Has(defect.OlderOfferAccepted) }

// defectAcceptOlderGeneration makes a receiver accept a snapshot of a generation that it has already
// purged.
func (o *Own) defectAcceptOlderGeneration() bool {
	return o.Defects.Has(defect.OlderGenerationInstalled)
}
