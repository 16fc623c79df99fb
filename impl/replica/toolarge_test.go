package replica

import (
	"bytes"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/transfer"
)

// A snapshot that is too large to offer causes one warning, until an offer succeeds again. Other
// refusals cause none.
func TestTooLargeSnapshotWarnsOnce(t *testing.T) {
	c := newClusterOf(t, 3, moving)
	c.elect()
	c.history(5, 0)
	r := c.replicas[c.leader()-1]
	var out bytes.Buffer
	r.cfg.Logger = hclog.New(&hclog.LoggerOptions{Output: &out, Level: hclog.Warn})
	warningsAfter := func(reason transfer.Reason) int {
		require.NoError(t, r.member().offers.cannotOffer(&transfer.Refusal{Reason: reason, What: "manifest size in bytes", Want: 1, Got: 2}))
		return strings.Count(out.String(), "cannot offer a snapshot")
	}
	require.Equal(t, 0, warningsAfter(transfer.Behind))
	require.Equal(t, 1, warningsAfter(transfer.TooLarge))
	require.Equal(t, 1, warningsAfter(transfer.TooLarge))
	require.Contains(t, out.String(), "manifest size in bytes: expected 1, got 2")

	id := c.leader()%3 + 1
	c.crash(id, false)
	c.history(30, 0)
	require.NoError(t, c.boot(id))
	c.reach("it has what the others have", c.whole)
	require.Positive(t, c.count(c.leader(), observe.OfferTransfer, ""))
	require.Equal(t, 2, warningsAfter(transfer.TooLarge))
}
