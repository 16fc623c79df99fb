package opened

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs/crashfs"
)

// A full disk can leave a journal without a file. The next startup must not take that for a loss.
func TestOnlyAJournalWithAFileIsRecorded(t *testing.T) {
	m := Member{FS: crashfs.New().FS(), Dir: "p0", ID: 1, DataDir: ".", Journal: "p0/journal"}
	require.NoError(t, m.FS.Mkdir("test", m.Dir))
	require.NoError(t, m.FS.Mkdir("test", m.Journal))
	require.NoError(t, record.Write(m.FS, "test", m.Journal+"/end.tmp", m.Identity, nil))
	for _, hasFile := range []bool{false, true} {
		if hasFile {
			require.NoError(t, record.Write(m.FS, "test", m.Journal+"/end", m.Identity, nil))
		}
		recorded, err := m.Record()
		require.NoError(t, err)
		require.Equal(t, hasFile, recorded)
		before, err := m.Check()
		require.NoError(t, err)
		require.Equal(t, hasFile, before)
	}
	m.ID++
	_, err := m.Check()
	require.ErrorIs(t, err, corrupt.ErrCorrupt, "the member record names another member")
}
