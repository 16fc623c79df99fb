package segment

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

func TestFullFilesKeepLittleMemoryAndFewDescriptors(t *testing.T) {
	const batches = 12_000
	fs := crashfs.New().FS()
	require.NoError(t, fs.Mkdir("test", "log"))
	o := Options{FS: fs, Dir: "log", SegmentBytes: 20_000, IndexEvery: 1}
	l, _, err := Open(o)
	require.NoError(t, err)
	for i := range batches {
		require.NoError(t, l.Append(op.Number(i+2), op.Offset(i), op.Timestamp(i), []op.Payload{op.Payload(fmt.Sprint(i))}))
	}
	for from, done := op.Offset(0), false; !done; {
		from, done, err = l.SyncNext(from, batches)
		require.NoError(t, err)
	}
	o.End, o.Applied, o.Timestamp = batches, batches+1, batches
	reopened, _, err := Open(o)
	require.NoError(t, err)

	for _, l := range []*Log{l, reopened} {
		for i := op.Offset(0); i < batches; i += 7 {
			records, err := l.Read(i, batches, 1)
			require.NoError(t, err)
			require.Equal(t, fmt.Sprint(i), string(records[0].Payload))
			at, _, _, err := l.FirstAt(op.Timestamp(i), 0, batches)
			require.NoError(t, err)
			require.Equal(t, i, at)
		}
		require.Greater(t, len(l.files), openFiles+10)
		open := 0
		for _, f := range l.files[:len(l.files)-1] {
			require.LessOrEqual(t, cap(f.index), fullPoints)
			if f.h != nil {
				open++
			}
		}
		require.LessOrEqual(t, open, openFiles)
	}
}
