package probe

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

// natsRelease returns the program of a release of nats-server, or "" for the linked one.
func natsRelease(t *testing.T, version string) string {
	if version == server.VERSION {
		return ""
	}
	return suite.NATSRelease(t, version)
}

// The scripts of the end-to-end suite get the releases that they name. CI runs this test early, to compile those
// while other tests wait.
func TestNATSReleasesBuild(t *testing.T) {
	suite.E2E(t, "nats")
	for _, b := range trackRecord(t) {
		if version, ok := strings.CutPrefix(b.version, "nats-server "); ok && b.suiteName() == suite.E2ESuite {
			out, err := exec.Command(natsRelease(t, version), "--version").Output()
			require.NoError(t, err)
			require.Equal(t, "nats-server: v"+version+"\n", string(out))
		}
	}
}
