// Package adapter defines the requests that "purgelab vectors run" sends to a log's adapter, and the
// replies. Each is one line of JSON. docs/vector-adapter.md describes the protocol.
//
// Iggy and nisshi have no adapter. Iggy's install, at commit cc269ef, removes the old segments first, and relies on a new
// transfer after a crash. No waiver allows that loss, so that design needs a list of known failures. For a later release,
// an adapter could perform a purge as a re-creation, or run DeleteSegments as delete-records with the waiver exact-deletion.
// One for nisshi would run delete-records with durable-appends and without snapshots or compacted topics, and count each
// statement or object request as a call.
package adapter

import "purgelab/traces/vectors"

// Version is the version of the protocol, and of the cases that it runs.
const Version = 2

// Request is one request of the driver. Only the fields that its Do uses are set.
type Request struct {
	Do      Do     `json:"do"`
	Replica int    `json:"replica"`           // 0 is under test, and 1 is its peer
	Version int    `json:"version,omitempty"` // Hello
	Suite   string `json:"suite,omitempty"`   // Create and Open
	Op      *Op    `json:"op,omitempty"`      // Apply
	Power   *bool  `json:"power,omitempty"`   // Crash
	Journal []Op   `json:"journal,omitzero"`  // Recover, Open and Replay
	Lost    *bool  `json:"lost,omitempty"`    // Recover and Open
	From    *int   `json:"from,omitempty"`    // Read
	Fault   *Fault `json:"fault,omitempty"`   // optional in Apply, Checkpoint, Install and Recover

	// Bytes, in Limit, is the capacity of the disk. Zero means none.
	Bytes *int64 `json:"bytes,omitempty"`

	Dir string `json:"dir,omitempty"` // Open
	// Incarnation, in Open, is the highest that the replica has been told of. It stands for the cluster's
	// metadata, which no crash loses.
	Incarnation int `json:"incarnation,omitempty"`
}

// Do is the kind of a request.
type Do string

// The kinds of requests.
const (
	Hello      Do = "hello"
	Create     Do = "create"
	Apply      Do = "apply"
	Checkpoint Do = "checkpoint"
	Install    Do = "install"
	Crash      Do = "crash"
	Recover    Do = "recover"
	Replay     Do = "replay"
	GetView    Do = "view"
	Read       Do = "read"
	Limit      Do = "limit" // needs the feature FullDisk

	// With the feature Directory, these two replace Create, Crash and Recover.
	Open  Do = "open"
	Close Do = "close"
)

// Op is a committed op. The fields that its kind does not use are empty or zero.
type Op struct {
	Number      int          `json:"number"` // its position in the journal, from 1
	Kind        vectors.Kind `json:"kind"`
	Messages    []string     `json:"messages"`
	Incarnation int          `json:"incarnation"`
	Generation  int          `json:"generation"`
	Offset      int          `json:"offset"`
}

// Noop is the kind of an op that only takes a number. The driver adds it; no case has one.
const Noop vectors.Kind = "noop"

// Fault makes one storage call of a request crash or fail.
type Fault struct {
	Kind FaultKind `json:"kind"`
	Call int       `json:"call"` // counted from 0 within the request
}

// FaultKind says what happens at the call of a Fault.
type FaultKind string

// The kinds of faults.
const (
	CrashAtCall FaultKind = "crash" // neither the call nor a later one has an effect
	ErrorAtCall FaultKind = "error" // only this call fails
)

// Reply answers a Request.
type Reply struct {
	Result   Result    `json:"result"`
	Why      string    `json:"why,omitempty"`
	Reached  bool      `json:"reached,omitempty"`  // the request made the call of its Fault
	Call     string    `json:"call,omitempty"`     // the name of that call
	Suites   []string  `json:"suites,omitempty"`   // Hello
	Features []Feature `json:"features,omitempty"` // Hello
	Start    *int      `json:"start,omitempty"`    // Apply of a DeleteRecords: the low watermark
	View     *View     `json:"view,omitempty"`     // GetView
	Messages []string  `json:"messages,omitzero"`  // Read
	Used     *int64    `json:"used,omitempty"`     // Limit: the bytes that the replica takes on its disk
}

// Result is the outcome of a request.
type Result string

// The results.
const (
	OK      Result = "ok"
	Invalid Result = "invalid" // the offset of a DeleteRecords is out of range
	Refused Result = "refused" // the replica did nothing
	Error   Result = "error"   // the request failed, and the replica lives on
	Stopped Result = "stopped" // the request failed, and the replica needs a restart
)

// View is what a client sees. Its fields are pointers, so that the driver can tell zero from missing.
type View struct {
	Start    *int     `json:"start"`
	End      *int     `json:"end"`
	Messages []string `json:"messages"`
	Bookmark *int     `json:"bookmark,omitempty"` // -1 if there is none; nil without the feature Bookmarks
}

// Feature is something that an adapter may declare in its reply to Hello.
type Feature string

// The features.
const (
	Bookmarks      Feature = "bookmarks"
	Snapshots      Feature = "snapshots"
	Recreation     Feature = "recreate"
	Replays        Feature = "replay"
	DurableAppends Feature = "durable-appends"
	CrashPoints    Feature = "crash-points"
	PowerLoss      Feature = "power-loss"
	IOErrors       Feature = "io-errors"
	JournalLoss    Feature = "journal-loss"
	FullDisk       Feature = "full-disk"

	// Directory means that the log lives in a directory of the driver, which injects the faults there.
	Directory Feature = "directory"
	// SurvivesErrors means that such a log lives on after the result Error. Otherwise that counts as Stopped.
	SurvivesErrors Feature = "survives-errors"
	// KillsOnly means that such a log survives a kill, but not a power loss, which the driver then never injects.
	KillsOnly Feature = "kills-only"
)

// Features returns every feature.
func Features() []Feature {
	return []Feature{
		Bookmarks, Snapshots, Recreation, Replays, DurableAppends, CrashPoints, PowerLoss, IOErrors, JournalLoss, FullDisk,
		Directory, SurvivesErrors, KillsOnly,
	}
}
