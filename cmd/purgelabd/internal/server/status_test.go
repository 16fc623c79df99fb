package server

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/traces"
)

func TestFailedTransfersAreCounted(t *testing.T) {
	b, err := Open(Config{Dir: t.TempDir()})
	require.NoError(t, err)
	defer b.Close()
	p := b.newPartition(&topic{}, 0, 0)
	for _, action := range []observe.Action{traces.RefuseTransfer, traces.DropTransfer, traces.CommitInstall} {
		p.Observe(observe.Event{Action: action})
	}
	require.Equal(t, []uint64{2, 1}, []uint64{b.Status().TransferFailures, b.Status().SnapshotsInstalled})
}
