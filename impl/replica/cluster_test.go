package replica

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/defect"
	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/storage/engine"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

// cluster runs replicas in one loop over a lossless network, to test the steps of a replica.
type cluster struct {
	t        testing.TB
	cfg      Config
	disks    []*crashfs.Disk
	replicas []*Replica // nil: down
	boots    int
	losses   map[int]uint64 // of power, by machine
	now      int64
	token    uint64
	answers  map[uint64]op.Reply
	events   []observe.Event
	inbox    []Message
	faults   []*faultfs.Set // per disk, nil: none
	stopped  map[int]error  // replicas that stopped although their disk did not crash

	engines map[int]engine.Factory // by machine; see store_test.go
	calls   []storeCall            // not run yet
	hung    bool                   // store calls do not return
}

func (c *cluster) Observe(e observe.Event) { c.events = append(c.events, e) }

func newCluster(t testing.TB, n int, d defect.Set) *cluster {
	return newClusterOf(t, n, func(cfg *Config) { cfg.Defects = d })
}

func newClusterOf(t testing.TB, n int, change func(*Config)) *cluster {
	c := &cluster{t: t, answers: map[uint64]op.Reply{}, stopped: map[int]error{}, losses: map[int]uint64{}, faults: make([]*faultfs.Set, n)}
	c.cfg = Config{Cluster: 1, Dir: "p0", HeartbeatTicks: 5, ElectionTicks: 30, CheckpointOps: 1000, Sessions: 4,
		SegmentBytes: 1 << 12, JournalBytes: 1 << 16, Sink: c}
	change(&c.cfg)
	for i := range n {
		c.cfg.Members = append(c.cfg.Members, i+1)
		c.disks = append(c.disks, crashfs.New())
		fs := c.disks[i].FS()
		require.NoError(t, fs.Mkdir("test", "p0"))
		require.NoError(t, fs.SyncDir("test", "."))
		c.format(i + 1)
		c.replicas = append(c.replicas, nil)
	}
	for i := range n {
		require.NoError(t, c.boot(i+1))
	}
	return c
}

// format formats the disk of a new replica.
func (c *cluster) format(id int) {
	cfg := c.cfg
	cfg.ID, cfg.FS = id, c.disks[id-1].FS()
	require.NoError(c.t, Format(cfg))
}

func (c *cluster) boot(id int) error {
	cfg := c.cfg
	c.boots++
	cfg.BootID = 1 + c.losses[id]
	cfg.ID, cfg.FS, cfg.Rand = id, c.disks[id-1].FS(), rand.New(rand.NewPCG(uint64(id), uint64(c.boots)))
	if f := c.engines[id]; f != nil {
		cfg.Engine = f
	}
	if s := c.faults[id-1]; s != nil {
		cfg.FS = s.Wrap(cfg.FS)
	}
	r, err := Open(cfg)
	if err == nil {
		c.replicas[id-1] = r
		delete(c.stopped, id)
	}
	return err
}

func (c *cluster) crash(id int, power bool) {
	c.replicas[id-1] = nil
	if power {
		c.losses[id]++
		c.disks[id-1].PowerLoss(rand.New(rand.NewPCG(7, c.token)))
	} else {
		c.disks[id-1].ProcessCrash()
	}
}

// step passes one input to a replica, and takes the replica down if its disk crashes.
func (c *cluster) step(id int, in Input) (work bool) {
	r := c.replicas[id-1]
	if r == nil {
		return false
	}
	in.Now = c.now
	out, err := r.Step(in)
	if errors.Is(err, vfs.ErrCrashed) {
		c.replicas[id-1] = nil
		return false
	}
	if (c.faults[id-1] != nil || c.engines != nil) && err != nil {
		c.replicas[id-1], c.stopped[id] = nil, err
		return false
	}
	require.NoError(c.t, err)
	requireNested(c.t, r.mode.states())
	c.inbox = append(c.inbox, out.Messages...)
	for _, call := range out.Calls {
		c.calls = append(c.calls, storeCall{r, call})
	}
	for _, a := range out.Answers {
		c.answers[a.Token] = a.Reply
	}
	return out.Work
}

