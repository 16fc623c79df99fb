// Package decision makes the decisions of an exhaustive probe: which work runs next, which outcome each script
// has, and what the verdict is. It has no clock, goroutine or broker. A driver passes results and the time to
// Machine.Step, and carries out the work that Step returns.
//
// The machine keeps these rules:
//
//   - Every script that began gets exactly one outcome. The time limit only keeps further scripts from beginning.
//   - A script passes only by a complete run without a violation. No later run undoes a violation, an unexplained
//     error or a node's failure; only the baseline or a known script can excuse them.
//   - The verdict follows from the outcomes and the required scripts alone; see Tally.Verdict.
//
// Read the files in this order: work.go, outcome.go, machine.go, batches.go, failures.go, compare.go.
package decision

import (
	"slices"
	"time"
)

const (
	// While the verdict depends on them, the failures of backlogPerJob batches for each job may await their
	// examination. Beyond that no batch begins, so that the search ends soon after its time limit.
	backlogPerJob = 2
	// waitingPerJob is the number of further batches, for each job, that may be waiting for their broker.
	waitingPerJob = 6
	// Once the verdict is fail, the examination of further failures may exceed the time limit by one part in overtimeShare.
	overtimeShare = 14
)

// Plan hands out the scripts, the required ones first.
type Plan[S any] interface {
	// Next returns scripts that can share a broker, or nil if none is ready.
	Next() []S
	// RequiredLeft reports whether Next has yet to return a required script.
	RequiredLeft() bool
	// Decided records that a script has passed or failed.
	Decided(S)
	// Missing names the required scripts that are not decided.
	Missing() []string
}

// Triage answers from the findings so far. It replays nothing.
type Triage[S, R any] interface {
	// Pick returns the index of the failure that most probably shows another bug, or -1 if none is worth
	// shrinking. It also reports whether a finding may explain that failure. spare is as in Work. It passes over
	// the failures that resemble one whose examination is under way.
	Pick(failures, underWay []R, spare bool) (index int, mayBeExplained bool)
	// StopsNode reports whether a script contains a finding in which a node fails, and then counts it there.
	StopsNode(S) bool
	// SkipsCrash reports whether the cause of one more failure of a node would add nothing to the findings, and
	// then counts its scripts there.
	SkipsCrash(scripts int) bool
	// Resembles reports whether a script is probably undecided for the same reason as an earlier one.
	Resembles(s, undecided S) bool
}

// Config holds the settings of a search.
type Config struct {
	// TimeLimit is 0 if there is none. If Extends is set, it does not apply to the required scripts.
	TimeLimit time.Duration
	Extends   bool
	// Jobs is the number of batches at a time, and JobsWhileExamining that number beside an examination. If Overlaps
	// is set, a batch that only waits leaves its job to another.
	Jobs, JobsWhileExamining int
	Overlaps                 bool
	// Examinations is the number of examinations at a time.
	Examinations int
	// ScreenRounds is how often the first failure of each kind is played on the baseline. It is 0 if there is no baseline.
	ScreenRounds int
	// Separate is set if no script of a batch can be to blame for the result of another.
	Separate bool
}

// Input is what has happened since the previous step.
type Input[S comparable, R any] struct {
	// Now is the time since the search began.
	Now time.Duration
	// Result is nil if only time has passed.
	Result *Result[S, R]
	// Waiting counts the running Plays that leave the processors idle.
	Waiting int
	// Interrupted ends the search as soon as the running work has returned. It must stay set.
	Interrupted bool
}

// Output is what the driver must do after a step.
type Output[S comparable, R any] struct {
	Work     []*Work[S, R]
	Outcomes []Outcome[S, R]
	// Hurry asks the running examination to return at once, because the time is up and the verdict is fail.
	Hurry bool
	// Done is set once every script has its outcome, and no further one will begin.
	Done bool
}

// Machine is the state of one search. S identifies a script and R a recording; the machine only passes them on.
type Machine[S comparable, R any] struct {
	Tally Tally

	config Config
	plan   Plan[S]
	triage Triage[S, R]
	in     Input[S, R]
	out    Output[S, R]

	// open counts the scripts without an outcome. Each is in running, retries, crashes or queue.
	open    int
	running []*Work[S, R]
	retries []*batch[S, R]
	// crashes await a Confirm, and queue holds the failures that await a Compare or a Shrink.
	crashes, queue []*Failure[S, R]
	// postponed is set while no failure of the queue is worth a job that a batch could use.
	postponed bool

	failed    bool
	undecided []Outcome[S, R] // the different ones
	// findings counts the Shrinks that have ended, and screened holds the kinds of violation that had a Screen.
	findings int
	screened map[string]bool
	// crashExcused is set once the baseline or a known script has excused a node's failure.
	crashExcused bool
	// issued and finished count the batches of the plan, and spent is the sum of the latter's times.
	issued, finished int
	spent            time.Duration
}

