package server

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/engine/store"
	"purgelab/model/op"
	"purgelab/traces"
)

const (
	// maxTraceEvents bounds the memory of the trace writer, which remembers every commit.
	maxTraceEvents = 1_000_000
	// maxTraceAge keeps the time of an event within the integers of TLC.
	maxTraceAge = 24 * 24 * time.Hour
)

// tracer records the steps of this node's replicas of one topic, for validation against the TLA+
// specification; see docs/operations.md. A trace must begin at a replica's creation, so the tracer picks the
// first topic that the node creates. It sees only this node, so it stops recording when validating a step
// would need another node's events. That is safe, because any prefix of a valid trace is valid.
//
// The trace ends with a warning when a replica fails, rejoins, needs a snapshot or changes
// incarnation, and after a million events or 24 days. In a cluster, reset-record topics are not traced. After a kill, a restart with the same --trace
// continues the trace. That is not possible after a reboot, or with the storage memory:.
type tracer struct {
	cfg   *Config
	file  *TraceFile            // cfg.Trace, if it is one
	topic atomic.Pointer[topic] // nil before the trace begins and after it ends

	mu     sync.Mutex
	writer *traces.Writer // nil before the trace begins
	began  time.Time
	events int
}

// check returns an error if the configured trace file already holds a trace that this node must not
// continue.
func (t *tracer) check() error {
	if t.file, _ = t.cfg.Trace.(*TraceFile); t.file == nil {
		return nil
	}
	return t.file.checkOwner(t.cfg)
}

// continues reports whether this process appends to a trace file that an earlier, killed process
// left unfinished.
func (t *tracer) continues() bool { return t.file != nil && t.file.previous != nil }

// begin decides whether to record a topic's steps in the trace for TLA+ validation. It is called for
// each topic before its replicas are opened; fresh is true if the topic is new on this node. Only
// one topic is traced: the one that a killed process was tracing, or else the first new one.
func (t *tracer) begin(of *topic, fresh bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.cfg.Trace == nil || t.writer != nil:
		return
	case t.continues() && of.id == t.file.owner.Topic:
		t.resume(t.file.previous)
	case t.continues() || !fresh:
		return
	case of.design == replica.ResetRecord && t.cfg.nodes() > 1:
		t.cfg.Logger.Warn("not tracing a reset-record topic: in a cluster its specification needs the events of every leader", "topic", of.name)
		return
	default:
		t.writeHeader(of)
		t.began = time.Now()
		// A trace with a volatile store cannot continue after a crash: the specification does not
		// model storage that a restart empties.
		if t.file != nil && (t.cfg.Store == nil || !store.Volatile(t.cfg.Store)) {
			if err := errors.Join(t.writer.Close(), t.file.claim(t.cfg, of.id)); err != nil {
				t.cfg.Logger.Warn("the trace cannot be continued after a crash", "error", err)
			}
		}
	}
	t.topic.Store(of)
	t.cfg.Logger.Info("tracing a topic", "topic", of.name)
}

// resume continues the trace that a killed server process left. It first appends a crash event for
// each partition, which that process could not record.
func (t *tracer) resume(previous *traces.Trace) {
	t.writer, t.events = traces.ContinueWriter(t.cfg.Trace, previous), len(previous.Lines)
	var last int64
	if t.events > 0 {
		last = previous.Lines[t.events-1].Time
	}
	t.began = time.Now().Add(-time.Duration(last) * time.Millisecond)
	for p := range previous.Header.Partitions {
		t.writer.Observe(observe.Event{Time: last, Replica: t.cfg.ID, Partition: op.Partition(p), Action: traces.ProcessCrash})
	}
}

func (t *tracer) writeHeader(of *topic) {
	h := traces.Header{
		Design: of.design.String(), Replicas: t.cfg.nodes(), Partitions: max(1, len(of.partitions)),
		Messages: of.policy.Messages.String(), Bookmarks: of.policy.Bookmarks.String(),
		Buffered: true, // package node buffers writes in the process
	}
	if t.cfg.Store != nil && of.design != replica.ResetRecord {
		h.Stores = []int{t.cfg.ID}
	}
	t.writer = traces.NewWriter(t.cfg.Trace, h)
}

func (t *tracer) observe(p *partition, e *observe.Event) {
	if t.topic.Load() != p.topic {
		return
	}
	switch {
	case e.Incarnation != 0 || e.Action == traces.Rejoin || e.Action == traces.StageManifest:
		t.end(p.topic, "a replica takes its state from another node or incarnation")
	case e.Action == traces.BecomeLeader && t.cfg.nodes() > 1:
		// Skip the event: a trace must have the elections of all terms or of none, and this node
		// sees only its own.
	case !t.write(p, *e):
		t.end(p.topic, "it has reached its maximum length or cannot be written")
	}
}

// write appends an event to the trace. It returns false if the trace has reached its size or age
// limit, or the write fails.
func (t *tracer) write(p *partition, e observe.Event) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	age := time.Since(t.began)
	if t.events >= maxTraceEvents || age > maxTraceAge {
		return false
	}
	e.Time, e.Partition = age.Milliseconds(), op.Partition(p.index)
	t.writer.Observe(e)
	t.events++
	return t.writer.Close() == nil // flushes, so that a killed process loses no event
}

// end stops tracing if the given topic is the one being traced.
func (t *tracer) end(of *topic, reason string) {
	if t.topic.CompareAndSwap(of, nil) {
		t.cfg.Logger.Warn("the trace ends here", "reason", reason)
		if err := t.release(); err != nil {
			t.cfg.Logger.Warn("cannot mark the trace as ended", "error", err)
		}
	}
}

func (t *tracer) release() error {
	if t.file == nil {
		return nil
	}
	return t.file.release()
}

// close flushes the trace. If no topic was traced, the file has only a header, and validating it
// gives the verdict undecided.
func (t *tracer) close() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cfg.Trace == nil || t.continues() && t.writer == nil {
		return nil
	}
	if t.writer == nil {
		t.cfg.Logger.Warn("the trace is empty, because no topic that can be traced was created while the node ran")
		t.writeHeader(&topic{design: t.cfg.Design, policy: t.cfg.Policy})
	}
	return errors.Join(t.writer.Close(), t.release())
}
