package play

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/inject"
	"purgelab/traces/vectors/driver/judge"
)

var (
	errViolated  = errors.New("the run cannot go on after its last finding")
	errUnreached = errors.New("the run did not reach its fault")
	errEnded     = errors.New("other runs cover the rest of this one")
)

// A run takes the replica through the steps of a case once.
type run struct {
	*caseRunner
	ctx  context.Context
	log  inject.Injector // that of the case, as the variant wraps it
	plan Plan
	step int // the current one
	// studies is set in the first run of a case. See inject.Setup.
	studies bool

	journal []adapter.Op // the committed ops, as the driver numbers them
	pending []adapter.Op // those that the replica lacks
	replays bool         // the replica has recovered, and finds its pending ops in the journal
	owed    []adapter.Op // a removal that has failed, and the ops that the replica has refused since
	// offTable is set while the replica is catching up from an outcome with needs. The case does not list the
	// states on that way, so a checkpoint follows.
	offTable bool
	// checkpointed is the number of the last op that a checkpoint or an install has made durable.
	checkpointed int
	erred        bool // the driver's disk has given the replica an I/O error since it started
	// acknowledged is set if the request with the first fault has been answered ok, and before the instant of a crash.
	acknowledged bool
	stepDone     bool // the replica has acknowledged all of the current step
	crashes      int  // of the replica so far
	// diskIsFull is set while the disk has a capacity, and freedSpace once a removal of a fullCase has freed some of it.
	diskIsFull, freedSpace bool

	shown          judge.View  // the latest view that was checked
	unacknowledged *judge.View // the messages of a failed append that the replica serves
	floor          judge.Floor
	recreated      bool // a re-creation is committed

	peerCreated bool
	peerApplied []adapter.Op
	peerPending []adapter.Op

	story     []Exchange
	calls     []string // the names of the calls at which faults were reached
	findings  []Finding
	explained []Finding
	stopped   bool // a finding has ended the run
	repeats   bool // it has ended at a disk from which another run has recovered
	detours   []Detour

	// endings holds the later recoveries of the run, and skipped what another run has found after the last of them.
	endings []ending
	skipped []Finding

	recoveries          []string // the view after each recovery
	recoveredCheckpoint bool     // a recovery has followed a checkpoint

	// Only the driver's disk tells these.
	stepCalls      [][]inject.CallID // the most calls of a request in each step
	stepSizes      map[int][]int     // the bytes that each of them has written
	stepLosses     map[int]requestLosses
	restartCalls   []inject.CallID // the calls of the recovery from the fault
	readCache      bool            // a recovery could read data that was in the page cache only
	recoveryUndone bool            // a power loss in a recovery has dropped some of its changes
	assumesTear    bool            // a power loss has torn a write where ext4 does that only under an assumption
	transcript     []inject.SentRequest
	lastCrash      powerfs.Aftermath // what the latest crash has left
	// gone holds the paths that the latest removal and its checkpoints have unlinked. It is nil before one.
	gone []string
}

// run makes one run. explained holds the findings that it need not show again.
func (c *caseRunner) run(ctx context.Context, p Plan, explained []Finding) (*run, error) {
	c.runs++
	r := &run{caseRunner: c, ctx: ctx, plan: p, explained: explained, journal: []adapter.Op{}, stepCalls: make([][]inject.CallID, len(c.Steps))}
	r.stepSizes, r.stepLosses = map[int][]int{}, map[int]requestLosses{}
	r.log = c.variant.wrap(c.injector)
	setup := inject.Setup{Padding: p.Padding(), Repair: p.Repair}
	r.studies = !p.Armed && p.Step == 0 && p.Fault == ProcessCrash
	setup.Studies = r.studies
	r.log.Begin(setup)
	err := r.takeSteps()
	if client.LeavesUndecided(err) {
		return r, fmt.Errorf("step %d: %w; the requests were: %s", r.step, err, storyText(r.story))
	}
	r.stopped = err == errViolated
	if err != nil && !r.stopped && err != errUnreached && err != errEnded {
		return r, err
	}
	r.rememberEndings()
	return r, nil
}

func (r *run) takeSteps() (err error) {
	if r.full != nil {
		return r.takeFullCase()
	}
	for i := 0; i < len(r.Steps) && err == nil; i++ {
		r.step, r.stepDone = i, false
		if r.endsEarly() {
			return errEnded
		}
		err = r.take(r.Steps[i])
	}
	return err
}

// refusedFirst reports whether the run has ended because the log has answered the first of the selected ops with a result
// other than ok. Only that refuses a long message: an exit is no answer, and after ok every finding counts.
func (r *run) refusedFirst(selected func(adapter.Op) bool) bool {
	first := slices.IndexFunc(r.story, func(x Exchange) bool { return x.Request.Op != nil && selected(*x.Request.Op) })
	return r.stopped && first >= 0 && first == len(r.story)-1 && knownResult(r.story[first].Reply.Result)
}

// failedBy reports whether a finding ended the run in the given step, or before it.
func (r *run) failedBy(step int) bool { return r.stopped && r.step <= step }

