package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/internal/codec"
	"purgelab/impl/storage/record"
)

// Releases up to 0.4.0 wrote the member record in version 1, and also called an unfinished copy intact in it. In a group
// of three, the log that such a record keeps must therefore not count towards a majority of intact logs.
func TestKeptLogOfAnOldMemberRecordIsACopy(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { cfg.Policy = allReplicated })
	c.elect()
	c.append("a")
	restart := func(losesPower bool) Standing {
		c.crash(1, losesPower)
		require.NoError(t, c.boot(1))
		return c.replicas[0].Standing()
	}
	current := restart(true)
	require.True(t, current.Suspect)
	require.True(t, current.Evidence.Intact)
	require.False(t, current.Copied)
	require.Equal(t, current, restart(false), "a record of the current version is believed")

	fs, identity := c.disks[0].FS(), c.replicas[0].directory().Identity
	version2, _, err := record.Read(fs, "p0/member", identity)
	require.NoError(t, err)
	version1, found := codec.CutVersion2(version2)
	require.True(t, found)
	require.NoError(t, record.Write(fs, "test", "p0/member", identity, version1))
	old := restart(false)
	require.True(t, old.Copied)
	require.Equal(t, current.Evidence.Last, old.Evidence.Last, "a new incarnation can still start from the log")
}
