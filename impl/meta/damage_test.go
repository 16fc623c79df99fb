package meta

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/impl/internal/damagetest"
	"purgelab/impl/storage/journal"
)

// Whatever happens to one file of a replica at rest, the replica has its whole log and its vote, or it notices. It then
// rejoins as a new member, or refuses to run if it has no peer.
func TestDamagedFileIsNoticed(t *testing.T) {
	for _, c := range []struct{ size, compactOps, missed int }{{1, 0, 0}, {1, 4, 0}, {3, 0, 0}, {3, 4, 0}, {3, 4, 12}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			p, older := newPlane(t, c.size, 1), damagetest.Versions{}
			p.cfg.CompactOps = c.compactOps
			for id := 1; id <= c.size; id++ {
				p.crash(id, false)
				p.boot(id)
			}
			client := p.caller()
			purge := func(times int) {
				for range times {
					one(t, client.do(Request{Kind: PurgePartition}))
					older.Keep(p.disks[0])
				}
			}
			purge(6)
			p.cut[0] = c.missed > 0
			purge(c.missed)
			p.agree()
			purge(6)
			p.rounds(2 * journal.IdleTicks)

			describe := func(m *Machine) string {
				term, vote := m.Vote()
				return fmt.Sprint(m.cfg.member.ID, term, vote, m.View().Last)
			}
			before, noticed := p.members[0], 0
			require.Equal(t, c.missed > 0, before.cfg.member.DataDir != rootDataDir, "it has installed a snapshot")
			p.crash(1, false)
			for what, disk := range damagetest.Each(p.disks[0], older) {
				cfg := p.cfg
				cfg.ID, cfg.FS, cfg.Rand = 1, disk.FS(), rand.New(rand.NewPCG(1, 1))
				switch m, err := Open(cfg); {
				case err != nil:
					assert.True(t, c.size == 1 && suspicious(err), "%s: %v", what, err)
					noticed++
				case m.Joining():
					noticed++
				default:
					assert.Equal(t, describe(before), describe(m), what)
				}
			}
			require.Positive(t, noticed)
		})
	}
}
