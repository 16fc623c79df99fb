package replay

import (
	"purgelab/impl/observe"
	"purgelab/impl/replica"
)

// This file performs the snapshot transfers of a reset-record group. Its specification
// stages a whole snapshot in one action.

// takeResetOffer makes the leader of a reset-record group offer its followers a new snapshot to
// download. It first waits until any earlier offer times out. In this design a purge does not
// withdraw an offer, so the leader would otherwise keep serving the old snapshot.
func takeResetOffer(g *group, a *groupAct) error {
	if g.of(a).Replica.View().Offers != 0 {
		if err := takeDropOffer(g, a); err != nil {
			return err
		}
	}
	return takeOfferTransfer(g, a)
}

func takeResetManifest(g *group, a *groupAct) error {
	if err := takeGroupManifest(g, a); err != nil {
		return err
	}
	m := g.of(a)
	for m.pull.asked != nil {
		if err := g.chunk(m); err != nil {
			return err
		}
	}
	return nil
}

func takeResetDropTransfer(g *group, a *groupAct) error {
	m := g.of(a)
	if err := g.until(m, replica.Install, a.Action); err != nil {
		return err
	}
	return g.until(m, replica.Clear, observe.ReclaimOld)
}
