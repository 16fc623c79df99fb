package live

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/config"
)

// A broker whose retention removes every message before a purge is asked to must not pass,
// because its history is the same if it ignores all purges.
func TestRetentionDoesNotStandInForAPurge(t *testing.T) {
	p := New(config.Config{})
	p.Result.Purges, p.Result.Evidence = 8, &check.Evidence{Messages: 5, Expiries: 5}
	require.Equal(t, "no reply shows that a purge took effect", p.whyUndecided().String())
}
