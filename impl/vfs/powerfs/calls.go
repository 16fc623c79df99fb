package powerfs

import (
	"cmp"
	"path"
	"slices"
	"sync"
	"syscall"
	"time"
)

// The kinds of call that change a disk. Fsync includes fdatasync, and the end of a write with O_DSYNC.
const (
	Create   = "create"
	Mkdir    = "mkdir"
	Link     = "link"
	Write    = "write"
	Allocate = "fallocate"
	Truncate = "truncate"
	Fsync    = "fsync"
	Rename   = "rename"
	Unlink   = "unlink"
	Rmdir    = "rmdir"
)

// The kinds of call that change nothing. Only a trap with Reads sees them.
const (
	Open  = "open"
	Read  = "read"
	Close = "close"
)

// AllFiles is the path of the Fsync that stands for a sync or a syncfs.
const AllFiles = "(all)"

// Any is the kind of a Selector that matches every call.
const Any = "any"

// CallKinds lists the kinds of call that change a disk, and ReadKinds its other calls.
var (
	CallKinds = []string{Create, Mkdir, Link, Write, Allocate, Truncate, Fsync, Rename, Unlink, Rmdir}
	ReadKinds = []string{Open, Read, Close}
)

// SuspendsAfter reports whether suspending a kind of call after its effect differs from suspending it before. The
// kernel shows a change of a name or a size to no other thread until the call returns.
func SuspendsAfter(kind string) bool {
	return kind == Read || kind == Write || slices.Contains(StoreKinds, kind)
}

// Failure is the way in which a call fails.
type Failure string

const (
	EIO        Failure = "EIO"
	ENOSPC     Failure = "ENOSPC"
	ShortWrite Failure = "short" // the call writes the first half of its bytes
)

// Failures lists the ways in which a kind of call can fail. The first is the default.
func Failures(kind string) []Failure {
	switch kind {
	case SQL:
		return []Failure{FailsBefore, FailsAfter, Aborts}
	case HTTP:
		return []Failure{FailsBefore, FailsAfter, SlowsDown, FailsKeys}
	case Write:
		return []Failure{EIO, ENOSPC, ShortWrite}
	case Create, Mkdir, Link, Allocate:
		return []Failure{EIO, ENOSPC}
	}
	return []Failure{EIO}
}

// Failures lists the ways in which this call can fail.
func (c Call) Failures() []Failure {
	return slices.DeleteFunc(Failures(c.Kind), func(f Failure) bool { return c.Kind == Close || f == c.Impossible })
}

// maxCalls bounds the calls that a Watch keeps, besides the one that it hits.
const maxCalls = 2000

// MaxSnapshots is the number of consecutive calls for which a user should keep a Snapshot. Each has its own list of the
// unsynced changes, so their memory grows with the square of their number.
const MaxSnapshots = 400

// Call is a call to a Disk, whose paths are relative to the mount point, or to a Store.
type Call struct {
	Kind string `json:"kind"`
	Path string `json:"path"`
	// To is the new name of a rename or a link, and Bytes the length of a write.
	To    string `json:"to,omitempty"`
	Bytes int    `json:"bytes,omitempty"`
	// Fitted is the number of those bytes that a full disk has taken before it has refused the rest.
	Fitted int `json:"-"`
	// Compound is set for a query with several statements, between which no fault can fall.
	Compound bool `json:"compound,omitempty"`
	// Transaction holds the statements of a query's transaction so far, with their values. No report may show it.
	Transaction string `json:"-"`
	// Impossible, if not empty, is a failure of its kind that the real store never gives to this call.
	Impossible Failure `json:"-"`
	// WriteBack is set for a write with which the kernel saves a mapped page.
	WriteBack bool `json:"-"`
	// Hit is set for the call that a fault has hit.
	Hit  bool      `json:"hit,omitempty"`
	Time time.Time `json:"-"`
	// Before is the disk just before the call, if the trap records. It is nil beyond MaxSnapshots calls.
	Before *Snapshot `json:"-"`

	// number counts the calls of the disk from 1.
	number int
	// lastPath is the former path of a file that has been unlinked. It decides which Watch sees the call.
	lastPath string
	naming
	// placement is nil unless the call is the origin of a change.
	*placement
}

