package crashpoints

import (
	"fmt"
	"strings"

	"purgelab/impl/vfs/crashfs"
)

// Kind is a kind of fault at a call of the disk or of the store.
type Kind uint8

// The kinds of fault. "Before" and "After" in a name say whether the fault strikes before or after
// the call takes effect. Package faultfs describes the errors of the disk.
const (
	FailBefore Kind = iota
	FailAfter
	SyncForget // a file fsync
	SyncEvict
	NamesForget // a directory fsync
	ProcessBefore
	ProcessAfter
	PowerBefore
	PowerAfter
	NoSpace // of the disk, for one call; of the store, until it is freed
	ShortWrite
	FlippedRead // the disk stays intact
	Rot         // the bytes that are about to be read are corrupt on the disk
	LateEffect  // a call of the store fails, and takes effect later
	Takeover    // another writer commits to the log first
	LostCommit  // the store has forgotten its last commit

	// These last while the script continues, or until no majority is left without the machine.

	LastingError // every call with this label fails
	LastingCrash // the process crashes after the call, and stays down
	Isolation    // the machine is cut off from the others

	// Only the search for rare faults has the remaining kinds.

	Truncation // a segment that is about to be opened has lost its last byte
	StoreRot   // the first batch of a log is corrupt in the store
	StoreFence // the store refuses the process from now on, because another one has opened it

	// These alter the file that is about to be read, and last until it is restored (alter.go).

	LaterFormat    // its header is of a later release
	LaterValue     // the value of a record, or the commands of a journal, are of a later release
	ForeignFile    // it belongs to another machine
	MalformedValue // like LaterValue, but no release can decode them
	WrongOp        // the frames of a journal do not continue its log
	WrongCommit    // they have a commit index beyond its end
	LastingRot     // the last byte of the read is corrupt
	allKinds

	// kinds is the number of the kinds that Report.First and Report.Second count.
	kinds = PowerAfter + 1
)

var kindNames = [allKinds]string{
	"fail-before", "fail-after", "sync-forget", "sync-evict", "names-forget", "process-crash-before", "process-crash-after",
	"power-loss-before", "power-loss-after", "no-space", "short-write", "flipped-read", "rot", "late-effect", "takeover",
	"lost-commit", "lasting-error", "lasting-crash", "isolation", "truncation", "store-rot", "store-fence",
	"later-format", "later-value", "foreign-file", "malformed-value", "wrong-op", "wrong-commit", "lasting-rot",
}

func (k Kind) String() string { return kindNames[k] }

func (k Kind) power() bool { return k == PowerBefore || k == PowerAfter }

func (k Kind) lasts() bool { return k >= LastingError && k <= Isolation || k.alters() }

func (k Kind) alters() bool { return k >= LaterFormat }

// damages reports whether a replica may conclude from the fault that it has lost data.
func (k Kind) damages() bool {
	return k == FlippedRead || k == Rot || k == LostCommit || k == Truncation || k == StoreRot || k >= MalformedValue
}

// storeOp is the Op of a call of the store. Its Label is the method, and its Path the log.
const storeOp = "store"

// changes reports whether a call may change the disk or the store.
func changes(c *crashfs.Call) bool {
	switch c.Op {
	case "open", "read", "list", "size", "close":
		return false
	case storeOp:
		return c.Label == "Commit" || c.Label == "Remove" || c.Label == "Drop"
	}
	return true
}

// fits reports whether a fault of kind k can strike call c in setup s.
func (s *setup) fits(k Kind, c *crashfs.Call) bool {
	if s.rare {
		return s.rareFits(k, c)
	}
	return k <= Isolation && s.commonFits(k, c)
}

// survivesDamage reports whether the other replicas can restore one that has lost its data.
func (s *setup) survivesDamage() bool {
	return s.replicas > 1 && s.design.Agrees() && !s.situation.damages
}

func (s *setup) commonFits(k Kind, c *crashfs.Call) bool {
	commit := c.Op == storeOp && c.Label == "Commit"
	// A group survives one damaged replica, and a sole replica only a wrong read.
	if k.damages() && (s.situation.damages || !s.design.Agrees() || s.replicas == 1 && k != FlippedRead) {
		return false
	}
	switch k {
	case FailBefore:
		return c.Op != "close"
	case FailAfter:
		return changes(c) || c.Op == "close"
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
		return c.Op == storeOp && changes(c)
	case Takeover, LostCommit:
		return commit && !s.profile.volatile
	case LastingError:
		return c.Op != "close"
	case LastingCrash, Isolation:
		return s.replicas > 1 && changes(c)
	}
	return changes(c)
}

// Point is one fault at one call.
type Point struct {
	Kind Kind
	// Call is the index of the call, among those of all machines since the case began. At describes it.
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
