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

// recorder records the calls at which a further fault can be injected. In a case without faults, those are
// all calls. Otherwise they are the calls during the recovery from the last fault: those of the faulty
// machine, or of all machines if the fault is a lasting one.
type recorder struct {
	recording bool
	stacks    bool // record the stack of each call
	log       []recordedCall
	// next is the class of the remaining steps (classifySteps). event is true from the situation's event
	// until the next request.
	next  string
	event bool
	// images limits the number of disk images that are listed if the last fault is a power loss.
	images int
	found  struct {
		images []crashfs.Image
		all    bool
	}
}

// recordedCall is a disk or store call, with the facts that the guided search selects faults by.
type recordedCall struct {
	crashfs.Call
	index, machine int
	request        uint64 // the token of the last request
	file           string // the last element of the path, without numbers
	callContext
	stack     []uintptr // innermost first
	stackHash uint64
}

// callContext is the state of the script and of the machine at the time of a call.
type callContext struct {
	next        string
	duringEvent bool
	starting    bool // the process or its replica is not running yet
	leading     bool
	full        bool // the disk has only its reserve left
	overflowing bool // commits wait for room in the store
	joining     bool
	copying     bool
	delayed     bool // the network holds appends for the machine
	holding     bool // some of its store calls are delayed
	empty       bool // the replica has no messages
	repeats     bool // the machine makes a call with this label again before the next request
}

var pathSeed = maphash.MakeSeed()

// skipFrames is the number of stack frames from runtime.Callers up to interceptFS.
const skipFrames = 5

func (c *cluster) record(m *machine, at *crashfs.Call) {
	if !c.recording || c.injected < len(c.points) {
		return
	}
	if n := len(c.points); n > 0 && c.points[n-1].Machine != m.ID && !c.points[n-1].Kind.lasts() {
		return
	}
	v := &m.view
	p := recordedCall{Call: *at, index: c.calls, machine: m.ID, request: c.client.token, file: strings.Map(dropDigit, path.Base(at.Path))}
	p.callContext = callContext{
		next: c.next, duringEvent: c.event, starting: !m.Up(), full: m.diskFull, overflowing: c.rare && m.overflow != nil && m.overflow.Full(),
		leading: v.Role == consensus.Leader, joining: v.Joining, copying: v.Copying, empty: v.Facts.Start == v.Facts.End,
		delayed: len(m.delayed) > 0, holding: len(m.held) > 0,
	}
	if at.Op == storeOp || strings.HasPrefix(p.file, "m") && strings.Trim(p.file[1:], "abcdef") == "" {
		p.file = "" // the name has a random ID
	}
	if c.stacks {
		var frames [maxFrames]uintptr
		n := runtime.Callers(skipFrames, frames[:])
		p.stackHash, p.stack = maphash.Comparable(pathSeed, frames), append(p.stack, frames[:n]...)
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

// markRepeats marks each call whose label the same machine uses again before the next request. The guided
// search can thus tell the last iteration of a loop, such as the last chunk of a snapshot, from the
// others.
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