// Number returns the value of Disk.Calls during the call.
func (c Call) Number() int { return c.number }

// Within reports whether covers accepts each path that the call concerns.
func (c Call) Within(covers func(path string) bool) bool {
	return covers(cmp.Or(c.lastPath, c.actual())) && (c.To == "" || covers(cmp.Or(c.actualTo, c.To)))
}

// Selector selects the Nth call, from 1, that has a kind and whose path matches a pattern of path.Match.
// The zero value selects none.
type Selector struct {
	Kind, Pattern string
	Nth           int
}

// Matches reports whether c has the selector's kind and pattern.
func (s Selector) Matches(c Call) bool {
	matches, _ := path.Match(s.Pattern, c.Path) // a malformed pattern matches nothing
	if !matches && c.actual() != c.Path {
		matches, _ = path.Match(s.Pattern, c.actual())
	}
	return s.Kind == Any || matches && c.Kind == s.Kind
}

// Trap is a fault at one call.
type Trap struct {
	Selector
	// Covers, if not nil, selects the paths to which the trap and its Watch apply.
	Covers func(path string) bool
	// Reads is set if they also apply to the calls that change nothing.
	Reads bool
	// Ignores, if not nil, selects calls that are neither recorded nor hit. Its calls do not overlap.
	Ignores func(Call) bool
	// Kill, if not nil, is called to kill the disk's users. Neither the call nor a later one then takes
	// effect, unless it is a WriteBack. Otherwise only that call fails, with Failure.
	Kill    func()
	Failure Failure
	// Records is set if the Watch takes a Snapshot before each call. Those lack the directory entries whose names
	// Omit accepts, unless it is nil.
	Records bool
	Omit    func(name string) bool
	// Delay, if not nil, runs before each call, while the disk serves other calls.
	Delay func()
	// Before is like Delay, for a function that needs the call.
	Before func(Call)
	// Hold, if not nil, runs before the call that is hit. Call.Time is taken after it.
	Hold func()
	// Suspend, if not nil, replaces the failure: the call that is hit waits for it, while other calls are served. If
	// After is set, the call takes effect first.
	Suspend func()
	After   bool
}

// watchList holds the watches of a Disk or a Store.
type watchList struct {
	mu      sync.Mutex
	watches []*Watch
	names   NameFilter // see FilterNames
}

// Watch records the calls of a disk or a store, and applies a trap to them.
type Watch struct {
	list *watchList
	disk *Disk // nil for a store
	// The list's lock guards the other fields.
	trap    Trap
	matched int
	calls   []Call
	latest  time.Time
	hit     bool
}

// Watch begins to record the disk's calls, until the result is closed.
func (d *Disk) Watch(t Trap) *Watch { return d.add(&Watch{disk: d, trap: t}) }

func (l *watchList) add(w *Watch) *Watch {
	l.mu.Lock()
	defer l.mu.Unlock()
	w.list, l.watches = l, append(l.watches, w)
	return w
}

// watchOf returns the first watch that covers a call, or nil. The caller holds the lock.
func (l *watchList) watchOf(c Call) *Watch {
	for _, w := range l.watches {
		if w.trap.Covers == nil || w.trap.Covers(cmp.Or(c.lastPath, c.actual())) {
			return w
		}
	}
	return nil
}

// Progress returns the time of the latest call, which is zero before the first, and whether the trap has
// hit its call.
func (w *Watch) Progress() (latest time.Time, hit bool) {
	w.list.mu.Lock()
	defer w.list.mu.Unlock()
	return w.latest, w.hit
}

