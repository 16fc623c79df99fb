package vectordriver

import (
	"context"
	"errors"
	"fmt"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// The two replicas of an adapter.
const (
	subject = 0
	peer    = 1
)

var (
	errViolated  = errors.New("the run cannot go on after its last finding")
	errUnreached = errors.New("the run did not reach its fault")
)

// A run takes the replica through the steps of a case once.
type run struct {
	*caseRunner
	ctx  context.Context
	plan plan
	step int // the current one

	journal []adapter.Op // the committed ops, as the driver numbers them
	pending []adapter.Op // those that the replica lacks
	replays bool         // the replica has recovered, and finds its pending ops in the journal
	owed    []adapter.Op // a removal that has failed, and the ops that the replica has refused since
	// offTable is set while the replica is catching up from an outcome with needs. The case does not list the
	// states on that way, so a checkpoint follows.
	offTable bool

	peerCreated bool
	peerPending []adapter.Op

	story    []exchange
	calls    []string // the names of the calls at which faults were reached
	findings []finding
	stopped  bool // a finding has ended the run
}

func (c *caseRunner) run(ctx context.Context, p plan) (*run, error) {
	c.runs++
	r := &run{caseRunner: c, ctx: ctx, plan: p, journal: []adapter.Op{}}
	var err error
	for i := 0; i < len(c.Steps) && err == nil; i++ {
		r.step = i
		err = r.take(c.Steps[i])
	}
	if _, late := errors.AsType[*TimeoutError](err); late {
		return r, fmt.Errorf("step %d: %w; the requests were: %s", r.step, err, storyText(r.story))
	}
	if r.stopped = err == errViolated; r.stopped || err == errUnreached {
		return r, nil
	}
	return r, err
}

// failedBy reports whether a finding ended the run in the given step, or before it.
func (r *run) failedBy(step int) bool { return r.stopped && r.step <= step }

// take performs one step, and checks what clients see afterwards.
func (r *run) take(s vectors.Step) error {
	var err error
	switch skip := r.skips(); {
	case s.Action == vectors.Init:
		err = r.create(subject)
	case s.Action == vectors.Crash:
		r.commitElsewhere(s.Ops)
		if skip {
			return nil
		}
		return r.crash(subject, r.losesPower())
	case skip && (s.Action == vectors.Recover || s.Action == vectors.Send):
		return nil
	case s.Action == vectors.Recover && r.losesJournal():
		return r.recoverWithoutJournal()
	case s.Action == vectors.Recover:
		return r.recover(r.after[r.step], r.fault())
	case s.Action == vectors.Replay:
		err = r.catchUp()
	case s.Action == vectors.Apply:
		err = r.apply(s)
	case s.Action == vectors.Checkpoint:
		err = r.checkpoint(r.fault())
	case s.Action == vectors.Install:
		err = r.install(s)
	case s.Action == vectors.Send:
		err = r.send()
	}
	if err == nil && len(r.owed) > 0 && !r.nextIsWrite() {
		err = r.retry()
	}
	if err != nil || len(r.owed) > 0 || len(r.pending) > 0 || r.replays {
		return err
	}
	if r.plan.armed && r.step < r.plan.step-1 {
		return nil // the same run without the fault has checked this step
	}
	_, err = r.check(subject, r.after[r.step])
	return err
}

// skips reports whether the current step is one whose crash or snapshot the plan replaces.
func (r *run) skips() bool { return r.plan.direct && r.step < r.plan.step && !r.precedesFault() }

// precedesFault reports whether the current step is the crash before the recovery that has the fault.
func (r *run) precedesFault() bool {
	return r.step == r.plan.step-1 && r.Steps[r.step].Action == vectors.Crash
}

// losesPower reports whether the crash of the current step is a power loss.
func (r *run) losesPower() bool {
	later := r.step > r.plan.step && !r.plan.fault.powered
	return r.declared.has(adapter.PowerLoss) && (later || r.precedesFault() && r.plan.fault.power)
}

// fault returns the fault at a call of the current step, or nil.
func (r *run) fault() *adapter.Fault {
	if p := r.plan; p.armed && r.step == p.step && p.fault.atCall != "" {
		return &adapter.Fault{Kind: p.fault.atCall, Call: p.call}
	}
	return nil
}

func (r *run) losesJournal() bool {
	return r.plan.armed && r.step == r.plan.step && r.plan.fault == journalLoss
}

func (r *run) next() vectors.Step {
	if r.step+1 < len(r.Steps) {
		return r.Steps[r.step+1]
	}
	return vectors.Step{}
}

// nextIsWrite reports whether the next step applies an op that removes nothing.
func (r *run) nextIsWrite() bool {
	s := r.next()
	return s.Action == vectors.Apply && !s.Ops[0].Kind.Removes()
}

// commit numbers the ops that the adapter supports, and adds them to the journal.
func (r *run) commit(ops []vectors.Op) []adapter.Op {
	first := len(r.journal)
	for _, o := range ops {
		if r.declared.has(adapter.Bookmarks) || o.Kind != vectors.StoreBookmark && o.Kind != vectors.DeleteBookmark {
			r.journal = append(r.journal, numbered(o, len(r.journal)+1))
		}
	}
	committed := r.journal[first:len(r.journal):len(r.journal)]
	r.peerPending = append(r.peerPending, committed...)
	return committed
}

// commitElsewhere commits ops that the replica misses, and reports whether the adapter supports any of them.
func (r *run) commitElsewhere(ops []vectors.Op) bool {
	missed := r.commit(ops)
	if len(missed) > 0 {
		r.pending = append(r.pending, missed...)
		r.story = append(r.story, exchange{missed: missed})
	}
	return len(missed) > 0
}

func numbered(o vectors.Op, number int) adapter.Op {
	return adapter.Op{
		Number: number, Kind: o.Kind, Messages: o.Messages,
		Incarnation: int(o.Incarnation), Generation: int(o.Generation), Offset: int(o.Offset),
	}
}

func (r *run) apply(s vectors.Step) error {
	ops := r.commit(s.Ops)
	switch {
	case len(ops) == 0:
		return nil
	case len(r.owed) > 0:
		return r.offerWhileOwed(ops[0])
	}
	fault := r.fault()
	reply, err := r.ask(adapter.Request{Do: adapter.Apply, Op: &ops[0], Fault: fault})
	switch {
	case err != nil:
		return err
	case needsRestart(fault, reply):
		if err := r.restart(); err != nil || r.next().Action == vectors.Install {
			return err // a snapshot replaces whatever the crash has left
		}
		return r.catchUp()
	case reply.Reached && reply.Result == adapter.Error:
		r.checkNoWatermark(reply)
		r.owed = []adapter.Op{numbered(s.Resend[s.Retry[0]], ops[0].Number)}
		return nil
	}
	return r.checkReply(ops[0], s.Reply, reply)
}

// offerWhileOwed sends an op that follows a failed removal, unless the replica has refused an earlier one.
func (r *run) offerWhileOwed(op adapter.Op) error {
	if len(r.owed) == 1 {
		reply, err := r.ask(adapter.Request{Do: adapter.Apply, Op: &op})
		if err != nil || reply.Result == adapter.OK {
			return err
		}
	}
	r.owed = append(r.owed, op)
	return nil
}

// retry sends the failed removal again, and then the ops that were refused.
func (r *run) retry() error {
	removal, refused := r.owed[0], r.owed[1:]
	r.owed = nil
	reply, err := r.ask(adapter.Request{Do: adapter.Apply, Op: &removal})
	if err == nil {
		err = r.checkReply(removal, r.Steps[r.plan.step].Reply, reply)
	}
	if err != nil {
		return err
	}
	return r.applyAll(subject, refused)
}

func (r *run) applyAll(replica int, ops []adapter.Op) error {
	for i := range ops {
		request := adapter.Request{Do: adapter.Apply, Replica: replica, Op: &ops[i]}
		reply, err := r.ask(request)
		if err != nil {
			return err
		}
		if reply.Result != adapter.OK && reply.Result != adapter.Invalid {
			return r.failed(request, reply)
		}
	}
	return nil
}

func (r *run) checkpoint(fault *adapter.Fault) error {
	request := adapter.Request{Do: adapter.Checkpoint, Fault: fault}
	reply, err := r.ask(request)
	switch {
	case err != nil:
		return err
	case needsRestart(fault, reply):
		if err := r.restart(); err != nil {
			return err
		}
		if err := r.catchUp(); err != nil {
			return err
		}
		return r.checkpoint(nil)
	case reply.Result == adapter.OK:
		return nil
	case reply.Reached:
		return r.checkpoint(nil)
	}
	return r.failed(request, reply)
}

// needsRestart reports whether a request's fault has stopped the replica.
func needsRestart(fault *adapter.Fault, reply adapter.Reply) bool {
	return reply.Reached && (fault.Kind == adapter.CrashAtCall || reply.Result == adapter.Stopped)
}

func (r *run) create(replica int) error {
	request := adapter.Request{Do: adapter.Create, Replica: replica, Suite: r.Suite}
	reply, err := r.adapter.Ask(r.ctx, request)
	if err == nil && reply.Result != adapter.OK {
		err = &ProtocolError{adapter.Create, "expected the result ok, found " + resultText(reply)}
	}
	return err
}

// must sends a request that has to succeed.
func (r *run) must(request adapter.Request) (adapter.Reply, error) {
	reply, err := r.ask(request)
	if err == nil && reply.Result != adapter.OK {
		err = r.failed(request, reply)
	}
	return reply, err
}

// ask sends a request. It returns errUnreached if the request had a fault and did not reach it.
func (r *run) ask(request adapter.Request) (adapter.Reply, error) {
	reply, err := r.adapter.Ask(r.ctx, request)
	exit, exited := errors.AsType[*ExitError](err)
	// The same request has succeeded without its fault, so an adapter that ends has reached the fault.
	if reply.Reached = request.Fault != nil && (reply.Reached || exited); reply.Reached {
		r.calls = append(r.calls, callName(request.Fault, reply))
	}
	r.story = append(r.story, exchange{request: request, reply: reply})
	switch {
	case exited:
		return reply, r.stop(vectors.Opens, "the adapter exits", "a reply", exit.Error())
	case err != nil:
		return reply, err
	case !knownResult(reply.Result):
		return reply, &ProtocolError{request.Do, `"result" must be ok, invalid, refused, error or stopped`}
	case request.Fault != nil && !reply.Reached && reply.Result != adapter.Refused:
		return reply, errUnreached
	}
	return reply, nil
}

func knownResult(r adapter.Result) bool {
	return r == adapter.OK || r == adapter.Invalid || r == adapter.Refused || r == adapter.Error || r == adapter.Stopped
}
