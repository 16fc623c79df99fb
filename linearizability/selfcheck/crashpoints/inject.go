package crashpoints

import (
	"context"
	"fmt"
	"math"
	"path"
	"strings"

	"purgelab/impl/storage/engine/store/memstore"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
)

const (
	// flippedByte is the offset of the corrupt byte within a read. If a file is read whole, that is in its
	// header. It is thus never in the last frame of a journal, where corruption looks like a torn write.
	flippedByte = 30
	// lateTicks is the delay of a LateEffect fault.
	lateTicks = 15
)

// faults is the state of the faults of one machine.
type faults struct {
	crash        *Point          // the process has crashed at a call, and every later one fails
	lasting      *Point          // nil once the fault has ended
	edit         *fileEdit       // nil once the file is restored
	flipNextRead bool            // the next read of a segment returns a wrong byte
	syncFailed   bool            // an fsync has failed since the last power loss
	corrupted    bool            // a fault has corrupted its data, or a read of it
	wiped        bool            // the situation has destroyed its data
	unclean      bool            // it has lost power without a shutdown
	fenced       bool            // another writer has taken over a log of its store
	lateAt       int             // the tick at which the store executes a delayed call
	lastCommit   *memstore.Store // the store before its last commit; only for LostCommit

	delayed       []packet // the appends that it missed while it was cut off
	acksLostUntil int      // a tick; see LateAppends
	installed     bool     // it has installed a snapshot
}

// dueFault counts a call, and returns the fault that is due at it, or nil.
func (m *machine) dueFault(at *crashfs.Call) *Point {
	c := m.cluster
	c.record(m, at)
	c.calls++
	if c.injected < len(c.points) && c.points[c.injected].Call == c.calls-1 {
		p := c.points[c.injected]
		c.injected, c.newFault, c.log = c.injected+1, true, nil
		m.corrupted = m.corrupted || p.Kind.corrupts()
		switch {
		case p.Kind.lasts():
			m.lasting = p
		case p.Kind == StoreReturns:
			m.releaseHeldCalls()
		case p.Kind == NoSpace && at.Op == storeOp:
			m.store.Capacity = max(m.store.Bytes(), 1)
		}
		return p
	}
	if p := m.lasting; p != nil && p.Kind == LastingError && p.At.Op == at.Op && p.At.Label == at.Label &&
		(at.Label != "" || path.Dir(p.At.Path) == path.Dir(at.Path)) {
		return p
	}
	return nil
}

// intercept makes a disk call, and injects the fault that is due at it, if any.
func (m *machine) intercept(at crashfs.Call, call func() error) error {
	switch {
	case m.cluster.inspecting:
		return call()
	case m.crash != nil:
		return vfs.ErrCrashed
	}
	p := m.dueFault(&at)
	if p == nil && m.flipNextRead && at.Op == "read" && strings.HasPrefix(path.Base(at.Path), "seg-") {
		p, m.flipNextRead = &Point{Kind: FlippedRead}, false
	}
	if p == nil {
		return call()
	}
	if p.Kind.editsFile() {
		m.editFile(p.Kind, &at)
		return call()
	}
	action := faultfs.Action(p.Kind.String())
	switch p.Kind {
	case Isolation, StoreReturns:
		return call()
	case LateAppends, LateCommit:
		m.deliverDelayed(p.Kind)
		return call()
	case ProcessAfter, PowerAfter, LastingCrash:
		_ = call() // the process crashes before it sees the result
		fallthrough
	case ProcessBefore, PowerBefore:
		m.crash = p
		return vfs.ErrCrashed
	case Rot:
		_ = m.Disk.Rot(at.Path, at.Offset+int64(flippedByte%at.Bytes), 1) // the byte may not be durable
		return call()
	case Truncation:
		_ = m.Disk.Tear(at.Path, int64(len(m.contents(at.Path)))-1) // the file may not be durable
		return call()
	case FlippedRead:
		action = faultfs.BitFlip
	case LastingError:
		action = faultfs.FailBefore
	}
	if at.Op == "size" || at.Op == "close" { // faultfs has no rules for these
		return fmt.Errorf("%s %s: %w", at.Op, at.Path, vfs.ErrFailed)
	}
	m.syncFailed = m.syncFailed || at.Op == "sync" || at.Op == "syncdir"
	// The overflow store refuses further writes, and reports the failure at the next tick.
	m.dirSyncFailed = m.dirSyncFailed || at.Op == "syncdir" && !strings.HasPrefix(string(at.Label), "overflow.")
	rule := faultfs.New(action)
	if p.Kind == FlippedRead {
		rule.Arg = flippedByte
	}
	m.Faults.Add(rule)
	defer m.Faults.Clear()
	return call()
}

