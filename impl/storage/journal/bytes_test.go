package journal

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/internal/raftlog"
	"purgelab/impl/vfs/crashfs"
)

// BytesUpTo(n) must be 0 if compaction up to n would drop no op, even if an old file holds no ops. A
// replica does not compact in that case, so it would keep reporting those bytes as about to be
// removed.
func TestBytesUpToWaitsForAnOpToDrop(t *testing.T) {
	j, _, err := Open(Options{FS: crashfs.New().FS(), Dir: "journal", FileBytes: 256})
	require.NoError(t, err)
	require.NoError(t, j.Append(&raftlog.State{Term: 2, Vote: 1, Commit: Bootstrap}, nil))
	require.NoError(t, j.Append(nil, []raftlog.Entry{{Op: 2, Term: 2, Data: make([]byte, 300)}}))
	require.Zero(t, j.BytesUpTo(Bootstrap))
	require.Positive(t, j.BytesUpTo(2))
}
