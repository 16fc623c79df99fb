package fault

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"golang.org/x/sys/unix"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/traffic"
)

const (
	// A fault that targets a call is injected within that call's usual latency: half of such
	// faults within nearAim of the call, and all within farAim.
	nearAim, farAim = 2 * time.Millisecond, 20 * time.Millisecond
	// longFault is the longest pause or partition, in intervals. With the default interval
	// it exceeds the election timeouts of the brokers.
	longFault = 5
)

// Event describes one fault in the probe's list of injected faults. Its times are on the clock of
// the recorded history, in microseconds.
type Event struct {
	Fault string   `json:"fault"`
	Nodes []string `json:"nodes,omitempty"`
	Role  Role     `json:"role,omitempty"`
	From  int64    `json:"from"`
	To    int64    `json:"to"`
	// Effect is false if the fault found nothing to break.
	Effect bool   `json:"effect"`
	Detail string `json:"detail,omitempty"`
	// CaughtUp says whether the stopped node has shown that it used a Snapshot. It is nil if the broker does not show that.
	CaughtUp *bool `json:"caught_up,omitempty"`
	// Target is that of the fault's step, and Calls lists the calls that the node made meanwhile.
	Target Target `json:"-"`
	Calls  []Call `json:"calls,omitempty"`
	// OfRead is set for the trace of a read, which also lists the calls that change nothing.
	OfRead bool `json:"-"`
	// Background names the calls that Calls leaves out, because the idle broker makes them too.
	Background []string `json:"background,omitempty"`
	// Overlap is empty unless a request was sent while a call was held, which ended at To.
	Overlap Overlap `json:"overlap,omitempty"`
	// After is the disk after the last call of a trace. If other topics shared the node, it lacks their files, and Others
	// is the whole disk after all their traces.
	After, Others *powerfs.Snapshot `json:"-"`
	// Dropped describes the changes that a power loss dropped on the FUSE disk, and Loss the rest of its outcome.
	Dropped []string      `json:"dropped,omitempty"`
	Loss    *powerfs.Loss `json:"loss,omitempty"`
}

// Nemesis injects faults. Cluster is nil for a broker that the probe did not start.
type Nemesis struct {
	Faults []string
	// Interval is the mean time from the broker's recovery to the next fault.
	Interval time.Duration
	// AfterPurge delays each fault until a purge has been acknowledged since the recovery.
	AfterPurge bool
	// FaultCommand and HealCommand are the shell commands of the fault "command".
	FaultCommand, HealCommand string
	Logs                      string

	// PortsUnknown is set if the nodes do not listen at the addresses that the probe has chosen.
	PortsUnknown bool

	// Background, if not nil, is shared by all brokers of one build.
	Background *Background

	Cluster  *cluster.Cluster
	Broker   adapter.Broker
	Traffic  *traffic.Traffic
	Recorder *traffic.Recorder
	Rand     *rand.Rand
	// Record receives each event when it has ended.
	Record func(Event)

	// Pending, if not nil, replaces the turn of Faults. Run then injects the first fault that it returns,
	// without a pause after the recovery, and ends when it returns none.
	Pending func() []string

	active   *active   // nil while no fault is active
	victims  []int     // the nodes of the latest fault
	transfer *transfer // nil unless a Snapshot awaits its EndTransfer
	guessed  bool      // the latest Choose did not find the leader
	erased   bool      // a node has lost all its data
	dropsAll bool      // a fault at a call has begun, so a power loss leaves nothing to chance
	// shared is set if the members of a Group set the traps of a fault at a call.
	shared bool
	// traced is the disk at the end of the latest trace.
	traced *powerfs.Snapshot
	purges int // number of purges acknowledged before the latest heal
	turn   int
	// calm is what remains of the time before the next fault, or 0 if it is not drawn yet.
	calm time.Duration
}

// Run injects faults one after another. The next call continues the same sequence. Cancelling one
// of its three contexts ends it, with increasing urgency:
//   - due: a fault in progress runs its course.
//   - stop: that fault is healed at once.
//   - ctx: Run does not even wait for a node to shut down.
func (n *Nemesis) Run(ctx, stop, due context.Context) error {
	for ; n.Pending == nil && n.awaitRecovery(due) && n.awaitPurge(due) && n.awaitTurn(due); n.turn++ {
		if len(n.Faults) == 0 {
			continue
		}
		if err := n.inject(ctx, stop, n.Faults[n.turn%len(n.Faults)]); err != nil {
			return err
		}
	}
	for n.Pending != nil && len(n.Pending()) > 0 && n.awaitRecovery(due) && n.awaitPurge(due) {
		if err := n.inject(ctx, stop, n.Pending()[0]); err != nil {
			return err
		}
	}
	return n.restartExited()
}

