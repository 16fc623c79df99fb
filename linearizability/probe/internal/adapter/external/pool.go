package external

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
)

// Up to poolSize processes serve the topics of a pool. With one node, each gets topicsInTurn before the
// next gets any, so that a small batch starts few of them.
const poolSize, topicsInTurn = 4, 12

// worker is a process of the adapter program that serves many topics, one request at a time. A topic
// keeps its worker, because only the process that received a message can acknowledge it.
type worker struct {
	turn    chan struct{} // holds a token during a request, and guards the other fields
	process *process      // nil until the first request, and after an error
	node    int
	// pinned is set if each process connects to the same node.
	pinned bool
	// abandoned is the kind of the latest request that got no response in time, and abandonedAt the end of that time.
	abandoned   string
	abandonedAt time.Time
	// responded is set while the process has started, and needs no token.
	responded atomic.Bool
}

// pinnedWorkers holds the workers for the requests that must reach a particular node.
type pinnedWorkers struct{ byNode sync.Map }

func (p *pinnedWorkers) of(node int) *worker {
	w, _ := p.byNode.LoadOrStore(node, &worker{turn: make(chan struct{}, 1), node: node, pinned: true})
	return w.(*worker)
}

// newPool implements Target.Pool.
func newPool() (open func(adapter.Config) (adapter.Broker, error), release func()) {
	workers, exits, startup := make([]worker, poolSize), newExits(), new(atomic.Int64)
	for i := range workers {
		workers[i] = worker{turn: make(chan struct{}, 1), node: i}
	}
	var pinned pinnedWorkers
	var opened atomic.Int64
	open = func(config adapter.Config) (adapter.Broker, error) {
		if config.Races {
			return &broker{Config: config, exits: exits, startup: startup}, nil
		}
		n := opened.Add(1) - 1
		if len(config.Addrs) <= 1 { // in a cluster, each process connects to another node
			n /= topicsInTurn
		}
		return &broker{Config: config, exits: exits, startup: startup, worker: &workers[n%poolSize], pinned: &pinned}, nil
	}
	return open, func() {
		for i := range workers {
			workers[i].retire()
		}
		for _, w := range pinned.byNode.Range {
			w.(*worker).retire()
		}
	}
}

func (w *worker) call(ctx context.Context, b *broker, f, kind string, value []byte) (response json.RawMessage, err error) {
	queued := time.Now()
	select {
	case w.turn <- struct{}{}:
		defer func() { <-w.turn }()
	case <-adapter.Untimed(ctx).Done():
		return nil, adapter.NoEffect(adapter.Untimed(ctx).Err())
	}
	// The wait counts only behind a request that got no response, so that a broker that hangs does not cost a
	// timeout for each topic.
	if ctx.Err() != nil && w.abandonedAt.After(queued) {
		return nil, adapter.NoEffect(fmt.Errorf("not sent, because the shared adapter process did not respond to an earlier %s", w.abandoned))
	}
	ctx, cancel := adapter.Extend(ctx, time.Since(queued))
	defer cancel()
	if w.process == nil {
		if w.process, err = b.start(w.node); err != nil {
			return nil, err
		}
	}
	// The end of ctx closes the process's output, even if the response has just arrived.
	if response, err = w.process.call(ctx, b, f, kind, value); err != nil || ctx.Err() != nil {
		w.retire()
	}
	if err != nil && ctx.Err() != nil {
		w.abandoned, w.abandonedAt = kind, time.Now()
	}
	w.responded.Store(w.process != nil)
	return response, err
}

func (w *worker) started() bool { return w.responded.Load() }

// retire ends the worker's process. The next one connects to another node, unless the worker is pinned.
func (w *worker) retire() {
	if w.process != nil {
		w.process.close()
		if w.process = nil; !w.pinned {
			w.node++
		}
	}
}

// close does nothing, because other topics use the process.
func (w *worker) close() {}
