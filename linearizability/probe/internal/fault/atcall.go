package fault

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/traffic"
)

const (
	// callTimeout is how long after the reply a fault waits for its call.
	callTimeout = 3 * time.Second
	// A disk is quiet when it has had no call for quietAfterHit or, during a trace, for QuietInTrace. A
	// broker may never be quiet, so the wait ends after maxBusyDisk.
	quietAfterHit, QuietInTrace, maxBusyDisk = 30 * time.Millisecond, 400 * time.Millisecond, 2 * time.Second
	// A broker may reply first and make its calls afterwards. The disk therefore holds a call back until the reply
	// has had time to reach the client: for holdInTrace during the first maxHoldInTrace of a trace, and for
	// holdAtHit before a kill or a failure. The order of the two then does not depend on timing.
	holdInTrace, maxHoldInTrace, holdAtHit = 15 * time.Millisecond, 600 * time.Millisecond, 100 * time.Millisecond
)

// ErrNoCall is the error of a fault whose call did not come.
var ErrNoCall = errors.New("the broker did not make that call")

const atCallNeeds = DataDirectory | Disk | FUSE | Script

// The faults that hit one file system call of the next request, or of a recovery.
var (
	KillCall = &Fault{
		Name: "kill-call", Verb: "kill-call", Needs: atCallNeeds, Roles: anyRole, Stops: true, AtCall: true, KeepsData: true,
		Says:   "The node gets SIGKILL just before one file system call.",
		Report: Report{"Arrange to kill {} with SIGKILL just before {call}.", startAgain, adapter.Manual},
		begin:  watchCalls(true, nil),
	}
	PowerCall = &Fault{
		Name: "power-call", Verb: "power-call", Needs: atCallNeeds, Roles: anyRole, Stops: true, AtCall: true, NamesState: true, Simpler: KillCall,
		Says:   "The node loses power just before one file system call.",
		Report: Report{"Arrange to cut the power of {} just before {call}.", startAgain, adapter.Manual},
		begin:  watchCalls(true, losePower),
	}
	// ErrorCall ends with a restart, because a node may exit or refuse requests after an I/O error.
	ErrorCall = &Fault{
		Name: "error-call", Verb: "error-call", Needs: atCallNeeds, Roles: anyRole, Stops: true, AtCall: true, FailsCall: true,
		Says:   "One file system call fails. The node may then exit or refuse requests, so the probe restarts it afterwards.",
		Report: Report{"On {}, make {call} fail once, with {failure}.", "Kill {} with SIGKILL, {reboot}start it again on the same data", adapter.Manual},
		begin:  watchCalls(false, nil),
	}
	// TraceCalls breaks nothing. It lists the calls that the others can hit.
	TraceCalls = &Fault{
		Name: "trace-calls", Verb: "trace-calls", Needs: atCallNeeds, Roles: anyRole, Stops: true, AtCall: true, KeepsData: true, Traces: true,
		Says:   "It breaks nothing, and lists the file system calls that the other faults can hit.",
		Report: Report{"Record the calls of {}.", "Stop recording", adapter.Manual},
		begin:  watchCalls(false, nil),
	}
)

// KillsAtCall reports whether the fault stops a node before a call.
func (f *Fault) KillsAtCall() bool { return f.AtCall && !f.FailsCall && !f.Traces && !f.Holds }

// Target is the call that a fault hits, and the state that its power loss leaves.
type Target struct {
	powerfs.Selector
	// Failure is set if the fault fails the call.
	Failure powerfs.Failure
	// After is set if the fault holds the call when it has taken effect.
	After bool
	// Recovery is set if the fault first kills the nodes and starts them again. It then hits a call of that start.
	Recovery bool
	State    powerfs.State
	// Window, if not 0, replaces QuietInTrace as the time after the reply in which calls belong to the request.
	Window time.Duration
}

func (t Target) window() time.Duration { return cmp.Or(t.Window, QuietInTrace) }

// When returns "before" or "after", according to After.
func (t Target) When() string {
	if t.After {
		return "after"
	}
	return "before"
}

// Call is a file system call. At is its time on the clock of the history.
type Call struct {
	powerfs.Call
	At int64 `json:"at"`
}

// DiskCalls returns the event's calls without their times in the history.
func (e *Event) DiskCalls() (calls []powerfs.Call) {
	for _, c := range e.Calls {
		calls = append(calls, c.Call)
	}
	return calls
}