// awaitPurge delays the next fault until another purge has been recorded, if n.AfterPurge is set.
// It returns false if the context is cancelled first.
func (n *Nemesis) awaitPurge(due context.Context) bool {
	for n.AfterPurge && len(n.Faults) > 0 && n.Recorder.Counts().Purges <= n.purges {
		if !traffic.Sleep(due, 5*time.Millisecond) {
			return false
		}
	}
	return true
}

// awaitTurn waits a random time before the next fault, n.Interval on average. It returns false if
// the context due is done first.
func (n *Nemesis) awaitTurn(due context.Context) bool {
	if n.calm == 0 {
		n.calm = time.Duration(n.Rand.Int64N(2*int64(n.Interval) + 1))
	}
	begin := time.Now()
	if !traffic.Sleep(due, n.calm) {
		n.calm = max(n.calm-time.Since(begin), 1)
		return false
	}
	n.calm = 0
	return true
}

// awaitRecovery waits for an acknowledged append, so that a fault never hits a broker that
// is still down. It returns false if stop is done.
func (n *Nemesis) awaitRecovery(stop context.Context) bool {
	restarted := time.Now()
	for before := n.Traffic.Written(); n.Traffic.Written() == before; {
		if !traffic.Sleep(stop, 5*time.Millisecond) {
			return false
		}
		if time.Since(restarted) > time.Second {
			restarted = time.Now()
			if n.restartExited() != nil {
				return false // Run tries again and returns the error
			}
		}
	}
	return true
}

// Exit is the value of Event.Fault for a broker process that exited although no fault stopped it.
const Exit = "exit"

// restartExited records the nodes that have crashed, and starts them again.
func (n *Nemesis) restartExited() error {
	if n.Cluster == nil {
		return nil
	}
	if err := errors.Join(n.Cluster.Exited()...); err != nil {
		n.Record(Event{Fault: Exit, From: n.Recorder.Fault(Exit, err.Error()), To: n.now(), Detail: err.Error()})
	}
	return n.Cluster.StartAll()
}

// inject begins a fault, holds it and heals it. It does nothing if stop is done first.
func (n *Nemesis) inject(ctx, stop context.Context, name string) error {
	f := Named(name)
	if len(f.random.oneOf) > 0 {
		f = pick(n.Rand, f.random.oneOf)
	} else if f.ErasesNode && n.erased {
		f = Lag
	}
	e := Event{Fault: f.Name}
	if len(f.random.roles) > 0 {
		if e.Role = pick(n.Rand, f.random.roles); len(n.Cluster.Nodes) == 1 {
			e.Role = All
		}
	}
	nodes := n.Choose(stop, e.Role)
	if len(f.random.aims) > 0 && !n.aim(stop, pick(n.Rand, f.random.aims), &e) {
		return nil
	}
	err := n.Begin(ctx, nodes, e)
	if err == nil && f.random.hold != nil {
		f.random.hold(stop, n)
	}
	if err == nil && f.random.lags {
		defer n.EndTransfer()
		err = n.lagBehindSnapshot(ctx, stop)
	}
	if err = errors.Join(err, n.Heal(ctx)); err == nil && f.random.lags {
		_, err = n.elect(ctx, electTimeout, &failover{}, alone)
	}
	return err
}

func pick[T any](r *rand.Rand, values []T) T { return values[r.IntN(len(values))] }

// aim waits until a client sends the kind of write that fault e is to interrupt, and returns while
// that write is probably in flight. It returns false if stop is done first.
func (n *Nemesis) aim(stop context.Context, aim traffic.Aim, e *Event) bool {
	call, ok := n.Traffic.AwaitCall(stop, aim)
	if !ok {
		return false
	}
	within := min(call.Latency, pick(n.Rand, []time.Duration{nearAim, farAim}))
	SleepUntil(call.Time.Add(time.Duration(n.Rand.Int64N(int64(within) + 1))))
	e.note("%d µs after a call of %s", time.Since(call.Time).Microseconds(), call.F)
	return true
}

// SleepUntil sleeps in the kernel, because Go's timers can be a millisecond late.
func SleepUntil(t time.Time) {
	if d := time.Until(t); d > 0 {
		timeout := unix.NsecToTimeval(d.Nanoseconds())
		_, _ = unix.Select(0, nil, nil, nil, &timeout) // a signal only shortens the sleep
	}
}

// LongestHold bounds the time for which a fault stays active, unless it waits for the clients.
func (n *Nemesis) LongestHold() time.Duration { return longFault * n.Interval }

func holdForInterval(stop context.Context, n *Nemesis) { n.hold(stop, n.Interval) }

// hold waits for a random time up to limit. It returns false if stop is done.
func (n *Nemesis) hold(stop context.Context, limit time.Duration) bool {
	return traffic.Sleep(stop, time.Duration(n.Rand.Int64N(int64(limit)+1)))
}

func (n *Nemesis) now() int64 { return n.Recorder.Micros(time.Now()) }
