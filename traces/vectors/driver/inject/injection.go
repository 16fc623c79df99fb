package inject

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
)

// theReply is the name of the call for a crash that falls right after the reply.
const theReply = "the reply"

// holdLimit bounds the time for which a call is held after the reply. The write-back of mapped pages can wait for a lock
// that the kernel has taken for that call.
const holdLimit = 2 * time.Second

// A CallID identifies a call of a request, however the calls of several threads interleave.
type CallID struct {
	Kind, File string // see FilePattern
	Nth        int    // among the calls with that kind and file, from 1
}

// An injection records the calls of one request on the driver's disk, and injects its fault.
//
// The call of a crash is held while the log's other threads run. If the log replies meanwhile, the reply does not depend
// on that call, and the crash falls after the acknowledgement. The result thus does not depend on which thread is faster.
type injection struct {
	disk    *powerfs.Disk
	host    *powerfs.Host // nil unless the log stores to mappings
	threads *threads
	request string         // see RequestName
	fault   *adapter.Fault // may be nil
	target  CallID         // unless it is zero, it replaces the number of the fault's call
	surveys bool           // see Aim

	// The disk's lock guards these.
	calls   []CallID
	full    []powerfs.Call // the same calls
	counts  map[CallID]int
	hit     CallID
	hitCall powerfs.Call
	before  []*powerfs.Snapshot // the disk before each of the first calls, in a survey

	begun             atomic.Int64 // the length of calls
	answered, holding atomic.Bool
	crashed           atomic.Bool
	upcoming          atomic.Pointer[powerfs.Snapshot] // the disk before the next call, in a survey
	release           chan struct{}

	once sync.Once
	// frozen is the disk at the instant of the crash, and acknowledged is set if the reply came before it.
	frozen       *powerfs.Snapshot
	acknowledged bool
	begunAtCrash int
}

func (in *injection) crashes() bool { return in.fault != nil && in.fault.Kind == adapter.CrashAtCall }

func (in *injection) replied() bool { return in.answered.Load() || in.threads.replyWritten() }

// isWriteBack selects the writes with which the kernel saves a mapped page. Such a page outlives its process, and the
// error of its write-back would show in a later request, so no fault falls there.
func isWriteBack(c powerfs.Call) bool { return c.WriteBack }

// spares records a call, and reports whether it gets no fault.
func (in *injection) spares(c powerfs.Call) bool {
	if isWriteBack(c) {
		return true
	}
	id := CallID{Kind: c.Kind, File: FilePattern(c.Path)}
	in.counts[id]++
	id.Nth = in.counts[id]
	in.calls, in.full = append(in.calls, id), append(in.full, c)
	in.begun.Add(1)
	if disk := in.upcoming.Load(); disk != nil && len(in.before) < powerfs.MaxSnapshots {
		in.before = append(in.before, disk)
	}
	late := in.replied()
	if late || in.holding.Load() {
		in.threads.noteBackgroundCall()
	}

	hits := false
	switch {
	case in.fault == nil || in.hit != CallID{}:
	case in.fault.Call == AfterReply:
		hits = late
	case in.target != CallID{}:
		hits = id == in.target
	default:
		hits = len(in.calls)-1 == in.fault.Call
	}
	if hits {
		in.hit, in.hitCall = id, c
	}
	return !hits
}

// hold runs before the call of a crash takes effect.
func (in *injection) hold() {
	in.holding.Store(true)
	defer in.holding.Store(false)
	in.threads.awaitOthers(in.request, in.hit, &in.holding)
	if in.replied() {
		in.threads.noteBackgroundCall()
		select {
		case <-in.release:
		case <-time.After(holdLimit):
		}
	}
	in.freeze(false)
}

// prepareCall lets the disk be as a crash before the call would leave it. The stores to mappings thus also have their
// place among the calls.
func (in *injection) prepareCall(c powerfs.Call) {
	if isWriteBack(c) || in.crashed.Load() {
		return
	}
	in.passOnStores(c)
	if in.surveys && in.begun.Load() < powerfs.MaxSnapshots {
		in.upcoming.Store(in.disk.Snapshot())
	}
}

