package crashpoints

import (
	"fmt"
	"strings"

	"purgelab/impl/vfs/crashfs"
)

// Kind is a kind of fault at a call of the disk or of the store.
type Kind uint8

// The kinds of fault. "Before" and "After" in a name say whether the fault occurs before or after the call
// takes effect. Package faultfs describes the disk errors.
const (
	FailBefore Kind = iota
	FailAfter
	SyncForget // of a file fsync
	SyncEvict
	NamesForget // of a directory fsync
	ProcessBefore
	ProcessAfter
	PowerBefore
	PowerAfter
	NoSpace // a disk is full for one call, a store until space is freed
	ShortWrite
	FlippedRead // a read returns a wrong bit, but the disk is intact
	Rot         // the bytes that are about to be read are corrupt on the disk
	LateEffect  // a store call fails, but takes effect later
	Takeover    // another writer commits to the log first
	LostCommit  // the store has lost its last commit

	// The lasting faults stay active until the script ends, unless the other machines have no quorum.

	LastingError // every call with this label fails
	LastingCrash // the process crashes after the call, and stays down
	Isolation    // the machine is cut off from the others

	// Only the search for rare faults has the kinds from here to LastingRot.

	Truncation // a segment that is about to be opened has lost its last byte
	StoreRot   // the first batch of a log is corrupt in the store
	StoreFence // another process has opened the store, which rejects this one from now on

	// These edit the file that is about to be read, and last until it is restored (fileedit.go).

	LaterFormat    // its header has the version of a later release
	LaterValue     // a record's value, or a journal's commands, use the encoding of a later release
	ForeignFile    // it belongs to another machine
	MalformedValue // like LaterValue, but no release can decode them
	WrongOp        // a journal's frames have op numbers that leave a gap
	WrongCommit    // a journal's commit index is beyond its last op
	LastingRot     // the last byte of the read is corrupt

	// These deliver the appends that a replica missed, while it downloads a snapshot (transfers.go).

	LateAppends // it does not learn that they are committed
	LateCommit  // it does

	StoreReturns // the delayed store calls of a replica return during its download (interruptions.go)
	allKinds

	// kinds is the number of kinds that Report.First and Report.Second count.
	kinds = PowerAfter + 1
)

var kindNames = [allKinds]string{
	"fail-before", "fail-after", "sync-forget", "sync-evict", "names-forget", "process-crash-before", "process-crash-after",
	"power-loss-before", "power-loss-after", "no-space", "short-write", "flipped-read", "rot", "late-effect", "takeover",
	"lost-commit", "lasting-error", "lasting-crash", "isolation", "truncation", "store-rot", "store-fence",
	"later-format", "later-value", "foreign-file", "malformed-value", "wrong-op", "wrong-commit", "lasting-rot",
	"late-appends", "late-commit", "store-returns",
}

func (k Kind) String() string { return kindNames[k] }

func (k Kind) power() bool { return k == PowerBefore || k == PowerAfter }

func (k Kind) lasts() bool { return k >= LastingError && k <= Isolation || k.editsFile() }

func (k Kind) editsFile() bool { return k >= LaterFormat && k <= LastingRot }

func (k Kind) delivers() bool { return k == LateAppends || k == LateCommit }

// corrupts reports whether the fault can look like data loss to a replica.
func (k Kind) corrupts() bool {
	return k == FlippedRead || k == Rot || k == LostCommit || k == Truncation || k == StoreRot || k >= MalformedValue && k <= LastingRot
}

// storeOp is the Call.Op of a store call. Its Label is the name of the method, and its Path that of the
// log.
const storeOp = "store"

// mutates reports whether a call may change the disk or the store.
func mutates(c *crashfs.Call) bool {
	switch c.Op {
	case "open", "read", "list", "size", "close":
		return false
	case storeOp:
		return c.Label == "Commit" || c.Label == "Remove" || c.Label == "Drop"
	}
	return true
}

// canInject reports whether a fault of kind k applies to call c in setup s.
func (s *setup) canInject(k Kind, c *crashfs.Call) bool {
	switch {
	case s.rare:
		return s.canInjectRare(k, c)
	case k == StoreReturns:
		return s.interruption.delaysCalls() && (inTransfer(c.Label) || c.Op == storeOp && mutates(c))
	case k.delivers():
		return s.transfers && inTransfer(c.Label)
	}
	return k <= Isolation && s.canInjectCommon(k, c)
}

// canRebuildReplica reports whether the other replicas can restore one that has lost its data.
func (s *setup) canRebuildReplica() bool {
	return s.replicas > 1 && s.design.Agrees() && !s.situation.losesData
}

func (s *setup) canInjectCommon(k Kind, c *crashfs.Call) bool {
	commit := c.Op == storeOp && c.Label == "Commit"
	// A group tolerates one corrupt replica. A single replica tolerates only a transient read error.
	if k.corrupts() && (s.situation.losesData || !s.design.Agrees() || s.replicas == 1 && k != FlippedRead) {
		return false
	}
	switch k {
	case FailBefore:
		return c.Op != "close"
	case FailAfter:
		return mutates(c) || c.Op == "close"
	case SyncForget, SyncEvict:
		return c.Op == "sync"
	case NamesForget:
		return c.Op == "syncdir"
	case NoSpace:
		return commit && !s.profile.volatile || c.Op == "create" || c.Op == "write" || c.Op == "truncate" || c.Op == "mkdir" || c.Op == "link"
	case ShortWrite:
		return c.Op == "write"
	case FlippedRead, Rot:
		return c.Op == "read" && c.Bytes > 0
	case LateEffect:
		return c.Op == storeOp && mutates(c)
	case Takeover, LostCommit:
		return commit && !s.profile.volatile
	case LastingError:
		return c.Op != "close"
	case LastingCrash, Isolation:
		return s.replicas > 1 && mutates(c)
	}
	return mutates(c)
}

// Point is one fault at one call.
type Point struct {
	Kind Kind
	// Call is the index of the call, counted over all machines from the start of the case. At describes
	// it.
	Call    int
	At      crashfs.Call
	Image   crashfs.Image // what a power loss preserves; nil loses every unsynced change
	Machine int
}

// String describes the fault. For a power loss, it adds one bit for each unsynced change, which is
// 1 if the change survives.
func (p *Point) String() string {
	s := fmt.Sprintf("%s at call %d, on machine %d: %s", p.Kind, p.Call+1, p.Machine, strings.TrimSpace(p.At.String()))
	if p.Kind.power() {
		var bits strings.Builder
		for _, kept := range p.Image {
			if kept {
				bits.WriteByte('1')
			} else {
				bits.WriteByte('0')
			}
		}
		s += fmt.Sprintf(" keeping [%s]", bits.String())
	}
	return s
}
