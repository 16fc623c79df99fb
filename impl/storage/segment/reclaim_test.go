package segment

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// An unlink that reports an error may or may not have taken effect. In both cases, messages that
// are appended before the retry must survive the retry and a restart.
func TestAppendAfterAFailedRemovalOfTheLastFile(t *testing.T) {
	for _, failure := range []faultfs.Action{faultfs.FailAfter, faultfs.FailBefore} {
		for _, deleted := range []op.Offset{3, 0} {
			d, faults := newDisk(t), faultfs.NewSet()
			o := options(faults.Wrap(d.FS()))
			o.RemoveLast = true
			l, _, err := Open(o)
			require.NoError(t, err)
			require.NoError(t, l.Append(2, 0, 2, payloads(2, 3)))
			if deleted == 0 { // a torn write leaves a file without a batch, whose name the next file reuses
				require.NoError(t, l.files[0].h.Truncate("t", fileHeader))
				l, _, err = Open(o)
				require.NoError(t, err)
			}

			faults.Add(faultfs.New(failure))
			_, err = l.Reclaim(deleted)
			require.Error(t, err)
			faults.Clear()
			require.NoError(t, l.Append(3, deleted, 3, payloads(3, 2)))
			for more := true; more; {
				more, err = l.Reclaim(deleted)
				require.NoError(t, err)
			}

			o.Start, o.End, o.Applied, o.Timestamp = deleted, deleted+2, 3, 3
			l, _, err = checked(o)
			require.NoError(t, err, "failure %v with %d deleted messages", failure, deleted)
			bases, err := l.list()
			require.NoError(t, err)
			require.Equal(t, []op.Offset{deleted}, bases)
		}
	}
}

// A write that reports an error may have stored its batch, which a restart then finds.
func TestSkipDeletesTheBatchOfAFailedAppend(t *testing.T) {
	for _, restart := range []bool{false, true} {
		failure := faultfs.New(faultfs.FailAfter)
		failure.Label = "segment.roll.write"
		o := options(faultfs.NewSet(failure).Wrap(newDisk(t).FS()))
		l, _, err := Open(o)
		require.NoError(t, err)
		require.ErrorIs(t, l.Append(2, 0, 2, payloads(2, 3)), faultfs.ErrInjected)
		if restart {
			l, _, err = Open(o)
			require.NoError(t, err)
			require.True(t, l.Replaying())
		}

		l.SkipTo(3, 2)
		require.NoError(t, l.Passed(2))
		require.NoError(t, l.Append(3, 3, 3, payloads(3, 1)))
		for more := true; more; {
			more, err = l.Reclaim(3)
			require.NoError(t, err)
		}
		bases, err := l.list()
		require.NoError(t, err)
		require.Equal(t, []op.Offset{3}, bases, "restart %v", restart)
	}
}