// doneAtCrash returns the calls that have taken effect before the crash.
func (in *injection) doneAtCrash() (done []powerfs.Call) {
	for i, id := range in.calls[:in.begunAtCrash] {
		if id != in.hit {
			done = append(done, in.full[i])
		}
	}
	return done
}

// passOnStores puts on the disk what the log has stored to mappings before a suspended call.
func (in *injection) passOnStores(suspended powerfs.Call) {
	if in.host == nil {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = in.host.WriteBackDuring(in.disk, suspended) // the write-back before the request has reported any error
	}()
	select {
	case <-done:
	case <-time.After(holdLimit):
	}
}

// writeBackAfterReply passes on the stores of a request that the log has answered.
func (in *injection) writeBackAfterReply(host *powerfs.Host) error {
	if !in.holding.Load() {
		return host.WriteBack()
	}
	in.passOnStores(in.hitCall)
	return nil
}

// freeze fixes the instant of the crash, unless that has passed.
func (in *injection) freeze(acknowledged bool) {
	in.once.Do(func() {
		in.frozen, in.acknowledged = in.disk.Snapshot(), acknowledged
		in.begunAtCrash = int(in.begun.Load())
		in.crashed.Store(true)
	})
}

// sendWatched sends a request that may write, records its calls, and injects its fault.
func (d *Directory) sendWatched(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
	m := &d.machines[q.Replica]
	in := &injection{
		disk: m.disk, threads: d.threads, request: client.RequestName(q), fault: q.Fault, target: d.aim.Call, surveys: d.aim.Surveys,
		counts: map[CallID]int{}, release: make(chan struct{}),
	}
	defer close(in.release)
	trap := powerfs.Trap{Selector: powerfs.Selector{Kind: powerfs.Any, Nth: 1}, Reads: true}
	trap.Ignores = func(c powerfs.Call) bool { return d.traits.files.note(c) || in.spares(c) }
	if d.traits.maps.Load() && in.crashes() {
		in.host = d.host
	}
	if in.surveys || in.host != nil {
		trap.Before = in.prepareCall
	}
	if in.crashes() {
		trap.Suspend = in.hold
		if err := d.host.WriteBack(); err != nil {
			return adapter.Reply{}, err
		}
	}

	d.noticeStrayCalls(m)
	if erring := q.Fault != nil && !in.crashes(); erring || q.Do == adapter.Open && q.Replica == client.Subject {
		d.threads.erred.Store(erring)
	}
	d.threads.expectReply()
	d.latest.FirstCall = m.disk.Calls() + 1
	watch := m.disk.Watch(trap)
	q.Fault = nil
	reply, err := d.send(ctx, q)
	in.answered.Store(true)
	if reply.Result == adapter.OK && !in.holding.Load() {
		err = errors.Join(err, d.repairAt(in.request, m.disk))
	}
	atReply := in.crashes() && in.fault.Call == AfterReply
	if !atReply {
		d.threads.awaitBackground(in)
	}
	if atReply || in.holding.Load() {
		err = errors.Join(err, in.writeBackAfterReply(d.host))
		in.freeze(true)
	}
	m.idle = m.disk.Watch(powerfs.Trap{Reads: true, Ignores: func(c powerfs.Call) bool { return d.traits.files.note(c) || isWriteBack(c) }})
	hits, _ := watch.Close()

	d.latest.Calls, d.latest.Before = in.calls, in.before
	if in.surveys && !in.crashes() {
		d.latest.After = m.disk.Snapshot()
	}
	for _, c := range in.full {
		d.latest.Written += c.Bytes
		if !d.host.WasMapped() {
			d.latest.Sizes = append(d.latest.Sizes, c.Bytes)
		}
	}
	switch {
	case atReply && reply.Result == adapter.OK:
		reply.Reached, reply.Call = true, theReply
		d.latest.Hit = &powerfs.Call{}
	case !atReply && len(hits) > 0:
		reply.Reached, reply.Call = true, hits[0].Kind+" "+randomPart.ReplaceAllString(hits[0].Path, "$1*")
		d.latest.Hit = &hits[0]
	default:
		return reply, err
	}
	d.latest.Acknowledged = reply.Result == adapter.OK
	if sent := &d.transcript[len(d.transcript)-1]; in.crashes() {
		in.freeze(false)
		m.crashed, d.latest.Frozen = in.frozen, in.frozen
		d.latest.Order = CallOrder{in.calls, in.hit, in.begunAtCrash, in.doneAtCrash()}
		d.latest.Acknowledged = d.latest.Acknowledged && in.acknowledged
		sent.CrashedAt = reply.Call
	} else {
		sent.FailedCall = reply.Call
	}
	if _, exited := errors.AsType[*client.ExitError](err); exited { // many logs end their process after an I/O error
		reply.Result, reply.Why, err = adapter.Stopped, err.Error(), nil
	}
	return reply, err
}

