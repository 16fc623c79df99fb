package replica

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/internal/codec"
	"purgelab/impl/internal/damagetest"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/journal"
	"purgelab/impl/vfs/crashfs"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

// pasts lists what replica 1 may have been through. Each calls work, which changes every kind of file.
var pasts = map[string]func(c *cluster, work func()){
	"nothing special": func(_ *cluster, work func()) {
		work()
		work()
	},
	"a power loss": func(c *cluster, work func()) {
		work()
		c.crash(1, true)
		require.NoError(c.t, c.boot(1))
		if len(c.replicas) == 1 && c.replicas[0].View().Joining {
			c.begin()
		}
		c.reach("a leader", c.whole)
		work()
	},
	"a lag": func(c *cluster, work func()) {
		work()
		if len(c.replicas) > 1 {
			c.crash(1, false)
			c.elect()
			work()
			work()
			require.NoError(c.t, c.boot(1))
			c.reach("caught up", c.whole)
		}
		work()
	},
	"a new incarnation": func(c *cluster, work func()) {
		work()
		c.begin()
		c.reach("a leader", c.whole)
		work()
	},
}

// contents describes what clients can get from a replica.
func contents(r *Replica) (string, error) {
	m := r.member()
	f := m.eng.Facts()
	records, err := m.eng.Read(f.Start, 1<<20)
	return fmt.Sprint(f.Generation, f.Settled, f.Start, f.End, records, m.eng.Bookmarks(), codec.Encode(m.sessions.Entries())), err
}

// promises describes what a replica has promised to its peers.
func promises(r *Replica) string {
	term, vote := r.Vote()
	return fmt.Sprintf("member %x in term %d with vote %x, up to op %d", r.View().Member, term, vote, r.View().Last)
}

// replay makes a replica apply its whole log without its peers, and returns its contents.
func replay(r *Replica, commit op.Number) (string, error) {
	term, _ := r.Vote()
	heartbeat := &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(2)), To: new(r.View().Member), Term: &term, Commit: new(uint64(commit))}
	inputs := []Input{{Message: &Message{From: 2, To: 1, Incarnation: r.cfg.Incarnation, Raft: heartbeat}}}
	for range 2 * r.cfg.ElectionTicks { // a lone replica elects itself
		inputs = append(inputs, Input{Tick: true})
	}
	for _, in := range inputs {
		out, err := r.Step(in)
		for err == nil && out.Work {
			out, err = r.Step(Input{Work: true})
		}
		if err != nil {
			return "", err
		}
	}
	return contents(r)
}

// Whatever happens to one file of a replica at rest, the replica has all its promises and contents, or it notices. It then
// rejoins as a new member, or refuses to run if it has no peer. Its log counts only if it is whole.
func TestDamagedFileIsNoticed(t *testing.T) {
	suite.Integration(t)
	for design, change := range map[string]func(*Config){
		"ordered":    func(*Config) {},
		"in-place":   func(cfg *Config) { cfg.Variants.InPlace = true },
		"advance":    func(cfg *Config) { cfg.Design = Advance },
		"replicated": func(cfg *Config) { cfg.Policy = allReplicated },
	} {
		for _, size := range []int{1, 3} {
			for _, compact := range []Compaction{{}, {Ops: 4}} {
				for name, past := range pasts {
					t.Run(fmt.Sprintf("%s, %d replicas, compaction %t, %s", design, size, compact.On(), name), func(t *testing.T) {
						c := newClusterOf(t, size, func(cfg *Config) {
							cfg.CheckpointOps, cfg.SegmentBytes, cfg.JournalBytes, cfg.Compact = 5, 300, 600, compact
							change(cfg)
						})
						c.elect()
						older := damagetest.Versions{}
						past(c, c.varyFiles(older))
						c.requireDamageNoticed(older)
					})
				}
			}
		}
	}
}

// varyFiles returns a function that purges, appends, stores bookmarks and deletes records. It keeps the versions of replica 1's files.
func (c *cluster) varyFiles(older damagetest.Versions) func() {
	var intent op.Generation
	do := func(req op.Request) {
		require.Equal(c.t, op.OK, c.do(&req).Code, req.Kind)
		older.Keep(c.disks[0])
	}
	return func() {
		older.Keep(c.disks[0])
		if c.cfg.Design.Intents() {
			intent++
		}
		do(op.Request{Kind: op.Purge, Intent: intent})
		f := c.replicas[c.leader()-1].View().Facts
		at := op.Position{Incarnation: f.Incarnation, Generation: f.Generation, Offset: f.End}
		for i := range 6 {
			do(op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(fmt.Sprint("message ", c.token))}})
			do(op.Request{Kind: op.StoreBookmark, Key: op.Key{Kind: op.Group, ID: uint32(i % 2)}, At: at})
			at.Offset++
		}
		at.Offset -= 3
		do(op.Request{Kind: op.DeleteRecords, At: at})
		do(op.Request{Kind: op.DeleteBookmark, Key: op.Key{Kind: op.Group, ID: 1}})
	}
}

func (c *cluster) requireDamageNoticed(older damagetest.Versions) {
	for range 2 * journal.IdleTicks {
		c.turn(never, none)
	}
	before := c.replicas[0]
	promised, log := promises(before), before.Standing().Evidence
	want, err := contents(before)
	require.NoError(c.t, err)
	c.crash(1, false)

	alone, noticed := len(c.replicas) == 1, 0
	check := func(disk *crashfs.Disk) error {
		cfg := before.cfg
		cfg.FS = disk.Clone().FS()
		word, err := LastWord(cfg)
		if err != nil {
			return err
		}
		if word.Evidence.Intact && !word.Copied && (word.Evidence != log || word.Of != 0) {
			return fmt.Errorf("the log %+v counts, but the replica had %+v", word, log)
		}
		c.disks[0] = disk
		if err := c.boot(1); err != nil && alone && suspicious(err) {
			noticed++
			return nil
		} else if err != nil {
			return err
		}
		r := c.replicas[0]
		if s := r.Standing(); s.Suspect {
			noticed++
			if s.Evidence.Intact && (alone || !s.Copied) && s.Evidence != log {
				return fmt.Errorf("it keeps the log %+v, but it had %+v", s, log)
			}
			return nil
		}
		if got := promises(r); got != promised {
			return fmt.Errorf("it is %s, but was %s", got, promised)
		}
		got, err := replay(r, log.Last)
		if errors.Is(err, corrupt.ErrCorrupt) {
			noticed++
			return nil
		}
		if err == nil && got != want {
			return fmt.Errorf("it holds %s, but held %s", got, want)
		}
		return err
	}
	atRest := c.disks[0]
	require.NoError(c.t, check(atRest.Clone()))
	require.Zero(c.t, noticed, "the disk is undamaged")
	for what, disk := range damagetest.Each(atRest, older) {
		assert.NoError(c.t, check(disk), what)
	}
	require.Positive(c.t, noticed)
}
