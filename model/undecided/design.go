package undecided

// docs/reference/undecided-designs.md has the entries of this file.

// A simulated run or a sweep has no verdict.
const (
	NoRunPassed       Name = "no run passed"
	HistoryUnreadable Name = "history not readable"
)

// The specification cannot judge a trace.
const (
	NothingToValidate Name = "nothing to validate"
	TraceNotModelled  Name = "trace not modelled"
	NoOutcome         Name = "request without an outcome"
	SilentCorruption  Name = "silent corruption in the trace"
	NothingCompared   Name = "nothing compared"
	AmbiguousTrace    Name = "ambiguous trace"
	BoundExceeded     Name = "bound not confirmed"
	TraceSearchGap    Name = "trace search incomplete"
)

// A model passes, but that says too little.
const (
	NoInitialState Name = "no initial state"
	SampleTooSmall Name = "sample too small"
	UnsafeView     Name = "view may hide a violation"
	ChangeNotSeen  Name = "change not covered"
)

// An edit keeps a built-in check from passing.
const (
	ModelUnfit     Name = "model does not fit the change"
	RefinementLost Name = "refinement lost"
	ProofOpen      Name = "change not proved"
)

// TLC or Z3 has no result.
const (
	ToolMissing Name = "tool missing"
	TLCTimedOut Name = "TLC timed out"
	TLCError    Name = "TLC error"
	Z3Undecided Name = "proof not finished"
)

// A command has no result for another cause.
const (
	PartUndecided Name = "part undecided"
	NotFinished   Name = "command not finished"
)
