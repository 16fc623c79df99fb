package server

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/engine/store"
	"purgelab/model/op"
	"purgelab/traces"
)

// tracer records the steps of this node's replicas of one topic, for validation against the TLA+
// specification; see docs/operations.md. A trace must begin at a replica's creation, so the tracer picks the
// first topic that the node creates. It sees only this node, so it stops recording when validating a step
// would need another node's events. That is safe, because any prefix of a valid trace is valid.
//
// The trace ends with a warning when a replica fails, rejoins, needs a snapshot or changes
// incarnation, at a request whose offset or sequence exceeds the integers of TLC, and after a million events
// or 24 days. In a cluster, reset-record topics are not traced. After a kill, a restart with the same --trace
// continues the trace. That is not possible after a reboot, or with the storage memory:.
type tracer struct {
	cfg   *Config
	file  *TraceFile            // cfg.Trace, if it is one
	topic atomic.Pointer[topic] // nil before the trace begins and after it ends

	mu         sync.Mutex
	writer     *traces.Writer // nil before the trace begins
	began      time.Time
	partitions []tracedPartition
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

// resume continues the trace that a killed server process left. It first appends what that process could
// not record: the writes that it left unanswered, and a crash event for each partition.
func (t *tracer) resume(previous *traces.Trace) {
	t.writer = traces.ContinueWriter(t.cfg.Trace, previous)
	t.partitions = make([]tracedPartition, previous.Header.Partitions)
	var last int64
	for _, l := range previous.Lines {
		t.partitions[l.Partition].follow(&l.Event)
		last = l.Time
	}
	t.giveUp(everyPartition)
	t.began = time.Now().Add(-time.Duration(last) * time.Millisecond)
	for p := range previous.Header.Partitions {
		t.writer.Observe(observe.Event{Time: last, Replica: t.cfg.ID, Partition: op.Partition(p), Action: traces.ProcessCrash})
	}
}

func (t *tracer) writeHeader(of *topic) {
	h := traces.Header{
		Version: traces.RequestVersion, Sessions: host.Sessions,
		Design: of.design.String(), Replicas: t.cfg.nodes(), Partitions: max(1, len(of.partitions)),
		Messages: of.policy.Messages.String(), Bookmarks: of.policy.Bookmarks.String(),
		Buffered: true, // package node buffers writes in the process
	}
	if t.cfg.Store != nil && of.design != replica.ResetRecord {
		h.Stores = []int{t.cfg.ID}
	}
	for _, id := range host.Members(h.Replicas) {
		if id != t.cfg.ID {
			h.Unrecorded = append(h.Unrecorded, id)
		}
	}
	t.writer, t.partitions = traces.NewWriter(t.cfg.Trace, h), make([]tracedPartition, h.Partitions)
}

// end stops tracing if the given topic is the one being traced.
func (t *tracer) end(of *topic, reason string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.endLocked(of, reason)
}

func (t *tracer) endLocked(of *topic, reason string) {
	if t.topic.CompareAndSwap(of, nil) {
		t.cfg.Logger.Warn("the trace ends here", "reason", reason)
		t.giveUp(everyPartition)
		if err := errors.Join(t.writer.Close(), t.release()); err != nil {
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
	t.topic.Store(nil)
	t.giveUp(everyPartition)
	return errors.Join(t.writer.Close(), t.release())
}