// New returns a search that has not begun.
func New[S comparable, R any](c Config, plan Plan[S], triage Triage[S, R]) *Machine[S, R] {
	return &Machine[S, R]{config: c, plan: plan, triage: triage, screened: map[string]bool{}}
}

// Step takes a result or the passing of time, and returns what follows from it.
func (m *Machine[S, R]) Step(in Input[S, R]) Output[S, R] {
	m.in, m.out = in, Output[S, R]{}
	if r := in.Result; r != nil {
		i := slices.Index(m.running, r.Work)
		if m.running = slices.Delete(m.running, i, i+1); r.Work.Kind == Play {
			m.played(r)
		} else {
			m.judged(r)
		}
	}
	limit := m.config.TimeLimit
	m.out.Hurry = in.Interrupted || m.failed && m.isPast(limit+limit/overtimeShare) && m.finished == m.issued
	if m.out.Hurry {
		m.abandon()
	} else {
		m.examine(false)
		if m.startBatches(); len(m.running) == 0 {
			m.examine(true)
		}
	}
	if len(m.running) == 0 && len(m.queue) > 0 {
		m.start(&Work[S, R]{Kind: Leave, Failures: m.queue})
		m.queue = nil
	}
	if m.out.Done = len(m.running) == 0; m.out.Done && m.open > 0 {
		panic("decision: the search has ended, but a script has no outcome")
	}
	return m.out
}

func (m *Machine[S, R]) start(w *Work[S, R]) {
	w.began = m.in.Now
	m.running, m.out.Work = append(m.running, w), append(m.out.Work, w)
}

func (m *Machine[S, R]) isPast(t time.Duration) bool { return m.config.TimeLimit > 0 && m.in.Now > t }

func (m *Machine[S, R]) hasBaseline() bool { return m.config.ScreenRounds > 0 }

// startBatches starts batches until all jobs are busy. Those that repeat scripts come first.
func (m *Machine[S, R]) startBatches() {
	for m.hasFreeJob() {
		var b *batch[S, R]
		if len(m.retries) > 0 {
			b, m.retries = m.retries[0], m.retries[1:]
		} else if b = m.nextOfPlan(); b == nil {
			return
		}
		m.play(b)
		m.examine(false) // a batch that needs no run may have ended an incident
	}
}

// nextOfPlan begins the plan's next batch, unless most of it would run after the time limit.
func (m *Machine[S, R]) nextOfPlan() *batch[S, R] {
	late := m.isPast(m.config.TimeLimit - m.spent/time.Duration(2*m.finished+1))
	if late && m.plan.RequiredLeft() && !m.failed {
		late = !m.config.Extends && m.isPast(m.config.TimeLimit)
	}
	if late && m.issued > 0 || len(m.undecided) == MaxUndecided && !m.failed {
		return nil
	}
	scripts := m.plan.Next()
	if len(scripts) == 0 {
		return nil
	}
	b := &batch[S, R]{ofPlan: true}
	for _, s := range scripts {
		b.entries = append(b.entries, m.begin(s))
	}
	return b
}

// hasFreeJob reports whether another batch may begin.
func (m *Machine[S, R]) hasFreeJob() bool {
	jobs, busy, waiting := m.config.Jobs, 0, m.in.Waiting
	for _, w := range m.running {
		if w.examines {
			jobs = m.config.JobsWhileExamining
		} else if busy++; w.Kind != Play && len(w.Failures[0].batch.entries) > 1 {
			waiting++ // the replays of a batch's failures are few, and mostly wait
		}
	}
	if m.config.Overlaps && busy < m.config.Jobs*(1+waitingPerJob) {
		busy -= waiting
	}
	backlog := map[*batch[S, R]]bool{}
	for i := 0; i < len(m.queue) && !m.failed; i++ {
		backlog[m.queue[i].batch] = true
	}
	return busy < jobs && len(backlog) <= backlogPerJob*m.config.Jobs && len(m.crashes) == 0 && !m.awaitsCause()
}

// awaitsCause reports whether the search is looking into a node's failure that will probably become a finding.
// Until then, each further batch might fail for the same reason.
func (m *Machine[S, R]) awaitsCause() bool {
	return !m.crashExcused && slices.ContainsFunc(m.running, func(w *Work[S, R]) bool {
		return len(w.Failures) == 1 && w.Failures[0].Ending == NodeFailed
	})
}

// abandon leaves undecided the scripts that would have to run again.
func (m *Machine[S, R]) abandon() {
	for _, b := range m.retries {
		for _, e := range b.entries {
			m.giveUp(e)
		}
		m.endPart(b, true)
	}
	for _, f := range m.crashes {
		m.queue = append(m.queue, m.unconfirmed(f, f.Reason)...)
	}
	m.retries, m.crashes = nil, nil
}