// noticeStrayCalls ends the time between two requests that may write.
func (d *Directory) noticeStrayCalls(m *machine) {
	if m.idle != nil {
		calls, _ := m.idle.Close()
		m.idle = nil
		d.threads.suspected = d.threads.suspected || len(calls) > 0
	}
}

// randomPart matches a UUID or a long number without leading zeros in a file's name. It would make the reports of equal runs differ.
var randomPart = regexp.MustCompile(`(^|[^0-9a-f])([0-9a-f]{32}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[1-9][0-9]{6,})\b`)

// variablePart matches a UUID, the random name of a temporary file, or a number.
var variablePart = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|\btmp\w{6,8}\b|[0-9a-f]{8,}|[0-9]+`)

// FilePattern replaces the parts of a path that differ between files with the same role, such as segments, with "<n>".
func FilePattern(path string) string {
	patterns.Lock()
	defer patterns.Unlock()
	pattern, found := patterns.byPath[path]
	if !found {
		if len(patterns.byPath) == maxPatterns {
			clear(patterns.byPath)
		}
		pattern = variablePart.ReplaceAllLiteralString(path, "<n>")
		patterns.byPath[path] = pattern
	}
	return pattern
}

// maxPatterns bounds the paths in patterns, because a log may invent one in each op.
const maxPatterns = 1 << 12

// patterns holds the latest results of FilePattern, which each call of a log needs.
var patterns = struct {
	sync.Mutex
	byPath map[string]string
}{byPath: map[string]string{}}

var directories = regexp.MustCompile(`/\S*/`)

// WithoutDirectories shortens the paths in a log's error to their last names, because each boot has its own directory.
func WithoutDirectories(text string) string { return directories.ReplaceAllLiteralString(text, "") }

// A CallOrder places a crash among the calls of its request. Only the driver's disk tells it.
type CallOrder struct {
	Calls []CallID
	Held  CallID // the call of the crash
	// Begun is the number of calls that had begun by the instant of the crash, including the held one.
	Begun int
	// Done holds the calls that have taken effect by then.
	Done []powerfs.Call
}

// HasBegun reports whether a call had begun by the instant of the crash.
func (o CallOrder) HasBegun(call CallID) bool { return slices.Contains(o.Calls[:o.Begun], call) }

// LacksOnlyHeldCallOf reports whether, of the calls that have taken effect before another crash, this crash has prevented
// its held one and no other.
func (o CallOrder) LacksOnlyHeldCallOf(other CallOrder) bool {
	alsoPrevented := func(call CallID) bool { return call != other.Held && !o.HasBegun(call) }
	return other.HasBegun(o.Held) && !slices.ContainsFunc(other.Calls[:other.Begun], alsoPrevented)
}
