package crashpoints

import (
	"fmt"
	"strings"

	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
)

// Kind is a kind of fault at a disk call.
type Kind uint8

// The kinds of fault. "Before" and "After" in a name say whether the fault strikes before or after
// the disk call takes effect.
const (
	FailBefore Kind = iota
	FailAfter
	SyncForget // a file fsync; see package faultfs
	SyncEvict
	NamesForget // a directory fsync
	ProcessBefore
	ProcessAfter
	PowerBefore
	PowerAfter
	kinds
)

var kindNames = [...]string{"fail-before", "fail-after", "sync-forget", "sync-evict", "names-forget", "process-crash-before", "process-crash-after", "power-loss-before", "power-loss-after"}

func (k Kind) String() string { return kindNames[k] }

func (k Kind) power() bool { return k >= PowerBefore }

func (k Kind) after() bool { return k == FailAfter || k == ProcessAfter || k == PowerAfter }

// fits reports whether a fault of kind k can be injected at disk call c. Some kinds apply only to
// the fsync of a file or of a directory.
func fits(k Kind, c crashfs.Call) bool {
	switch k {
	case SyncForget, SyncEvict:
		return c.Op == "sync"
	case NamesForget:
		return c.Op == "syncdir"
	}
	return true
}

// Point is one fault at one disk call.
type Point struct {
	Kind Kind
	// Call is the index of the mutating call, counted from the start of the workload or
	// from the previous fault. At describes the call.
	Call  int
	At    crashfs.Call
	same  int           // earlier calls that match the same rule
	Image crashfs.Image // what a power loss preserves; nil selects the first image
}

// pointAt returns a fault at calls[i].
func pointAt(k Kind, calls []crashfs.Call, i int) *Point {
	p := &Point{Kind: k, Call: i, At: calls[i]}
	if r, ok := p.rule(); ok {
		for _, c := range calls[:i] {
			if r.Matches(c.Op, string(c.Label), target(c)) {
				p.same++
			}
		}
	}
	return p
}

// target returns the file path of a disk call, as fault rules match it.
func target(c crashfs.Call) string {
	if c.To != "" {
		return c.To
	}
	return c.Path
}

// rule returns the fault as a faultfs rule. It returns false for a crash, which has no rule.
func (p *Point) rule() (faultfs.Rule, bool) {
	if p.Kind > NamesForget {
		return faultfs.Rule{}, false
	}
	r := faultfs.New(faultfs.Action(p.Kind.String()))
	r.Op, r.Label, r.Path, r.Nth = p.At.Op, string(p.At.Label), target(p.At), p.same+1
	return r, true
}

// String describes the fault. For a power loss, it adds one bit for each unsynced change, which is
// 1 if the change survives.
func (p *Point) String() string {
	s := fmt.Sprintf("%s at call %d: %s", p.Kind, p.Call+1, p.At)
	if p.Kind.power() {
		var bits strings.Builder
		for _, kept := range p.Image {
			bits.WriteByte("01"[b2i(kept)])
		}
		s += fmt.Sprintf(" keeping [%s]", bits.String())
	}
	return s
}

func b2i(b bool) int {
	if b {
		return 1
	}
	return 0
}