// Close removes the trap, and returns the calls in order. If the trap records, it also returns the disk after the
// last call. Users that the trap has killed must have exited.
func (w *Watch) Close() (calls []Call, after *Snapshot) {
	w.list.mu.Lock()
	defer w.list.mu.Unlock()
	if w.trap.Records {
		w.disk.awaitCloses()
	}
	w.list.watches = slices.DeleteFunc(w.list.watches, func(other *Watch) bool { return other == w })
	if w.trap.Records {
		after = w.disk.snapshot(w.trap.Omit)
	}
	return slices.Clone(w.calls), after
}

// intercept precedes each call that changes the disk, whose lock the caller holds. The call must not take
// effect if status is not 0. A trap's Delay or Suspend releases the lock for a while. The kernel's locks keep the call's own
// file or directory entries from changing meanwhile.
func (d *Disk) intercept(c Call) (short bool, status syscall.Errno) {
	c = d.filtered(c)
	d.awaitCloses()
	if w := d.watchOf(c); w != nil && w.trap.Before != nil {
		d.mu.Unlock()
		w.trap.Before(c)
		d.mu.Lock()
	}
	if w := d.watchOf(c); w != nil && w.trap.Delay != nil {
		d.mu.Unlock()
		w.trap.Delay()
		d.mu.Lock()
	}
	c.number = d.nextCall()
	d.setOrigin(c)
	w := d.watchOf(c)
	if w == nil {
		return false, 0
	}
	if w.hit && w.trap.Kill != nil {
		if c.WriteBack { // the kernel saves the pages that the killed program had changed
			return false, 0
		}
		return false, syscall.EIO
	}
	switch {
	case !w.record(c):
		return false, 0
	case w.trap.Suspend != nil:
		d.suspendCall(w, c)
		d.setOrigin(c)
		return false, 0
	case w.trap.Kill != nil:
		w.trap.Kill()
		if c.WriteBack {
			return false, 0
		}
	case w.trap.Failure == ShortWrite:
		return true, 0
	case w.trap.Failure == ENOSPC:
		return false, syscall.ENOSPC
	}
	return false, syscall.EIO
}

// setOrigin attributes the next changes to a call.
func (d *Disk) setOrigin(c Call) {
	c.placement = &placement{}
	d.origin = &c
	d.disk.SetOrigin(d.origin)
}

// interceptRead is intercept for a call that changes nothing.
func (d *Disk) interceptRead(c Call) syscall.Errno {
	w := d.watchOf(c)
	if w == nil || !w.trap.Reads || !w.record(c) {
		return 0
	} else if w.trap.Suspend == nil {
		return syscall.EIO
	}
	d.suspendCall(w, c)
	return 0
}

func (d *Disk) suspendCall(w *Watch, c Call) {
	if w.trap.After && SuspendsAfter(c.Kind) {
		d.suspend = w.trap.Suspend
		return
	}
	d.mu.Unlock()
	defer d.mu.Lock()
	w.trap.Suspend()
}

// endCall releases the lock at the end of a call.
func (d *Disk) endCall() {
	suspend := d.suspend
	d.suspend = nil
	d.mu.Unlock()
	if suspend != nil {
		suspend()
	}
}

// record adds a call to the watch, and reports whether the trap hits it. The caller holds the lock.
func (w *Watch) record(c Call) bool {
	c = w.list.filtered(c)
	if w.trap.Ignores != nil && w.trap.Ignores(c) {
		return false
	}
	if w.trap.Matches(c) {
		w.matched++
		c.Hit = w.matched == w.trap.Nth && (c.Impossible == "" || c.Impossible != w.trap.Failure)
	}
	if c.Hit && w.trap.Hold != nil {
		w.trap.Hold()
	}
	c.Time = time.Now()
	if w.trap.Records && len(w.calls) < MaxSnapshots {
		c.Before = w.disk.snapshot(w.trap.Omit)
	}
	w.latest, w.hit = c.Time, w.hit || c.Hit
	if c.Hit || len(w.calls) < maxCalls {
		w.calls = append(w.calls, c)
	}
	return c.Hit
}