// reachedAll reports whether the run has reached each fault of its plan.
func (r *run) reachedAll() bool { return len(r.calls) > 1 || len(r.calls) == 1 && r.plan.Second == nil }

// take performs one step, and checks what clients see afterwards.
func (r *run) take(s vectors.Step) error {
	var err error
	switch skip := r.skips(); {
	case s.Action == vectors.Init:
		err = r.createSubject()
	case s.Action == vectors.Crash:
		r.commitElsewhere(s.Ops)
		if skip {
			return nil
		}
		return r.crash(client.Subject, r.losesPower(r.plan, r.step))
	case skip && (s.Action == vectors.Recover || s.Action == vectors.Send):
		return nil
	case s.Action == vectors.Recover && r.losesJournal():
		return r.recoverWithoutJournal()
	case s.Action == vectors.Recover:
		return r.recover(r.after[r.step], r.fault())
	case s.Action == vectors.Replay:
		err = r.catchUp()
	case s.Action == vectors.Apply && slices.Contains(r.plan.Omits, r.step):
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
	if r.plan.Armed && r.step < r.plan.Step-1 {
		return nil // the same run without the fault has checked this step
	}
	r.stepDone = true
	if !r.takesView() {
		r.shown = judge.ViewOf(r.after[r.step].Outcomes[0])
		return nil
	}
	_, err = r.check(client.Subject, r.after[r.step])
	if s.Action == vectors.Install {
		r.floor = judge.Floor{Acknowledged: r.shown.Start, Checkpointed: r.shown.Start}
	}
	return err
}

// skips reports whether the current step is one whose crash or snapshot the plan replaces.
func (r *run) skips() bool {
	return r.plan.direct && r.step < r.plan.Step && !r.precedesFault(r.plan, r.step) || slices.Contains(r.plan.Omits, r.step)
}

// precedesFault reports whether a step is the crash before the recovery that has the fault.
func (c *caseRunner) precedesFault(p Plan, step int) bool {
	return step == p.Step-1 && c.Steps[step].Action == vectors.Crash
}

// losesPower reports whether the crash of a step is a power loss.
func (c *caseRunner) losesPower(p Plan, step int) bool {
	later := step > p.Step && !p.Fault.powered
	return c.declared.Has(adapter.PowerLoss) && (later || c.precedesFault(p, step) && p.Fault.Power)
}

// fault returns the fault at a call of the current step, or nil.
func (r *run) fault() *adapter.Fault {
	if p := r.plan; p.Armed && r.step == p.Step && p.Fault.AtCall != "" {
		return &adapter.Fault{Kind: p.Fault.AtCall, Call: p.Call}
	}
	return nil
}

func (r *run) losesJournal() bool {
	return r.plan.Armed && r.step == r.plan.Step && r.plan.Fault == journalLoss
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
		if r.declared.Supports(o) {
			r.journal = append(r.journal, numbered(o, len(r.journal)+1))
		}
		if o.Kind == vectors.Recreate {
			r.floor, r.recreated = judge.Floor{}, true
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
		r.story = append(r.story, Exchange{missed: missed})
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
	case r.needsRestart(fault, reply):
		if r.acknowledged {
			if err := r.checkReply(ops[0], s.Reply, reply); err != nil {
				return err
			}
		}
		if err := r.restart(); err != nil || r.next().Action == vectors.Install {
			return err // a snapshot replaces whatever the crash has left
		}
		switch {
		case r.replays, r.acknowledged:
		case client.IsBookmarkOp(ops[0].Kind): // the view may show it, but the replica has not acknowledged it
			r.pending = append(r.pending, r.commit(s.Ops)...)
		default:
			r.noteUnacknowledged(ops[0])
		}
		return r.catchUp()
	case reply.Reached && reply.Result == adapter.Error:
		return r.applyFailed(s, ops[0], reply)
	}
	return r.checkReply(ops[0], s.Reply, reply)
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
		if replica == client.Subject {
			r.raiseFloor(ops[i], reply)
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
	case r.needsRestart(fault, reply):
		if r.acknowledged {
			r.noteCheckpoint()
		}
		if err := r.restart(); err != nil {
			return err
		}
		if err := r.catchUp(); err != nil || r.acknowledged {
			return err
		}
		return r.checkpoint(nil)
	case reply.Result == adapter.OK:
		r.noteCheckpoint()
		return nil
	case reply.Reached:
		return r.checkpoint(nil)
	}
	return r.failed(request, reply)
}

func (r *run) noteCheckpoint() {
	r.checkpointed, r.floor.Checkpointed = len(r.journal), r.floor.Acknowledged
}

// needsRestart reports whether a request's fault has stopped the replica.
func (r *run) needsRestart(fault *adapter.Fault, reply adapter.Reply) bool {
	atOnce := r.plan.Detour == restartAtOnce || r.plan.Detour == LosePowerAtOnce
	return reply.Reached && (fault.Kind == adapter.CrashAtCall || reply.Result == adapter.Stopped || atOnce)
}
