package journal

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"purgelab/impl/internal/damagetest"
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

// damaged returns what one fault can make of a file: nil, its older versions, and for each byte a flipped bit, zeros from there
// on, and a truncation.
func damaged(now []byte, older [][]byte) [][]byte {
	all := append([][]byte{nil}, older...)
	for at := range now {
		flipped, zeroed := bytes.Clone(now), bytes.Clone(now)
		flipped[at] ^= 1 << (at % 8)
		clear(zeroed[at:])
		all = append(all, flipped, zeroed, now[:at])
	}
	return slices.DeleteFunc(all, func(b []byte) bool { return b != nil && bytes.Equal(b, now) })
}

// lives lists what may happen to a journal before it comes to rest. Each calls keep whenever its files may be copied.
var lives = map[string]func(t *testing.T, j *Journal, reopen func() *Journal, keep func()) *Journal{
	"appends": func(_ *testing.T, j *Journal, _ func() *Journal, _ func()) *Journal { return j },
	"a roll": func(t *testing.T, j *Journal, _ func() *Journal, _ func()) *Journal {
		require.NoError(t, j.Roll())
		return j
	},
	"two compactions": func(t *testing.T, j *Journal, _ func() *Journal, keep func()) *Journal {
		for range 2 {
			require.NoError(t, errors.Join(j.Append(nil, []raftlog.Entry{entry(j.Last()+1, 2)}), j.Roll()))
			_, err := j.Compact(j.Last())
			require.NoError(t, err)
			keep()
		}
		return j
	},
	"a skip": func(t *testing.T, j *Journal, _ func() *Journal, _ func()) *Journal {
		require.NoError(t, j.Skip(9, 2, []byte("note")))
		return j
	},
	"a skip and a vote": func(t *testing.T, j *Journal, _ func() *Journal, _ func()) *Journal {
		require.NoError(t, errors.Join(j.Skip(9, 2, []byte("note")), j.Append(&raftlog.State{Term: 3, Vote: 1, Commit: 9}, nil)))
		return j
	},
	"a power loss, and another frame of the same number": func(t *testing.T, j *Journal, reopen func() *Journal, keep func()) *Journal {
		require.NoError(t, errors.Join(j.Sync(), j.Append(&raftlog.State{Term: 3, Vote: 1, Commit: 1}, nil)))
		keep()
		j = reopen()
		require.NoError(t, j.Append(&raftlog.State{Term: 3, Vote: 2, Commit: 1}, nil))
		return j
	},
}

// Whatever happens to one file of a journal at rest, Open either names a file as corrupt, or finds the whole log.
func TestDamageAtRestLosesNothingSilently(t *testing.T) {
	for name, live := range lives {
		for _, c := range []struct {
			rest func(*Journal) error
			o    Options
		}{{(*Journal).Prove, Options{FileBytes: 400}}, {idle, Options{FileBytes: 400, Room: true}}, {idle, Options{FileBytes: 100}}} {
			t.Run(fmt.Sprintf("%s, %d bytes, room %t", name, c.o.FileBytes, c.o.Room), func(t *testing.T) {
				d, o, older := crashfs.New(), c.o, damagetest.Versions{}
				o.Dir, o.Identity = "journal", me
				reopen := func() *Journal {
					d.PowerLossAs(nil)
					o.FS = d.FS()
					j, _, err := Open(o)
					require.NoError(t, err)
					return j
				}
				keep := func() { older.Keep(d) }
				j := reopen()
				require.NoError(t, j.Append(&raftlog.State{Term: 2, Commit: 1}, []raftlog.Entry{entry(2, 1), entry(3, 2)}))
				keep()
				require.NoError(t, j.Append(&raftlog.State{Term: 2, Vote: 3, Commit: 1}, nil))
				keep()
				j = live(t, j, reopen, keep)
				require.NoError(t, c.rest(j))
				want, refused := []any{j.First(), j.State(), all(t, j)}, 0
				d.PowerLossAs(nil)

				for file, now := range damagetest.Files(d) {
					for _, data := range damaged(now, older[file]) {
						o.FS = damagetest.With(d, file, data).FS()
						k, _, err := Open(o)
						if err == nil {
							require.Equal(t, want, []any{k.First(), k.State(), all(t, k)}, "%s: %x", file, data)
							continue
						}
						require.ErrorIs(t, err, ErrCorrupt)
						require.ErrorContains(t, err, "journal/")
						require.NotEqual(t, endFile(o.Dir), file, "the log itself is intact")
						refused++
					}
				}
				require.Positive(t, refused)
			})
		}
	}
}

// The log calls a lost frame a torn write only if it may be one, and a refused journal keeps its bytes.
func TestTornWriteIsToldFromALoss(t *testing.T) {
	const file, torn, loss = "journal/00000001.log", "truncated a torn write", "writes that were fsynced are lost"
	for _, c := range []struct {
		proved, endDamaged bool
		want               string
	}{{false, false, torn}, {true, false, loss}, {false, true, loss}} {
		var log bytes.Buffer
		d := crashfs.New()
		o := Options{FS: d.FS(), Dir: "journal", Identity: me, Logger: hclog.New(&hclog.LoggerOptions{Output: &log})}
		j, _, err := Open(o)
		require.NoError(t, err)
		require.NoError(t, errors.Join(j.Append(nil, []raftlog.Entry{entry(2, 1)}), j.Sync()))
		if c.proved {
			require.NoError(t, j.Prove())
		}
		if c.endDamaged {
			require.NoError(t, d.Rot(endFile(o.Dir), 40, 1))
		}
		require.NoError(t, d.Tear(file, j.size-1))
		before := damagetest.Files(d)
		_, _, err = Open(o)
		said := fmt.Sprint(log.String(), err)
		require.Equal(t, []bool{c.want == torn, c.want == loss}, []bool{strings.Contains(said, torn), strings.Contains(said, loss)}, said)
		require.Contains(t, said, file)
		if c.want == loss {
			require.Equal(t, before, damagetest.Files(d))
		}
	}
}

func TestJournalOpensOnAFullDisk(t *testing.T) {
	d := crashfs.New()
	j, _ := open(t, d, 0)
	require.NoError(t, errors.Join(j.Append(nil, []raftlog.Entry{entry(2, 1)}), j.Sync()))
	d.SetCapacity(crashfs.Capacity{Bytes: 1, BlockBytes: 512})
	j, _ = open(t, d, 0)
	require.NotEqual(t, j.currentEnd(), j.recorded)

	d.SetCapacity(crashfs.Capacity{})
	require.NoError(t, idle(j))
	require.Equal(t, j.currentEnd(), j.recorded)
}

func TestIdleJournalWritesOnce(t *testing.T) {
	d, faults := crashfs.New(), faultfs.NewSet()
	j, _, err := Open(Options{FS: faults.Wrap(d.FS()), Dir: "journal", Identity: me})
	require.NoError(t, err)
	opened := d.Digest()
	require.NoError(t, idle(j))
	require.Equal(t, opened, d.Digest(), "an unchanged journal has nothing to prove")

	require.NoError(t, j.Append(nil, []raftlog.Entry{entry(2, 1)}))
	faults.Add(faultfs.New(faultfs.ShortWrite))
	require.NoError(t, idle(j), "a failed write is repeated later")
	require.Zero(t, j.recorded.seq)

	faults.Clear()
	require.NoError(t, idle(j))
	require.EqualValues(t, 1, j.recorded.seq)
	proved := d.Digest()
	require.NoError(t, idle(j))
	require.NoError(t, j.Prove())
	require.Equal(t, proved, d.Digest())
}
