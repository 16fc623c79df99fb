package replica

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
)

// If the background scan finds corruption in old segment files, the replica stops, and its next
// startup scans all of them. If the corruption is real, the replica rejoins as a new member, or
// refuses to start if it is the only replica. If it was only a faulty read, the replica continues.
func TestDamageOfWhatABootTakesOnTrust(t *testing.T) {
	const file, note = "p0/gen-0/seg-00000000000000000000.log", "p0/doubt"
	for _, n := range []int{1, 3} {
		for _, rotten := range []bool{true, false} {
			c := newClusterOf(t, n, func(cfg *Config) { cfg.SegmentBytes, cfg.CheckpointOps = 256, 10 })
			c.elect()
			for range 30 {
				c.append("a")
			}
			c.settle()
			c.crash(1, true)
			if rotten {
				require.NoError(t, c.disks[0].Rot(file, 120, 1))
			}
			c.faults[0] = faultfs.NewSet()
			require.NoError(t, c.boot(1))
			require.Positive(t, c.replicas[0].Report().Engine.Segments.Unread)
			if !rotten {
				r, err := faultfs.Parse("bit-flip op=read at=120 bit=1")
				require.NoError(t, err)
				r.Path = file
				c.faults[0].Add(r)
			}
			c.settle()
			require.Nil(t, c.replicas[0])
			require.ErrorIs(t, c.stopped[1], corrupt.ErrCorrupt)
			require.Contains(t, c.stopped[1].Error(), file)
			_, err := c.disks[0].FS().Open(note)
			require.NoError(t, err)

			c.crash(1, true)
			err = c.boot(1)
			if rotten && n == 1 {
				require.ErrorIs(t, err, corrupt.ErrCorrupt)
				continue
			}
			require.NoError(t, err)
			if suspect := c.replicas[0].Report().Suspect; rotten {
				require.ErrorIs(t, suspect, corrupt.ErrCorrupt)
				c.reach("rejoined", c.rejoined)
			} else {
				require.NoError(t, suspect)
				_, err := c.disks[0].FS().Open(note)
				require.ErrorIs(t, err, vfs.ErrNotExist)
				c.elect()
				c.settle()
			}
			require.NotNil(t, c.replicas[0])
			require.Equal(t, "ok i1:g0:0"+strings.Repeat(" a", 30), c.first())
			c.crash(1, true)
			require.NoError(t, c.boot(1))
			require.NoError(t, c.replicas[0].Report().Suspect)
		}
	}
}

// A replica has set its first data directory aside for corruption, and has rejoined. A power loss undoes the removal of that
// directory, with its flag. If the member record is then lost, the outdated log must not pass for the one in use.
func TestFlaggedLogDoesNotCountWithoutAMemberRecord(t *testing.T) {
	for name, lose := range map[string]func(*crashfs.Disk) error{
		"corrupt": func(d *crashfs.Disk) error { return d.Rot("p0/member", 0, 1) },
		"missing": func(d *crashfs.Disk) error { return d.FS().Remove("test", "p0/member") },
	} {
		t.Run(name, func(t *testing.T) {
			const segment = "p0/gen-0/seg-00000000000000000000.log"
			c := newClusterOf(t, 3, func(cfg *Config) { cfg.SegmentBytes, cfg.CheckpointOps = 256, 10 })
			c.elect()
			for range 30 {
				c.append("a")
			}
			c.settle()
			c.crash(1, true)
			c.faults[0] = faultfs.NewSet() // allows the replica to stop
			require.NoError(t, errors.Join(c.disks[0].Rot(segment, 120, 1), c.boot(1)))
			c.settle()
			c.crash(1, true)
			first := c.disks[0].Clone()
			require.NoError(t, errors.Join(first.Rot(segment, 120, 1), c.boot(1)))
			c.reach("rejoined", c.rejoined)
			c.append("b")
			c.settle()
			inUse := c.lastWord(1)

			c.crash(1, false)
			fs := c.disks[0].FS()
			first.Walk(func(file string, _ uint64, dir bool, data []byte) {
				if _, exists := c.disks[0].Inode(file); exists {
					return
				} else if dir {
					require.NoError(t, fs.Mkdir("test", file))
					return
				}
				f, err := fs.Create("test", file)
				require.NoError(t, err)
				_, err = f.WriteAt("test", data, 0)
				require.NoError(t, errors.Join(err, f.Close()))
			})
			require.NoError(t, errors.Join(lose(c.disks[0]), c.boot(1)))
			require.Equal(t, Standing{Evidence: inUse.Evidence, Copied: true}, c.lastWord(1))
		})
	}
}