// watchCalls returns the function that begins a fault at a call. That call fails unless kills is set.
// afterKill, if not nil, runs when the nodes are down.
func watchCalls(kills bool, afterKill func(*Nemesis, *active) error) func(context.Context, *Nemesis, *active) error {
	return func(ctx context.Context, n *Nemesis, a *active) error {
		n.dropsAll = true
		var err error
		if a.Target.Recovery {
			n.Cluster.Stop(ctx.Done(), a.nodes, syscall.SIGKILL)
			n.Recorder.AllDown()
		}
		trap := newTrap(a, true)
		if n.shared {
			trap = powerfs.Trap{Covers: outsideTopics, Records: trap.Records}
		}
		if n.shared && n.Cluster.HasStore() { // the members take turns, and each sees all calls
			trap.Covers = func(string) bool { return false }
		}
		for _, node := range a.nodes {
			n.watch(a, node, trap)
		}
		if a.Target.Recovery {
			err = n.Cluster.StartAll()
		}
		a.strike = func(ctx context.Context) error {
			if kills {
				n.Cluster.Stop(ctx.Done(), a.nodes, syscall.SIGKILL)
			}
			n.collectCalls(a)
			if afterKill != nil && a.Effect {
				return afterKill(n, a)
			}
			return nil
		}
		a.heal = func(ctx context.Context) error {
			if Named(a.Fault).Traces {
				n.collectCalls(a)
				return nil
			}
			n.Cluster.Stop(ctx.Done(), a.nodes, syscall.SIGKILL)
			n.collectCalls(a)
			if a.Effect && a.Target.Failure != "" && a.Target.Kind == powerfs.Fsync {
				if err := n.reboot(a.nodes); err != nil {
					return err
				}
			}
			return n.startAgain(a.nodes)
		}
		return err
	}
}

// newTrap returns the trap of a fault at a call. It holds a failing call back only if the script is alone on its
// broker, where no other request waits meanwhile.
func newTrap(a *active, alone bool) powerfs.Trap {
	t, begin, ended := powerfs.Trap{Selector: a.Target.Selector, Failure: a.Target.Failure}, time.Now(), make(chan struct{})
	hold := func(limit time.Duration) {
		select {
		case <-ended:
		case <-time.After(limit):
		}
	}
	a.ended, t.Reads = ended, a.OfRead || slices.Contains(powerfs.ReadKinds, t.Kind)
	if f := Named(a.Fault); f.KillsAtCall() {
		t.Kill = func() { hold(holdAtHit) }
	} else if f.Traces {
		t.Records, t.Delay = true, func() { hold(min(holdInTrace, maxHoldInTrace-time.Since(begin))) }
	} else if alone {
		t.Hold = func() { hold(holdAtHit) }
	}
	return t
}

// reboot writes the disks back, and empties the caches of nodes that are down. After a failed fsync a
// cache may hold what the disk lacks, so a correct broker may refuse to start without a reboot.
func (n *Nemesis) reboot(nodes []int) error {
	err := n.Cluster.SyncDisks()
	if err == nil {
		_, err = n.Cluster.LosePower(nodes, powerfs.State{Rule: powerfs.KeepNone}, nil)
	}
	return err
}

// collectCalls ends the watches of a fault. It keeps the calls of the first node that was hit, or else of
// the first node.
func (n *Nemesis) collectCalls(a *active) {
	for i, w := range a.watches {
		calls, after := w.Close()
		hit := slices.ContainsFunc(calls, func(c powerfs.Call) bool { return c.Hit })
		if i > 0 && (a.Effect || !hit) {
			continue
		}
		a.After, n.traced = after, after
		a.Calls, a.Effect = nil, hit || Named(a.Fault).Traces || n.shared
		for _, c := range calls {
			a.Calls = append(a.Calls, Call{c, n.Recorder.Micros(c.Time)})
		}
	}
	a.watches = nil
}

// progress returns the time of the latest call on the fault's nodes, and whether its call has come.
func (a *active) progress() (latest time.Time, hit bool) {
	for _, w := range a.watches {
		at, own := w.Progress()
		if hit = hit || own; at.After(latest) {
			latest = at
		}
	}
	return latest, hit
}

// AwaitCall completes the active fault, which must be at a call. The request has ended, but a broker may do
// its work after the reply. AwaitCall therefore waits for the call, and then until the disk is quiet. It
// returns ErrNoCall if the call does not come.
//
// For a fault in a recovery, recovers must wait until the broker answers or its context is done.
func (n *Nemesis) AwaitCall(ctx context.Context, recovers func(context.Context) error) error {
	a := n.active
	close(a.ended)
	if a.Target.Recovery {
		if err := a.untilHit(ctx, recovers); err != nil {
			return err
		}
	}
	a.awaitQuiet(ctx)
	if err := cmp.Or(a.strike(ctx), ctx.Err()); err != nil || a.Effect {
		return err
	}
	return ErrNoCall
}

// awaitQuiet waits for the fault's call, and then until the disk is quiet.
func (a *active) awaitQuiet(ctx context.Context) {
	quiet, window := quietAfterHit, a.Target.window()
	if Named(a.Fault).Traces {
		quiet = min(window, QuietInTrace)
		traffic.Sleep(ctx, window)
	} else {
		_ = a.untilHit(ctx, func(ctx context.Context) error { traffic.Sleep(ctx, a.Target.Window+callTimeout); return nil }) // cannot fail
	}
	for begin := time.Now(); time.Since(begin) < maxBusyDisk; {
		latest, _ := a.progress()
		if left := quiet - time.Since(latest); left <= 0 || !traffic.Sleep(ctx, left) {
			break
		}
	}
}

// untilHit calls f, and cancels it when the fault's call has come. It returns f's error unless that is so.
func (a *active) untilHit(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer cancel()
		for _, hit := a.progress(); !hit && traffic.Sleep(ctx, time.Millisecond); {
			_, hit = a.progress()
		}
	}()
	err := f(ctx)
	cancel()
	<-done
	if _, hit := a.progress(); hit {
		return nil
	}
	return err
}
