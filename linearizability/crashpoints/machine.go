package crashpoints

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/linearizability/check"
	"purgelab/linearizability/history"
	"purgelab/linearizability/invariant"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/op"
)

// machine runs one crash-point test case: a single replica, its client and the checkers.
type machine struct {
	*host.Node[*replica.Replica]
	cluster *host.Cluster[*replica.Replica]
	o       Options
	now     int64
	token   uint64
	reply   *op.Reply // the reply to the request with this token
	steps   int

	rec     history.Recorder
	process int
	watch   *invariant.Checker

	points  []*Point // faults that have not fired; the first is armed
	struck  int
	broken  error // a failure that needs no checker
	calls   [][]crashfs.Call
	images  [2]imageList // disk images of the first and the second power loss
	ended   int          // the number of logged calls at the end of the workload
	settled bool         // the recovery from the first fault is complete
}

type imageList struct {
	list []crashfs.Image
	all  bool
}

// stepLimit is the number of steps after which a test case fails for making no progress.
const stepLimit = 20_000

func newMachine(o Options, points []*Point) *machine {
	m := &machine{cluster: host.NewCluster(1, "machine", replica.Open), o: o, points: points, watch: invariant.New(1, 1, 1), calls: make([][]crashfs.Call, 1)}
	m.Node = m.cluster.AddGroup(0, host.Driver{
		Config: m.config,
		Step:   func(_ int, in replica.Input) error { m.step(in); return nil },
	}).Nodes[1]
	m.watch.Design(o.Design)
	m.Faults = faultfs.NewSet()
	m.Faults.Hit = func(*faultfs.Error) { m.strike() }
	m.broken = m.Prepare(1)
	m.Disk.LogCalls(true)
	m.arm(0)
	return m
}

// arm schedules the next fault of the test case. skip is the number of disk calls to let pass first.
func (m *machine) arm(skip int) {
	m.Disk.Arm(nil)
	m.Faults.Clear()
	if len(m.points) == 0 {
		return
	}
	p := m.points[0]
	if r, ok := p.rule(); ok {
		m.Faults.Add(r)
		return
	}
	host.Trigger{Nth: p.Call + 1 + skip, After: p.Kind.after()}.Arm(m.Disk)
}

// strike records that the first of the test case's pending faults has fired, and sets up the
// following one, if any.
func (m *machine) strike() {
	p := m.points[0]
	m.points = m.points[1:]
	skip := 0
	if p.Kind == FailAfter {
		skip = 1 // the failed call still reaches the disk
	}
	m.keepCalls()
	m.struck++
	m.arm(skip)
}

// keepCalls saves the disk calls that preceded a fault in m.calls, and starts a new log of calls.
// Later test cases use the saved calls as places to inject faults.
func (m *machine) keepCalls() {
	m.calls[m.struck] = m.Disk.Calls()
	m.calls = append(m.calls, nil)
	m.Disk.LogCalls(true)
}

// Observe implements observe.Sink. It passes the replica's event to the invariant checker.
func (m *machine) Observe(e observe.Event) {
	e.Time, e.Replica = m.now, 1
	m.watch.Observe(e)
}

// down handles an error that stopped the replica. For an injected crash, it simulates the process
// crash or power loss that the test case asks for. For a disk error, it simulates a power loss. Any
// other error fails the test case.
func (m *machine) down(err error) {
	m.Stop()
	failure := host.ProcessCrash()
	var disk *replica.DiskError
	_, panicked := errors.AsType[*host.PanicError](err)
	switch {
	case !panicked && (errors.Is(err, vfs.ErrCrashed) || m.Disk.Crashed()) && len(m.points) > 0:
		if p := m.points[0]; p.Kind.power() {
			if p.Image == nil {
				l := &m.images[m.struck]
				l.list, l.all = m.Disk.Images(m.o.Images, rand.New(rand.NewPCG(uint64(p.Call), 1)))
				p.Image = l.list[0]
			}
			failure = host.PowerLoss(p.Image)
		}
		m.strike()
	case errors.As(err, &disk):
		failure = host.RandomPowerLoss(rand.New(rand.NewPCG(uint64(m.Boots), 2)))
	default:
		m.broken = fmt.Errorf("the replica stopped: %w", err)
		return
	}
	m.crash(failure)
}

// crash takes the replica down and reports that to the invariant checker.
func (m *machine) crash(f host.Failure) {
	m.Observe(observe.Event{Action: m.cluster.Crash(m.ID, f)})
}

