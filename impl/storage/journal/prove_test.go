package journal

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"purgelab/impl/internal/raftlog"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
)

func idle(j *Journal) (err error) {
	for i := 0; i < IdleTicks && err == nil; i++ {
		err = j.Tick()
	}
	return err
}

// Whichever byte of a journal at rest is damaged, Open either reports corruption or finds the whole log. It logs each cut.
func TestDamageAtRestLosesNothingSilently(t *testing.T) {
	state := raftlog.State{Term: 2, Vote: 3, Commit: 1}
	entries := []raftlog.Entry{entry(2, 1), entry(3, 2)}
	for name, rest := range map[string]func(*Journal) error{"stopped": (*Journal).Prove, "idle": idle} {
		for _, o := range []Options{{FileBytes: 400}, {FileBytes: 400, Room: true}, {FileBytes: 100}} {
			t.Run(fmt.Sprintf("%s, %d bytes, room %t", name, o.FileBytes, o.Room), func(t *testing.T) {
				d := crashfs.New()
				o.FS, o.Dir, o.Identity = d.FS(), "journal", me
				j, _, err := Open(o)
				require.NoError(t, err)
				require.NoError(t, j.Append(&raftlog.State{Term: 2, Commit: 1}, entries))
				require.NoError(t, j.Append(&state, nil))
				require.NoError(t, rest(j))
				d.PowerLossAs(nil)
				refused, cut := 0, 0
				d.Walk(func(file string, _ uint64, _ bool, data []byte) {
					for at := range data {
						var log bytes.Buffer
						damaged := d.Clone()
						require.NoError(t, damaged.Rot(file, int64(at), 1<<(at%8)))
						o.FS, o.Logger = damaged.FS(), hclog.New(&hclog.LoggerOptions{Output: &log})
						j, report, err := Open(o)
						if err != nil {
							require.ErrorIs(t, err, ErrCorrupt)
							require.ErrorContains(t, err, file)
							refused++
							continue
						}
						require.Equal(t, entries, all(t, j), "%s byte %d", file, at)
						require.Equal(t, state, j.State(), "%s byte %d", file, at)
						require.NotNil(t, report.Torn)
						require.Contains(t, log.String(), file)
						cut++
					}
				})
				require.Positive(t, min(refused, cut))
			})
		}
	}
}

func TestIdleJournalWritesOnce(t *testing.T) {
	d, faults := crashfs.New(), faultfs.NewSet()
	j, _, err := Open(Options{FS: faults.Wrap(d.FS()), Dir: "journal", Identity: me})
	require.NoError(t, err)
	require.NoError(t, idle(j))
	require.Zero(t, j.Bytes(), "an empty journal has nothing to prove")

	require.NoError(t, j.Append(nil, []raftlog.Entry{entry(2, 1)}))
	written := j.Bytes()
	faults.Add(faultfs.New(faultfs.ShortWrite))
	require.NoError(t, idle(j), "a failed write is repeated later")
	require.Equal(t, written, j.Bytes())

	faults.Clear()
	require.NoError(t, idle(j))
	require.Greater(t, j.Bytes(), written)
	proved := d.Digest()
	require.NoError(t, idle(j))
	require.NoError(t, j.Prove())
	require.Equal(t, proved, d.Digest())
}