// interceptStore chooses the fault of a store call; see memstore.Store.Inject.
func (m *machine) interceptStore(method, log string) memstore.Fault {
	c := m.cluster
	switch {
	case c.inspecting:
		return memstore.None
	case m.crash != nil:
		return memstore.Refused
	case m.storeFencedAt > 0 && (method == "Load" || method == "Commit"):
		return memstore.Fenced
	}
	p := m.dueFault(&crashfs.Call{Op: storeOp, Label: vfs.Label(method), Path: log})
	if p == nil {
		if method == "Commit" && c.injected < len(c.points) && c.points[c.injected].Kind == LostCommit {
			m.lastCommit = m.store.Clone()
		}
		return memstore.None
	}
	switch p.Kind {
	case FailBefore, LastingError:
		return memstore.RequestLost
	case FailAfter:
		return memstore.ReplyLost
	case ProcessBefore, PowerBefore:
		m.crash = p
		return memstore.Refused
	case ProcessAfter, PowerAfter, LastingCrash:
		m.crash = p
		return memstore.ReplyLost
	case LateEffect:
		m.lateAt = c.ticks + lateTicks
		return memstore.Delayed
	case Takeover:
		c.inspect(func() { m.takeOver(log) })
	case StoreFence:
		m.storeFencedAt, m.fenced = c.ticks, true
		return memstore.Fenced
	case StoreRot:
		if batches := m.store.Batches(log); len(batches) > 0 {
			batches[0].Data[flippedByte] ^= 1
		}
	case LostCommit:
		if m.lastCommit != nil {
			m.store.Restore(m.lastCommit)
		}
	}
	return memstore.None
}

// takeOver fences the writer of a log, as a second server on the same database would. It does nothing
// while commits wait in overflow files: a second server would lack them, and in that case purgelabd relies
// on the data directory's stamp instead of fencing.
func (m *machine) takeOver(log string) {
	if m.overflow.Full() {
		return
	}
	ctx := context.Background()
	if state, _ := m.store.Load(ctx, log); state.Version > 0 { // no fault is injected here
		state.Version, state.Writer = state.Version+1, math.MaxInt64
		m.fenced = m.store.Commit(ctx, log, state, nil) == nil
	}
}

// cutOff reports whether the machine is partitioned from both its peers and the client.
func (m *machine) cutOff() bool { return m.isolated || m.lasting != nil && m.lasting.Kind == Isolation }

// inspect runs a check. Its disk and store calls are not counted and get no faults.
func (c *cluster) inspect(check func()) {
	defer func(was bool) { c.inspecting = was }(c.inspecting)
	c.inspecting = true
	check()
}

// heal ends the lasting faults, and reports whether there were any.
func (c *cluster) heal() (any bool) {
	for _, m := range c.machines {
		any, m.lasting = any || m.lasting != nil, nil
		if m.edit != nil {
			m.restore()
		}
	}
	return any
}

// freeSpace lifts the space limit of every disk and store, and reports whether there was any.
func (c *cluster) freeSpace() (any bool) {
	for _, m := range c.machines {
		any, m.diskFull = any || m.diskFull, false
		if m.store != nil {
			any, m.store.Capacity = any || m.store.Capacity != 0, 0
		}
	}
	return any
}