// boot opens the replica, and retries until no injected fault stops it.
func (m *machine) boot() {
	for !m.Up() && m.broken == nil {
		if m.steps++; m.steps > stepLimit {
			m.broken = errors.New("stuck: the replica keeps failing at startup")
			return
		}
		if err := m.Boot(1); err != nil {
			m.down(err)
			continue
		}
		m.watch.Booted(m.now, 1, 0, m.Replica)
	}
}

func (m *machine) config(int) replica.Config {
	return m.Config(replica.Config{
		HeartbeatTicks: 1, ElectionTicks: 2, CheckpointOps: 5, Sessions: 16, SegmentBytes: 260, JournalBytes: 900,
		Rand: rand.New(rand.NewPCG(uint64(m.Boots), 3)), Sink: m, Defects: m.o.Defects, Design: m.o.Design, Variants: m.o.Variants,
	})
}

// step passes one input to the replica, which an injected fault may stop.
func (m *machine) step(in replica.Input) {
	if m.steps++; m.steps > stepLimit && m.broken == nil {
		m.broken = errors.New("stuck: the workload did not finish within the step limit")
	}
	in.Now = m.now
	out, err := m.Step(in)
	if err != nil {
		m.down(err)
		return
	}
	for i := range out.Answers {
		if a := &out.Answers[i]; a.Token == m.token {
			reply := a.Reply
			m.reply = &reply
		}
	}
	v := m.Replica.View()
	m.watch.Acknowledged(1, 0, v.Committed)
	m.watch.Stepped(m.now, 1, 0, m.Replica)
}

// settle lets the replica do all pending work, and reports whether it is still up.
func (m *machine) settle() bool {
	if _, err := m.cluster.Drain(stepLimit, func() bool { return m.broken != nil }); err != nil {
		m.broken = err
	}
	return m.Up() && m.broken == nil
}

func (m *machine) tick() bool {
	m.now += 10
	m.step(replica.Input{Tick: true})
	return m.Up() && m.settle()
}

// do sends a request until it gets a reply that is not retriable. A session registration cannot be
// retried, because it has no sequence number. If its reply is lost, do records an unknown outcome
// and sends a new registration.
func (m *machine) do(req *op.Request) op.Reply {
	if m.broken != nil {
		return op.Reply{}
	}
	m.rec.Invoke(m.process, m.now, req)
	m.watch.Invoked(0, req)
	for m.broken == nil {
		m.boot()
		if m.broken != nil {
			break
		}
		m.token++
		m.reply = nil
		m.step(replica.Input{Request: &replica.Request{Token: m.token, Op: req}})
		up := m.Up() && m.settle()
		for up && m.reply == nil && m.broken == nil {
			up = m.tick()
		}
		if m.reply == nil {
			if req.Kind == op.Register && m.broken == nil {
				m.rec.Unknown(m.process, m.now, 0, "the replica stopped")
				m.process++
				m.rec.Invoke(m.process, m.now, req)
			}
			continue
		}
		if m.reply.Code.Retriable() {
			if up {
				m.tick()
			}
			continue
		}
		m.rec.Answer(m.process, m.now, m.reply)
		m.watch.Returned(m.now, 0, req, m.reply)
		reply := *m.reply
		m.rest()
		return reply
	}
	return op.Reply{}
}

// rest runs the replica until it is idle. If the replica has just recovered from the test case's
// first fault, rest also saves the disk calls of that recovery. Later test cases inject a second
// fault at each of those calls.
func (m *machine) rest() {
	for m.broken == nil {
		m.boot()
		if m.broken == nil && m.settle() {
			if v := m.Replica.View(); v.Serving && v.Idle && !v.Purging && v.Facts.Applied == v.Committed {
				break
			}
			m.tick()
		}
	}
	if m.struck == 1 && !m.settled {
		m.settled = true
		m.calls[1] = m.Disk.Calls()
	}
}

// judge returns the reason why the test case fails, or "" if it passes.
func (m *machine) judge() (failure string) {
	if m.broken == nil {
		m.watch.Rest(m.now, 0, []invariant.Subject{m.Replica})
	}
	// An invariant violation is usually the cause of any other failure, so it comes first.
	if vs := m.watch.Violations(); len(vs) > 0 {
		return vs[0].String()
	}
	if m.broken != nil {
		return m.broken.Error()
	}
	ops, err := m.rec.Operations()
	if err != nil {
		return err.Error()
	}
	var how check.Options
	if m.o.Design == replica.Advance {
		how.Semantics.Numbering = model.Continue
	}
	r, _, err := check.History(context.Background(), ops, how)
	if err != nil || r.Verdict != verdict.Pass {
		return fmt.Sprintf("%s: %s %v", r.Property, r.Reason, err)
	}
	return ""
}
