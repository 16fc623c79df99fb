package broker

import (
	"sync"
	"sync/atomic"
	"time"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
	"purgelab/traces"
)

const (
	// maxTraceEvents bounds the memory of the trace writer, which remembers every commit.
	maxTraceEvents = 1_000_000
	// maxTraceAge keeps the time of an event within the integers of TLC.
	maxTraceAge = 24 * 24 * time.Hour
	// flushEvents is the number of events after which the trace is flushed. They fit in the
	// writer's buffer, so a killed process leaves whole lines.
	flushEvents = 64
)

// tracer records the local replicas of one topic; see docs/traces.md. The specification must
// see a replica from its creation, so that topic is the first one that the node creates. Any
// prefix of a valid trace is valid, so the trace ends before the first step that cannot be
// explained without the events of other nodes.
type tracer struct {
	cfg   *Config
	topic atomic.Pointer[topic] // nil before the trace begins and after it ends

	mu     sync.Mutex
	writer *traces.Writer // nil before the trace begins
	began  time.Time
	events int
}

// begin starts the trace with a topic whose replicas do not exist yet, unless it has begun.
func (t *tracer) begin(of *topic) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cfg.Trace == nil || t.writer != nil {
		return
	}
	if of.design == replica.ResetRecord && t.cfg.nodes() > 1 {
		t.cfg.Logger.Warn("not tracing a reset-record topic: in a cluster its specification needs the events of every leader", "topic", of.name)
		return
	}
	t.writeHeader(of)
	t.began = time.Now()
	t.topic.Store(of)
	t.cfg.Logger.Info("tracing a topic", "topic", of.name)
}

func (t *tracer) writeHeader(of *topic) {
	t.writer = traces.NewWriter(t.cfg.Trace, traces.Header{
		Design: of.design.String(), Replicas: t.cfg.nodes(), Partitions: max(1, len(of.partitions)),
		Messages: of.policy.Messages.String(), Bookmarks: of.policy.Bookmarks.String(),
	})
}

func (t *tracer) observe(p *partition, e *observe.Event) {
	if t.topic.Load() != p.topic {
		return
	}
	switch {
	case e.Incarnation != 0 || e.Action == traces.Rejoin || e.Action == traces.StageManifest:
		t.end(p.topic, "a replica takes its state from another node or incarnation")
	case e.Action == traces.BecomeLeader && t.cfg.nodes() > 1:
		// A trace must have the elections of all terms or of none.
	case !t.write(p, *e):
		t.end(p.topic, "it has reached its maximum length or cannot be written")
	}
}

// write reports whether the trace can go on.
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
	return t.events%flushEvents != 0 || t.writer.Close() == nil
}

// end ends the trace if it is of that topic.
func (t *tracer) end(of *topic, reason string) {
	if t.topic.CompareAndSwap(of, nil) {
		t.cfg.Logger.Warn("the trace ends here", "reason", reason)
	}
}

// close flushes the trace. Without a topic it is a header alone, which validates as undecided.
func (t *tracer) close() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cfg.Trace == nil {
		return nil
	}
	if t.writer == nil {
		t.cfg.Logger.Warn("the trace is empty, because no topic that can be traced was created while the node ran")
		t.writeHeader(&topic{design: t.cfg.Design, policy: t.cfg.Policy})
	}
	return t.writer.Close()
}
