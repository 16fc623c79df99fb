package replica

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/op"
)

// beside drives a cluster with asynchronous fsyncs: any other step may occur between the request
// for an fsync and its completion.
type beside struct {
	*cluster
	rand  *rand.Rand
	syncs []func() error // per machine: asked for, not made
	acked map[op.Offset]string
	asked map[uint64]string // token -> payload
	lie   bool              // the call is not made, only said to have been
}

func newBeside(t testing.TB, n int, seed uint64, lie bool, changes ...func(*Config)) *beside {
	b := &beside{
		cluster: newClusterOf(t, n, func(c *Config) {
			c.SyncBeside, c.CheckpointOps, c.Sink = true, 20, nil
			for _, change := range changes {
				change(c)
			}
		}),
		rand: rand.New(rand.NewPCG(seed, 5)), syncs: make([]func() error, n),
		acked: map[op.Offset]string{}, asked: map[uint64]string{}, lie: lie,
	}
	return b
}

func (b *beside) input(id int, in Input) {
	r := b.replicas[id-1]
	if r == nil {
		return
	}
	in.Now = b.now
	out, err := r.Step(in)
	require.NoError(b.t, err)
	b.inbox = append(b.inbox, out.Messages...)
	if out.Sync != nil {
		require.Nil(b.t, b.syncs[id-1], "one sync at a time")
		b.syncs[id-1] = out.Sync
	}
	for _, a := range out.Answers {
		if a.Reply.Code == op.OK {
			b.acked[a.Reply.Position.Offset] = b.asked[a.Token]
		}
	}
}

func (b *beside) endSync(id int) {
	call := b.syncs[id-1]
	if call == nil {
		return
	}
	b.syncs[id-1] = nil
	var err error
	if !b.lie {
		err = call()
	}
	b.input(id, Input{Sync: &SyncResult{err}})
}

// restart takes a machine down and opens it again.
func (b *beside) restart(id int, power bool) error {
	b.crash(id, power)
	b.syncs[id-1] = nil
	return b.boot(id)
}

// step performs one random action on the cluster, which may be a crash if crashes is set.
func (b *beside) step(crashes bool) {
	id := 1 + b.rand.IntN(len(b.replicas))
	switch k := b.rand.IntN(100); {
	case k < 15:
		b.now += 10
		b.input(id, Input{Tick: true})
	case k < 50:
		if r := b.replicas[id-1]; r != nil && r.mode.hasWork() {
			b.input(id, Input{Work: true})
		}
	case k < 65:
		b.endSync(id)
	case k < 85 && len(b.inbox) > 0:
		m := b.inbox[0]
		b.inbox = b.inbox[1:]
		b.input(m.To, Input{Message: &m})
	case k < 99:
		b.token++
		b.asked[b.token] = fmt.Sprintf("message %d", b.token)
		b.input(id, Input{Request: &Request{Token: b.token, Op: &op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(b.asked[b.token])}}}})
	case crashes && b.rand.IntN(4) == 0:
		require.NoError(b.t, b.restart(id, b.rand.IntN(2) == 0))
	}
}

// rest runs the cluster until it is idle and has a leader.
func (b *beside) rest() {
	for range 100_000 {
		busy := false
		for id := 1; id <= len(b.replicas); id++ {
			for b.replicas[id-1].mode.hasWork() || b.syncs[id-1] != nil {
				b.input(id, Input{Work: true})
				b.endSync(id)
				busy = true
			}
		}
		for len(b.inbox) > 0 {
			m := b.inbox[0]
			b.inbox = b.inbox[1:]
			b.input(m.To, Input{Message: &m})
			busy = true
		}
		if !busy && b.leader() > 0 {
			return
		}
		if !busy {
			b.now += 10
			for id := range b.replicas {
				b.input(id+1, Input{Tick: true})
			}
		}
	}
	b.t.Fatal("the cluster does not come to rest")
}

var errLost = errors.New("an acknowledged message is not there")

// check cuts the power on all machines, and verifies that every acknowledged append survived.
func (b *beside) check() error {
	for id := range b.replicas {
		if err := b.restart(id+1, true); err != nil {
			return errors.Join(errLost, err)
		}
	}
	b.rest()
	f := b.replicas[b.leader()-1]
	got, err := f.Records(0, 1<<20)
	require.NoError(b.t, err)
	for o, text := range b.acked {
		if int(o) >= len(got) || string(got[o].Payload) != text {
			return fmt.Errorf("%w: %s at %d of %d", errLost, text, o, len(got))
		}
	}
	return nil
}

// With asynchronous fsyncs, acknowledged appends survive any interleaving and a power loss at any
// time.
func TestSyncBesideKeepsWhatWasAcknowledged(t *testing.T) {
	acked := 0
	for seed := range uint64(60) {
		b := newBeside(t, []int{1, 3}[seed%2], seed, false)
		b.rest()
		for range 1500 {
			b.step(true)
		}
		require.NoError(t, b.check(), "seed %d", seed)
		acked += len(b.acked)
	}
	require.Greater(t, acked, 3000)
}

// The check that acknowledged appends survive a power loss catches a driver that reports an
// asynchronous fsync as done without performing it.
func TestSyncBesideNotMade(t *testing.T) {
	found := 0
	for seed := range uint64(20) {
		b := newBeside(t, 1, seed, true)
		b.rest()
		for range 300 {
			b.step(false)
		}
		if errors.Is(b.check(), errLost) {
			found++
		}
	}
	require.Greater(t, found, 10)
}

// A follower may campaign during an fsync, after it has applied and checkpointed committed entries of
// that batch. Raft reads those entries, so compaction must keep them.
func TestCampaignDuringFsync(t *testing.T) {
	campaigns := 0
	for seed := range uint64(20) {
		b := newBeside(t, 3, seed, false, func(c *Config) { c.CheckpointOps, c.JournalBytes, c.Compact = 1, 64, Compaction{Ops: 1} })
		b.rest()
		for range 1500 {
			b.step(false)
			for i, r := range b.replicas {
				if es := r.member().raft.batch.Committed; r.member().raft.leading || len(es) == 0 || r.member().ops.committed < es[0].Op {
					continue
				}
				for range 2 * r.cfg.ElectionTicks {
					b.input(i+1, Input{Work: true})
					b.input(i+1, Input{Tick: true})
				}
				if r.member().upkeep.durable >= r.member().raft.batch.Committed[0].Op {
					campaigns++
				}
				b.rest()
			}
		}
		require.NoError(t, b.check(), "seed %d", seed)
	}
	require.Greater(t, campaigns, 5)
}
