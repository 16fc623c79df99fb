// Package vectors generates test vectors for other brokers from the proved modules of the
// specification, and reads and writes them in the Informal Trace Format (ITF). docs/vector-format.md says
// how a driver runs them, and spec/vectors/Vectors.tla defines moves and situations.
//
// A case lists every outcome that some log may show, with the guarantees that it gives up.
//
// TLC prints the graph of all situations (graph.go). This package chooses paths that cover it
// (plan.go), and TLC follows them (generate.go). Every expected value therefore comes from the
// specification.
//
// # Version 1
//
// A case of version 1 allows only the behaviour of purgelab's own design, and has no I/O errors,
// replies or re-creations. Its steps differ as follows:
//
//   - A step has only "allowed", a list of views. A view also has "generation" and "applied", the number of
//     the last applied op. Ops have no "incarnation".
//   - After "recover", "allowed" has the view of each op from the last checkpoint, install or completed
//     removal on. "replay" applies the journal's ops above "applied".
//   - The actions "crashDuringApply" and "crashDuringInstall" begin their step, and crash at any point that
//     the driver chooses. There is no "send".
package vectors

// The names of the suites.
const (
	PurgeSuite         = "purge"          // offsets restart at 0
	DeleteRecordsSuite = "delete-records" // the start offset moves
)

// Case is one test: a sequence of steps that begins with Init.
type Case struct {
	Suite       string
	Description string
	Steps       []Step
	Version     int  // 1 or 2; zero means 1
	Quick       bool // the case belongs to the quick run
}

// Step is one thing that a replica does, and what its clients may see afterwards.
type Step struct {
	Action    Action
	Situation string // for people only
	Ops       []Op   // the ops that are committed at the start of this step
	Allowed   []View // only in version 1: by rising Applied; empty while the replica is down

	// The other fields are set only in version 2.
	Outcomes    []Outcome // after the step, by rising number of Needs; empty while the replica is down
	Interrupted []Outcome // after a crash within the step and a recovery; set if the step has Faults, and in some appends
	Resend      []Op      // the ops that Retry and each outcome's Redo refer to
	Retry       []Int     // the op to send after a removal has failed; set if that removal has Faults
	Reply       Reply
	Faults      Int // 1 to inject a fault at each call, and 2 to add one in the recovery that follows
	// WriteFaults takes the place of Faults in an append or a bookmark op, which has no op to Retry. A driver
	// that knows only Faults thus never injects one there.
	WriteFaults Int
}

// FaultsPerRun returns the Faults or the WriteFaults of the step.
func (s *Step) FaultsPerRun() Int { return max(s.Faults, s.WriteFaults) }

// writes reports whether the step applies an op that is no removal.
func (s *Step) writes() bool { return s.Action == Apply && !s.Ops[0].Kind.Removes() }

// Reply is the expected reply to a step.
type Reply struct {
	Result string `json:"result"` // "ok" or "invalid"
	Start  Int    `json:"start"`  // the low watermark of a valid DeleteRecords, or else -1
}

// Outcome is a state that clients may see. It stands for one view for each start offset from Start to
// MaxStart.
type Outcome struct {
	Start    Int         `json:"start"`
	MaxStart Int         `json:"maxStart"`
	End      Int         `json:"end"`
	Messages []string    `json:"messages"` // from Start to End - 1
	Bookmark Int         `json:"bookmark"` // -1 if there is none
	Needs    []Guarantee `json:"needs"`    // the guarantees that a log in this state has not kept
	Redo     []Int       `json:"redo"`     // the ops that bring such a log up to date, as indexes of Step.Resend
}

// Guarantee names a promise that a log may make.
type Guarantee string

// The guarantees, which docs/reference/vectors.md defines. Only those from DurableRemoval on appear in Outcome.Needs.
const (
	Opens          Guarantee = "opens"
	Messages       Guarantee = "messages"
	Bookmarks      Guarantee = "bookmarks"
	Replies        Guarantee = "replies"
	DurableRemoval Guarantee = "durable-removal"
	AtomicRemoval  Guarantee = "atomic-removal"
	AtomicAppend   Guarantee = "atomic-append"
	SameInstant    Guarantee = "same-instant"
	BookmarkStays  Guarantee = "bookmark-stays"
	DurableAppends Guarantee = "durable-appends"
)

// The guarantees that no outcome needs, because only the course of a run shows them.
const (
	ExactDeletion Guarantee = "exact-deletion"
	DurableReads  Guarantee = "durable-reads"
	FailedFsync   Guarantee = "failed-fsync"
	TornWrites    Guarantee = "torn-writes"
	OpensWhenFull Guarantee = "opens-when-full"
	FreesWhenFull Guarantee = "frees-when-full"
)

// Action is the kind of a step.
type Action string

// The actions, which docs/vector-format.md defines. CrashDuringApply and CrashDuringInstall exist only in
// version 1, and Send only in version 2.
const (
	Init               Action = "init"
	Apply              Action = "apply"
	Checkpoint         Action = "checkpoint"
	Install            Action = "install"
	Crash              Action = "crash"
	CrashDuringApply   Action = "crashDuringApply"
	CrashDuringInstall Action = "crashDuringInstall"
	Recover            Action = "recover"
	Replay             Action = "replay"
	Send               Action = "send"
)

// Crashes reports whether the replica is down after the action.
func (a Action) Crashes() bool {
	return a == Crash || a == CrashDuringApply || a == CrashDuringInstall
}

// Op is an entry of the committed log. The fields that its kind does not use are zero.
type Op struct {
	Number     Int      `json:"number"` // from 1
	Kind       Kind     `json:"kind"`
	Messages   []string `json:"messages"`
	Generation Int      `json:"generation"`
	Offset     Int      `json:"offset"`
	// Incarnation counts from 1. It is zero in version 1.
	Incarnation Int `json:"incarnation,omitempty"`
}

// Kind is the kind of an op.
type Kind string

// The kinds of ops, which docs/vector-adapter.md defines.
const (
	Append         Kind = "append"
	StoreBookmark  Kind = "storeBookmark"
	DeleteBookmark Kind = "deleteBookmark"
	Purge          Kind = "purge"
	DeleteRecords  Kind = "deleteRecords"
	Recreate       Kind = "recreate" // only in version 2
)

// Removes reports whether an op of this kind can remove messages.
func (k Kind) Removes() bool { return k == Purge || k == DeleteRecords || k == Recreate }

// View is what clients see of a replica that has applied the ops up to Applied.
type View struct {
	Applied    Int      `json:"applied"`
	Generation Int      `json:"generation"`
	Start      Int      `json:"start"`
	End        Int      `json:"end"`
	Messages   []string `json:"messages"` // from Start to End - 1
	Bookmark   Int      `json:"bookmark"` // -1 if there is none
}
