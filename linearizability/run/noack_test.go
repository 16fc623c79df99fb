package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/seeds"
	"purgelab/linearizability/history"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Requests with ack=none appear in the history with an unknown outcome and no session.
// They take effect at most once, and most do if no messages are lost.
func TestUnacknowledgedRequests(t *testing.T) {
	var sent, seen int
	for seed := uint64(1); seed <= seeds.OrFewer(uint64(12), 3); seed++ {
		r := mustRun(t, Settings{Seed: seed, Faults: "none", Ops: 400})
		ops, err := history.Operations("history", r.History)
		require.NoError(t, err)
		stored := map[op.Payload]bool{}
		for i := range ops {
			for _, rec := range ops[i].Answer.Records {
				stored[rec.Payload] = true
			}
		}
		unknown := 0
		for i := range ops {
			o := &ops[i]
			if o.Outcome != operation.Unknown || o.Ask.Session != 0 || o.F == operation.Purge {
				continue
			}
			unknown++
			if o.F == operation.Append {
				sent++
				if stored[o.Ask.Payloads[0]] {
					seen++
				}
			}
		}
		require.Positive(t, r.Effects.Unacknowledged, "seed %d", seed)
		require.Equal(t, r.Effects.Unacknowledged, unknown, "seed %d", seed)
	}
	require.Greater(t, 2*seen, sent, "of %d appends that nobody awaited %d were read", sent, seen)
}
