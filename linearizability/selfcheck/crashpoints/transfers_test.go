package crashpoints

import (
	"cmp"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/impl/storage/engine"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

func TestTransfers(t *testing.T) {
	suite.Integration(t)
	for _, o := range designs {
		if !o.Design.Agrees() || !suite.Exhaustive() && o.Design != replica.Ordered {
			continue
		}
		t.Run(cmp.Or(o.Variants.String(), o.Design.String()), func(t *testing.T) {
			if o.Transfers, o.Stop, o.Jobs = 2, 1, *jobs; *full {
				o.Transfers, o.Every, o.Images = 3, 97, 2
			}
			r, err := Run(o)
			require.NoError(t, err)
			if *full {
				r.Print(os.Stdout)
			}
			t.Logf("%d cases: %v", r.Cases, r.Last)
			require.Empty(t, r.Reds)
			kinds := []Kind{FailBefore, LateAppends, LateCommit, LastingCrash, ProcessAfter, PowerAfter}
			if !o.Variants.InPlace { // it has no store
				kinds = append(kinds, StoreReturns)
			}
			for _, k := range kinds {
				require.Positive(t, r.Last[k][0], k)
			}
		})
	}
}

// Every setup must reach its incarnation and copy a snapshot. For a follower that returns, each profile and
// incarnation must have a setup with entries beyond the snapshot, and one without.
func TestTransferSetups(t *testing.T) {
	type combination struct {
		profile *profile
		ended   int
		beyond  bool
	}
	found := map[combination]bool{}
	for _, s := range transferSetups(&Options{Transfers: 2}) {
		c := newCluster(&Options{}, s, nil)
		c.filter = func(p packet) bool {
			if s.situation == &transferSituations[0] && c.event && p.replica != nil && p.replica.Transfer != nil && p.replica.Transfer.Offer != nil {
				found[combination{s.profile, s.ended, c.machine(p.from).Replica.View().Last > p.replica.Transfer.Offer.Point.Applied}] = true
			}
			return true
		}
		c.recording = true
		c.run()
		require.Empty(t, c.failureReason(), s)
		require.Greater(t, int(c.lineage.Begun), s.ended, s)
		require.True(t, slices.ContainsFunc(c.log, func(p recordedCall) bool { return p.duringEvent && p.Label == "transfer.checkpoint.rename" }), s)
	}
	require.Len(t, found, len(transferProfiles)*2*2)
}

// Each setup must reach the combination that it exists for.
func TestInterruptionSetups(t *testing.T) {
	for _, s := range interruptionSetups(replica.Ordered) {
		c := newCluster(&Options{}, s, nil)
		var offers []engine.Point
		record := func(p packet) bool {
			if p.replica != nil && p.replica.Transfer != nil && p.replica.Transfer.Offer != nil {
				offers = append(offers, p.replica.Transfer.Offer.Point)
			}
			return true
		}
		c.filter, c.recording = record, true
		c.run()
		require.Empty(t, c.failureReason(), s)
		if s.situation == &inheritances[0] {
			require.Greater(t, offers[0].End, op.Offset(4), "the snapshot must include ops of the new incarnation")
		}
		first := offers[0]
		require.Len(t, first.Bookmarks, 2, s)
		require.Positive(t, first.Start, s)
		require.Greater(t, first.Settled, first.Generation, s)

		last := slices.IndexFunc(c.log, func(p recordedCall) bool {
			return p.duringEvent && p.Label == "transfer.checkpoint.rename" && (!s.situation.keepsLogs || p.machine != c.machines[0].planned().Source.Machine)
		})
		require.Equal(t, s.interruption.delaysCalls(), c.log[last].holding, s)
		if s.interruption == interruptDownload {
			c = newCluster(&Options{}, s, []*Point{c.log[last].fault(LastingCrash)})
			c.filter = record
			c.run()
			require.Empty(t, c.failureReason(), s)
			require.Empty(t, offers[len(offers)-1].Bookmarks, "%v: the download must resume with a newer snapshot", s)
		}
	}
}

// The search must catch a replica that installs a snapshot over entries that it has acknowledged.
func TestTransfersCatchALateInstall(t *testing.T) {
	r, err := Run(Options{Design: replica.Ordered, Defects: defect.PurgeRacesInstall, Transfers: 1, Stop: 1})
	require.NoError(t, err)
	require.NotEmpty(t, r.Reds)
	require.True(t, r.Reds[0].Points[0].Kind.delivers(), r.Reds[0])
}
