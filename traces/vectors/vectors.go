// Package vectors generates test vectors for other brokers from the proved modules of the
// specification, and reads and writes them in the Informal Trace Format (ITF). docs/vector-format.md says
// how a broker runs them, and spec/vectors/Vectors.tla defines moves and situations.
//
// TLC prints the graph of all situations (graph.go). This package chooses paths that cover it
// (plan.go), and TLC follows them (generate.go). Every expected value therefore comes from the
// specification.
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
}

// Step is one thing that a replica does, and what its clients may see afterwards.
type Step struct {
	Action    Action
	Situation string // for people only
	Ops       []Op   // the ops that are committed at the start of this step
	Allowed   []View // by rising Applied; empty while the replica is down
}

// Action is the kind of a step.
type Action string

// The actions, which docs/vector-format.md defines.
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
}

// Kind is the kind of an op.
type Kind string

// The kinds of ops, which docs/vector-format.md defines.
const (
	Append         Kind = "append"
	StoreBookmark  Kind = "storeBookmark"
	DeleteBookmark Kind = "deleteBookmark"
	Purge          Kind = "purge"
	DeleteRecords  Kind = "deleteRecords"
)

// View is what clients see of a replica that has applied the ops up to Applied.
type View struct {
	Applied    Int      `json:"applied"`
	Generation Int      `json:"generation"`
	Start      Int      `json:"start"`
	End        Int      `json:"end"`
	Messages   []string `json:"messages"` // from Start to End - 1
	Bookmark   Int      `json:"bookmark"` // -1 if there is none
}
