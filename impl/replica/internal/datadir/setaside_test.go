package datadir

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/evidence"
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/vfs/crashfs"
)

// appendMarked appends and fsyncs one op whose data is mark, and leaves the journal open, as a crash would.
func appendMarked(t *testing.T, d *Dir, mark string) {
	t.Helper()
	jr, err := d.openJournal(d.JournalPath())
	require.NoError(t, err)
	require.NoError(t, jr.Append(&raftlog.State{Term: 2}, []raftlog.Entry{{Op: jr.Last() + 1, Term: 2, Data: []byte(mark)}}))
	require.NoError(t, jr.Sync())
}

// rotMark flips a bit of the op that appendMarked has written.
func rotMark(t *testing.T, disk *crashfs.Disk, mark string) {
	t.Helper()
	file, at := "", -1
	disk.Walk(func(path string, _ uint64, _ bool, data []byte) {
		if i := bytes.Index(data, []byte(mark)); i >= 0 && strings.Contains(path, "journal") {
			file, at = path, i
		}
	})
	require.NoError(t, disk.Rot(file, int64(at), 1))
}

// Later damage to the last frame of a journal that was set aside must not pass for a torn write.
func TestEndOfAJournalThatIsSetAsideIsRecorded(t *testing.T) {
	disk := crashfs.New()
	d := format(t, disk, 1)
	appendMarked(t, d, "the last op")
	require.NoError(t, d.Renounce(d.Rand, evidence.Log{}, Root))
	rotMark(t, disk, "the last op")
	_, err := d.openJournal(d.journalPath(Root))
	require.ErrorIs(t, err, corrupt.ErrCorrupt)
}

// The log of an install may lack ops that the machine has acknowledged in the log that was in use.
func TestInstallBesideAnUnusableLogDoesNotCount(t *testing.T) {
	const staged = "h1"
	disk := crashfs.New()
	d := format(t, disk, 1)
	appendMarked(t, d, "an early op")
	writeLog(t, d, d.JournalPath(), 6)
	rotMark(t, disk, "an early op")
	mkdir(t, d, staged)
	require.NoError(t, d.FS.Mkdir("test", d.journalPath(staged)))
	writeLog(t, d, d.journalPath(staged), 4)

	found, err := d.BestLog()
	require.NoError(t, err)
	require.Equal(t, staged, found.DataDir)
	require.Equal(t, evidence.Readable, found.Log.Worth())
}
