package crashpoints

import (
	"hash/maphash"
	"path"
	"runtime"
	"slices"
	"strings"
	"unicode"

	"purgelab/impl/consensus"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
)

// recorder collects the places at which a case offers a further fault: all calls of a case without
// faults, and otherwise those of the recovery from its last fault. The other machines count only if that
// fault lasts.
type recorder struct {
	recording bool
	stacks    bool // record the stack of each call
	log       []place
	// next is the class of the rest of the script (classOf), and event is true from the situation's event until
	// the next request.
	next  string
	event bool
	// images is the most disk images to list if the last fault is a power loss.
	images int
	found  struct {
		images []crashfs.Image
		all    bool
	}
}

// place is a call with its circumstances.
type place struct {
	crashfs.Call
	index, machine int
	request        uint64 // the token of the last request
	file           string // the last element of the path, without numbers
	circumstances
	stack []uintptr // innermost first
	path  uint64    // a hash of stack
}

type circumstances struct {
	next        string
	duringEvent bool
	starting    bool // the process or its replica is not running yet
	leading     bool
	full        bool // the disk has only its reserve left
	overflowing bool // commits wait for room in the store
	joining     bool
	copying     bool
	empty       bool // the replica has no messages
	repeats     bool // the machine makes a call with this label again before the next request
}

var pathSeed = maphash.MakeSeed()

// tapFrames is the number of frames from runtime.Callers up to the tap.
const tapFrames = 5

func (c *cluster) record(m *machine, at *crashfs.Call) {
	if !c.recording || c.struck < len(c.points) {
		return
	}
	if n := len(c.points); n > 0 && c.points[n-1].Machine != m.ID && !c.points[n-1].Kind.lasts() {
		return
	}
	v := &m.view
	p := place{Call: *at, index: c.calls, machine: m.ID, request: c.client.token, file: strings.Map(dropDigit, path.Base(at.Path))}
	p.circumstances = circumstances{
		next: c.next, duringEvent: c.event, starting: !m.Up(), full: m.diskFull, overflowing: c.rare && m.overflow != nil && m.overflow.Full(),
		leading: v.Role == consensus.Leader, joining: v.Joining, copying: v.Copying, empty: v.Facts.Start == v.Facts.End,
	}
	if at.Op == storeOp || strings.HasPrefix(p.file, "m") && strings.Trim(p.file[1:], "abcdef") == "" {
		p.file = "" // the name has a random ID
	}
	if c.stacks {
		var frames [maxFrames]uintptr
		n := runtime.Callers(tapFrames, frames[:])
		p.path, p.stack = maphash.Comparable(pathSeed, frames), append(p.stack, frames[:n]...)
	}
	c.log = append(c.log, p)
}

const maxFrames = 24

func dropDigit(r rune) rune {
	if unicode.IsDigit(r) {
		return -1
	}
	return r
}

// markRepeats sets the field repeats of the recorded calls.
func (r *recorder) markRepeats() {
	type call struct {
		machine int
		request uint64
		label   vfs.Label
	}
	later := map[call]bool{}
	for i := range slices.Backward(r.log) {
		p := &r.log[i]
		c := call{p.machine, p.request, p.Label}
		p.repeats, later[c] = later[c], true
	}
}
