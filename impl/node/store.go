package node

import (
	"context"
	"sync"
	"time"

	"purgelab/impl/storage/engine"
)

// storeTimeout limits one call of the storage engine to the database that holds the messages, such
// as Postgres or S3. One call may make thousands of requests, each with a timeout of its own.
const storeTimeout = 10 * time.Minute

// storeCalls runs the storage engine's calls to the database that holds the messages, such as
// Postgres or S3, so that the replica does not block on them.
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

// run runs call c to the message database, and waits until it finishes or storeTimeout cancels it.
func (s *storeCalls) run(c *engine.Call) {
	ctx, cancel := context.WithTimeout(s.ctx, storeTimeout)
	defer cancel()
	c.Run(ctx)
}

// start runs call c to the message database on its own goroutine, and then queues the finished call
// as an input of the replica.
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