// settle delivers messages and lets the replicas do their disk work until the cluster is idle.
func (c *cluster) settle() {
	for range 10000 {
		busy := c.runCalls()
		for id := range c.replicas {
			if r := c.replicas[id]; r != nil && r.mode.hasWork() {
				c.step(id+1, Input{Work: true})
				busy = true
			}
		}
		inbox := c.inbox
		c.inbox = nil
		for i := range inbox {
			c.step(inbox[i].To, Input{Message: &inbox[i]})
			busy = true
		}
		if !busy {
			return
		}
	}
	c.t.Fatal("the cluster does not come to rest")
}

// turn advances one tick and runs until the cluster is idle, or stop returns true. It drops the
// messages for which lost returns true.
func (c *cluster) turn(stop func() bool, lost func(m *Message) bool) {
	c.now += 10
	for id := range c.replicas {
		c.step(id+1, Input{Tick: true})
	}
	for busy := true; busy; {
		busy = false
		for id, r := range c.replicas {
			if r != nil && !stop() && r.mode.hasWork() {
				c.step(id+1, Input{Work: true})
				busy = true
			}
		}
		for len(c.inbox) > 0 && !stop() {
			m := c.inbox[0]
			c.inbox = c.inbox[1:]
			if !lost(&m) {
				c.step(m.To, Input{Message: &m})
				busy = true
			}
		}
	}
}

// callStride is the distance between the disk calls at which an exhaustive test injects a
// crash: every call, or every fourth outside the nightly suite.
func callStride() int {
	if !suite.Exhaustive() {
		return 4
	}
	return 1
}

func never() bool        { return false }
func none(*Message) bool { return false }

func (c *cluster) leader() int {
	for id, r := range c.replicas {
		if r != nil && r.running() && r.member().readyToLead() {
			return id + 1
		}
	}
	return 0
}

// elect ticks until some replica leads.
func (c *cluster) elect() {
	for range 5000 {
		c.settle()
		if c.leader() != 0 {
			return
		}
		c.now += 10
		for id := range c.replicas {
			c.step(id+1, Input{Tick: true})
		}
	}
	c.t.Fatal("no leader")
}

// ask sends a request to the leader and does not wait.
func (c *cluster) ask(req *op.Request) uint64 {
	c.token++
	c.step(c.leader(), Input{Request: &Request{Token: c.token, Op: req}})
	return c.token
}

// do sends a request to the leader and waits for the reply.
func (c *cluster) do(req *op.Request) op.Reply {
	token := c.ask(req)
	c.settle()
	reply, ok := c.answers[token]
	require.True(c.t, ok, "no answer to %v", req.Kind)
	return reply
}

func (c *cluster) append(ps ...string) op.Reply {
	req := &op.Request{Kind: op.Append}
	for _, p := range ps {
		req.Payloads = append(req.Payloads, op.Payload(p))
	}
	return c.do(req)
}

func (c *cluster) purge(g op.Generation) op.Reply {
	return c.do(&op.Request{Kind: op.Purge, Intent: g})
}

// first polls from the start of the partition, and returns the reply's position and payloads as text.
func (c *cluster) first() string {
	return show(c.do(&op.Request{Kind: op.Poll, Strategy: op.First, Max: 100}))
}

func show(r op.Reply) string {
	var s []string
	for _, rec := range r.Records {
		s = append(s, string(rec.Payload))
	}
	return strings.TrimSpace(fmt.Sprintf("%v %v %s", r.Code, r.Position, strings.Join(s, " ")))
}

func (c *cluster) actions(id int) string {
	var s []string
	for _, e := range c.events {
		if e.Replica == id {
			a := string(e.Action)
			if e.Op > 0 {
				a += fmt.Sprintf("(%d)", e.Op)
			}
			s = append(s, a)
		}
	}
	return strings.Join(s, " ")
}

// copier returns the replica in the mode copying, or nil in another mode.
func (r *Replica) copier() *baseCopy {
	c, _ := r.mode.(*baseCopy)
	return c
}

func (r *Replica) running() bool { return r.member() != nil }

func (r *Replica) directory() *datadir.Dir { return &r.mode.opened().dir }
