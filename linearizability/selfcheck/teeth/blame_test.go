package teeth

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

// A replica that contradicts its own past must not blame a peer.
func TestSingleReplicaBlamesNoOther(t *testing.T) {
	suite.Integration(t)
	violations := 0
	for _, tooth := range Table {
		s := tooth.settings(1)
		s.Replicas, s.Tune = 1, "audit=1"
		for _, v := range mustRun(t, s).Violations {
			require.NotRegexp(t, `on another|another replica|replica [02-9]`, v.String(), tooth.Name)
			violations++
		}
	}
	require.Greater(t, violations, 100)
}
