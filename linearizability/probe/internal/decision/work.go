package decision

import "time"

// Ending says how a run of a script has ended, whatever its replies were.
type Ending int

const (
	// Disturbed means that a fault, a busy machine or an interrupt may have kept a step from running.
	Disturbed Ending = iota
	// Complete means that every step and the final reads have run.
	Complete
	// Unexplained means that a request got an error which neither a fault nor a busy machine explains.
	Unexplained
	// NodeFailed means that a node has exited by itself, or hangs.
	NodeFailed
)

// Run describes one run of a script on the build under test.
type Run[S comparable, R any] struct {
	Script    S
	Recording R
	Ending    Ending
	// Violation is empty if the run shows none. Otherwise it is equal for violations of one kind.
	Violation string
	// Refused is set if the run is incomplete because the broker itself answered with an error.
	Refused bool
	// Alone is set if the script has had a new broker to itself, so that another run would meet nothing better.
	Alone bool
	// Reason says why the run did not pass.
	Reason string
}

// Kind says what the driver must do for a Work.
type Kind int

// A failure passes through these kinds of work in their order, until one gives it a status.
const (
	// Play plays Scripts on one broker.
	Play Kind = iota
	// Confirm tells whether a node's failure repeats on new servers, and needs the script's requests. If Scripts is
	// set, the failure occurred while those shared a broker. The status is Open if so, and otherwise Undecided.
	Confirm
	// Screen plays each script on the baseline. The status is Old if Unmatched leaves no fact, and otherwise Open.
	Screen
	// Explain attributes failures to known scripts and earlier findings. The others stay Open.
	Explain
	// Compare repeats a script on both builds; see Comparison. A regression stays Open.
	Compare
	// Shrink shrinks a failure, and makes it a finding unless it is known.
	Shrink
	// Leave gives each failure a status without a further replay.
	Leave
)

// Work is a task for the driver, which must answer it with exactly one Result.
type Work[S comparable, R any] struct {
	Kind     Kind
	Scripts  []S
	Failures []*Failure[S, R]
	// Alone gives the only script of a Play a new broker, and the full time to recover.
	Alone bool
	// Spare is set for a Shrink if the search has nothing else to do.
	Spare bool

	batch *batch[S, R]
	began time.Duration
	// examines is set for the work that Output.Hurry ends.
	examines bool
}

// Examines reports whether Output.Hurry applies to the work.
func (w *Work[S, R]) Examines() bool { return w.examines }

// Failure is a run that did not pass, and that the search must look into.
type Failure[S comparable, R any] struct {
	Run[S, R]
	// Repeated is set if the node's failure has also occurred in an earlier batch with this script.
	Repeated bool
	// Rounds is the number of brokers on which a Screen plays the script.
	Rounds int

	entry *entry[S, R]
	batch *batch[S, R]
	// together holds the scripts of a batch whose node has failed, while no single one is to blame.
	together []S
	// inconclusive is set if an excuse for this failure does not make the script decided.
	inconclusive bool
	// findings is the value that Machine.findings had when the latest Explain began.
	findings int
}

// Result is the answer to a Work.
type Result[S comparable, R any] struct {
	Work *Work[S, R]
	// After a Play, each of its scripts is in Runs, or in Returned if the plan has taken it back. Runs may have
	// further scripts, which the plan has derived from these.
	Runs     []Run[S, R]
	Returned []S
	// Judgements has an element for each of Work.Failures.
	Judgements []Judgement[R]
}

// Judgement is what a Work has found out about one failure.
type Judgement[R any] struct {
	Status Status
	// Recording replaces that of the failure.
	Recording R
	// Reason says why the status is Undecided.
	Reason string
	// CoversEnding is set if the status Old or Known also accounts for the early end of an incomplete run.
	CoversEnding bool
	// Partial is Difference.Partial of the failure's comparison, if it has had one.
	Partial bool
}
