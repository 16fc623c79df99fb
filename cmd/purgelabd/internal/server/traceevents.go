package server

import (
	"math"
	"time"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
	"purgelab/traces"
)

// This file writes the events of the traced topic: the replicas' steps, their replies and the purge intents.

const (
	// maxTraceEvents bounds the memory of the trace writer, which remembers every commit.
	maxTraceEvents = 1_000_000
	// maxTraceAge keeps the time of an event within the integers of TLC.
	maxTraceAge = 24 * 24 * time.Hour
)

// tracedPartition is what a trace shows of one partition so far.
type tracedPartition struct {
	replies traces.ReplyIndex
	intent  op.Generation // of the last RequestPurge
	led     uint64        // the last term in which this node has led; 0 before the first of this process
}

func (x *tracedPartition) follow(e *observe.Event) {
	x.replies.Follow(e)
	if e.Action == traces.RequestPurge {
		x.intent = e.Generation
	}
}

// ifTraced calls record under the lock, if partition p is being traced.
func (t *tracer) ifTraced(p *partition, record func(*tracedPartition)) {
	if t.topic.Load() != p.topic {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.topic.Load() == p.topic {
		record(&t.partitions[p.index])
	}
}

// observe records a step of the replica of p.
func (t *tracer) observe(p *partition, e *observe.Event) {
	t.ifTraced(p, func(x *tracedPartition) {
		if e.Action == traces.BecomeLeader {
			x.led = e.Term
		}
		switch {
		case e.Incarnation != 0 || e.Action == traces.Rejoin || e.Action == traces.StageManifest:
			t.endLocked(p.topic, "a replica takes its state from another node or incarnation")
		case e.Action == traces.BecomeLeader && t.cfg.nodes() > 1:
			// Skip the event: a trace must have the elections of all terms or of none, and this node
			// sees only its own.
		case !fitsTLC(int64(e.Offset)) || !fitsTLC(e.Request.Sequence):
			t.endLocked(p.topic, "a request has an offset or a sequence that TLC cannot represent")
		default:
			t.write(p, *e)
		}
	})
}

func fitsTLC(n int64) bool { return -1 <= n && n <= math.MaxInt32 }

// reply records the answer of the replica of p to request q.
func (t *tracer) reply(p *partition, q *op.Request, a *replica.Answer) {
	t.ifTraced(p, func(x *tracedPartition) {
		if e, traced := x.replies.Reply(t.cfg.ID, q, a.Reply, a.Op); traced {
			t.write(p, e)
		}
	})
}

// intend records that the metadata plane has committed the purges of p up to generation g. Only the
// design reset-record needs that, because its purges are no ops.
func (t *tracer) intend(p *partition, g op.Generation) {
	t.ifTraced(p, func(x *tracedPartition) {
		if p.topic.design == replica.ResetRecord && g > x.intent {
			t.write(p, observe.Event{Replica: t.cfg.ID, Action: traces.RequestPurge, Generation: g})
		}
	})
}

// write appends an event to the trace, or ends a trace that has reached its size or age limit.
func (t *tracer) write(p *partition, e observe.Event) {
	age, x := time.Since(t.began), &t.partitions[p.index]
	if t.writer.Len() >= maxTraceEvents || age > maxTraceAge {
		t.endLocked(p.topic, "it has reached its maximum length")
		return
	}
	e.Time, e.Partition = age.Milliseconds(), op.Partition(p.index)
	t.writer.Observe(e)
	x.follow(&e)
	// The client of another leader's op waits on that node. Saying so at once keeps a follower's trace complete.
	if e.Action == traces.Commit && e.Term != x.led {
		t.giveUp(p.index)
	}
	if err := t.writer.Close(); err != nil { // flushes, so that a killed process loses no event
		t.endLocked(p.topic, "it cannot be written")
	}
}

const everyPartition = -1

// giveUp records a NoReply for each unanswered write of the partition with the given index.
func (t *tracer) giveUp(index int) {
	for _, e := range t.writer.Unanswered() {
		if index == everyPartition || int(e.Partition) == index {
			t.writer.Observe(e)
		}
	}
}
