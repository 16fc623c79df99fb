package replica

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// A replica may take a checkpoint at any op of the log that it inherits. If it restarts from there, it
// must reach the same state as one that replays the log without interruption. So must the machines that
// start from that checkpoint because they copy the log later.
func TestRestartAtEveryOpOfTheBase(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"ordered":  func(*Config) {},
		"in-place": func(cfg *Config) { cfg.Variants.InPlace = true },
		"advance":  func(cfg *Config) { cfg.Design = Advance },
	} {
		for _, compacted := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/compacted=%v", name, compacted), func(t *testing.T) {
				c, source := inheritTwoLogs(t, change, compacted)
				r := c.replicas[source-1]
				first, last := r.member().ops.applied, r.member().ops.baseLast()
				require.Equal(t, compacted, first > 1)
				require.Less(t, first, r.member().ops.spans[1].Agreed)
				for _, s := range r.member().ops.spans {
					require.Less(t, s.Agreed+1, s.Last, "some checkpoint must fall between the two")
				}
				want, copies := c.replayedBase(), 0
				for n := first + 1; n <= last; n++ {
					c, source = inheritTwoLogs(t, change, compacted)
					c.checkpointAt(source, n)
					c.crash(source, n%2 == 0)
					require.NoError(t, c.boot(source))
					require.Equal(t, n, c.replicas[source-1].member().ops.applied)
					require.Equal(t, want, c.replayedBase(), "after a restart at op %d of %d", n, last)
					if slices.ContainsFunc(c.events, func(e observe.Event) bool { return e.Action == observe.CopyState && e.Op == n && e.Replica != source }) {
						copies++
					}
				}
				require.Equal(t, compacted, copies > 1, "other machines start from the checkpoint only if the base is compacted")
			})
		}
	}
}

// inheritTwoLogs returns a cluster in its third incarnation. Only the machine source has copied the base,
// and it has applied none of it. Each earlier incarnation wrote every kind of op, and ended with some
// that were not known to be committed. If compacted is true, the base starts from a snapshot.
func inheritTwoLogs(t *testing.T, change func(*Config), compacted bool) (c *cluster, source int) {
	c = newClusterOf(t, 3, func(cfg *Config) {
		change(cfg)
		if compacted {
			cfg.Compact, cfg.JournalBytes = Compaction{Ops: 1}, 128
		}
	})
	for i := range op.Generation(2) {
		c.elect()
		c.append("early")
		if compacted && i == 0 {
			for id, r := range c.replicas {
				c.checkpointAt(id+1, r.member().ops.applied)
			}
			c.settle()
		}
		session := c.do(&op.Request{Kind: op.Register}).Session
		if c.cfg.Design.Intents() && !compacted { // a purge writes a checkpoint, which compaction would use
			c.purge(2*i + 1)
		}
		at := c.do(&op.Request{Kind: op.Append, Session: session, Sequence: 1, Payloads: []op.Payload{"a", "b"}}).Position
		require.Equal(t, op.OK, c.do(&op.Request{Kind: op.StoreBookmark, Key: op.Key{Kind: op.Group}, At: at}).Code)
		if c.cfg.Design.Intents() {
			require.Equal(t, op.Mismatch, c.do(&op.Request{Kind: op.Purge, Intent: 2*i + 2, Expected: &op.Position{Incarnation: at.Incarnation, Offset: 99}}).Code)
		}
		require.Equal(t, op.OK, c.do(&op.Request{Kind: op.DeleteRecords, At: at}).Code)
		leader := c.leader()
		for range 3 {
			c.ask(&op.Request{Kind: op.Append, Payloads: []op.Payload{"uncommitted"}})
			for c.step(leader, Input{Work: true}) {
			}
		}
		if source = c.begin(); i == 0 {
			c.reach("a base everywhere", c.copied)
		}
	}
	for c.replicas[source-1].View().Copying {
		c.step(source, Input{Work: true})
	}
	return c, source
}

// checkpointAt makes a replica apply its log up to op n, and take a checkpoint there.
func (c *cluster) checkpointAt(id int, n op.Number) {
	r := c.replicas[id-1]
	for steps := 0; r.member().ops.applied < n || r.member().upkeep.durable < n; steps++ {
		require.Less(c.t, steps, 1000)
		job := Save
		if r.member().purger.Running() {
			job = PurgeOn
		} else if r.member().ops.applied < n {
			job = ApplyOne
		}
		c.step(id, Input{Work: true, Job: job})
	}
}

// replayedBase lets every machine copy and apply the base, and describes the state of each.
func (c *cluster) replayedBase() (states []string) {
	c.reach("the base applied everywhere", func() bool {
		return c.copied() && !slices.ContainsFunc(c.replicas, func(r *Replica) bool { return r.member().ops.applied < r.member().ops.baseLast() })
	})
	c.elect()
	c.reach("all ops everywhere", c.whole)
	for _, r := range c.replicas {
		f := r.member().eng.Facts()
		records, err := r.member().eng.Read(f.Start, 1<<20)
		require.NoError(c.t, err)
		f.Applied, f.Front = 0, 0 // they depend on the number of elections
		states = append(states, fmt.Sprintf("%+v %v %v %+v %x", f, records, r.member().eng.Bookmarks(), r.member().ops.starts, r.member().encodeExtra()))
	}
	return states
}
