package node

import (
	"context"
	"sync"
	"time"

	"purgelab/impl/engine"
)

// storeTimeout limits the duration of one engine.Call, which may make thousands of requests to the
// message store. The store has its own timeout for each request.
const storeTimeout = 10 * time.Minute

// storeCalls runs the calls of an engine that keeps its messages in a store.
type storeCalls struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func newStoreCalls() *storeCalls {
	s := &storeCalls{}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// run runs a call to completion.
func (s *storeCalls) run(c *engine.Call) {
	ctx, cancel := context.WithTimeout(s.ctx, storeTimeout)
	defer cancel()
	c.Run(ctx)
}

// start runs a store call on its own goroutine, and then queues the finished call as an input of
// the replica.
func (s *storeCalls) start(c *engine.Call, finished *inbox) {
	s.running.Go(func() {
		s.run(c)
		finished.put(func(in *inputs) { in.stored = append(in.stored, c) })
	})
}

// stop cancels the calls in progress and waits for them.
func (s *storeCalls) stop() {
	s.cancel()
	s.running.Wait()
}
