package external

import (
	"context"
	"encoding/json"
	"sync/atomic"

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
	// responded is set while the process has started, and needs no token.
	responded atomic.Bool
}

// newPool implements Target.Pool.
func newPool() (open func(adapter.Config) (adapter.Broker, error), release func()) {
	workers, exits, startup := make([]worker, poolSize), newExits(), new(atomic.Int64)
	for i := range workers {
		workers[i] = worker{turn: make(chan struct{}, 1), node: i}
	}
	var opened atomic.Int64
	open = func(config adapter.Config) (adapter.Broker, error) {
		n := opened.Add(1) - 1
		if len(config.Addrs) <= 1 { // in a cluster, each process connects to another node
			n /= topicsInTurn
		}
		return &broker{Config: config, exits: exits, startup: startup, worker: &workers[n%poolSize]}, nil
	}
	return open, func() {
		for i := range workers {
			workers[i].retire()
		}
	}
}

func (w *worker) call(ctx context.Context, b *broker, f, kind string, value []byte) (response json.RawMessage, err error) {
	select {
	case w.turn <- struct{}{}:
		defer func() { <-w.turn }()
	case <-ctx.Done():
		return nil, adapter.NoEffect(ctx.Err())
	}
	if w.process == nil {
		if w.process, err = b.start(w.node); err != nil {
			return nil, err
		}
	}
	// The end of ctx closes the process's output, even if the response has just arrived.
	if response, err = w.process.call(ctx, b, f, kind, value); err != nil || ctx.Err() != nil {
		w.retire()
	}
	w.responded.Store(w.process != nil)
	return response, err
}

func (w *worker) started() bool { return w.responded.Load() }

// retire ends the worker's process. The next one connects to another node.
func (w *worker) retire() {
	if w.process != nil {
		w.process.close()
		w.process, w.node = nil, w.node+1
	}
}

// close does nothing, because other topics use the process.
func (w *worker) close() {}
