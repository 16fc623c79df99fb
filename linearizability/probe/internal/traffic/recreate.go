package traffic

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// recreateTimeout bounds the attempts to delete and create the topic.
const recreateTimeout = time.Minute

var (
	// ErrOverlap takes the place of a reply that has come, so it is no failure of the broker.
	ErrOverlap  = errors.New("the request overlapped the re-creation of the topic, and may have reached either topic")
	errOldTopic = errors.New("the message was delivered from a deleted topic")
	// errNotRecreated stops the clients, because their next requests could reach either topic.
	errNotRecreated = fmt.Errorf("the topic could not be deleted and created again within %s", recreateTimeout)
)

// succession tracks which life of the topic each request belongs to, when the workload deletes and
// re-creates the topic. The history records each life as a separate partition.
//
// If a request overlaps a re-creation, its reply does not tell which topic it reached. It is
// therefore recorded with an unknown outcome in the new partition, and also in the old one if it
// was called before the re-creation. To keep such requests few, each client sends at most one, and
// then waits until the re-creation and all requests that overlap it have ended.
//
// With Options.AssignsOverlaps no client waits, and each such request is recorded in both partitions.
type succession struct {
	mu        sync.Mutex
	partition op.Partition
	inFlight  map[*client]*flight
	// timedOut holds the writes that timed out, which the broker may still apply.
	timedOut []operation.Op
	// During a re-creation, done is not nil, overlapped holds the clients that have sent their
	// request, and pending counts those requests and the re-creation until they end.
	done       chan struct{}
	overlapped map[*client]bool
	pending    int
	// copies counts the writes copied into a later partition's history. Each gets its own process.
	copies int
	// ambiguous holds the requests for AssignOverlaps. repeated is set once a re-creation has needed a second attempt,
	// so that a request may have reached a topic that the history lacks.
	ambiguous []ambiguous
	repeated  bool
	// stalled is the argument of OnStalledRecreation.
	stalled func()
}

// flight is a request in flight, which may overlap a re-creation of the topic.
type flight struct {
	op *operation.Op
	// copy, if not nil, is the write's duplicate in the history of the next partition.
	copy     *operation.Op
	overlaps bool
	// awaited is set if the request counts in succession.pending.
	awaited bool
}

// enter records in the history that the client is about to send request o. If the client's
// connection was opened for a topic that has since been deleted, it first reconnects.
func (c *client) enter(ctx context.Context, o *operation.Op) error {
	for s := &c.topics; ; {
		s.mu.Lock()
		done, current := s.done, s.partition
		mayOverlap := done != nil && !s.overlapped[c] && o.F != operation.RecreateTopic
		if mayOverlap || done == nil && c.connectedTo == current {
			c.invoke(o)
			s.mu.Unlock()
			return nil
		}
		if s.mu.Unlock(); done != nil {
			select {
			case <-done:
				continue
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		if c.disconnect(); o.F == operation.Settle || o.F == operation.Return {
			return errOldTopic
		}
		if err := c.connect(ctx); err != nil {
			return err
		}
	}
}

// invoke records the call of a request. The caller must hold the lock of c.topics.
func (c *client) invoke(o *operation.Op) {
	s := &c.topics
	if o.F == operation.RecreateTopic {
		s.partition++
		s.done, s.overlapped = make(chan struct{}), map[*client]bool{}
		for other, f := range s.inFlight {
			if s.overlap(other, f); f.op.Writes() || c.options.AssignsOverlaps {
				f.copy = c.invokeCopy(*f.op)
			}
		}
		for _, write := range s.timedOut {
			c.recorder.complete(c.invokeCopy(write), ErrOverlap)
		}
	}
	f := &flight{op: o}
	if o.Partition, s.inFlight[c] = s.partition, f; s.done != nil {
		s.overlap(c, f)
	}
	inBoth := f.overlaps && !f.awaited
	if inBoth {
		o.Partition--
	}
	if c.recorder.invoke(o); inBoth {
		f.copy = c.invokeCopy(*o)
	}
}

func (s *succession) overlap(c *client, f *flight) {
	if f.overlaps = true; !c.options.AssignsOverlaps || f.op.F == operation.RecreateTopic {
		f.awaited, s.overlapped[c] = true, true
		s.pending++
	}
}

func (c *client) invokeCopy(o operation.Op) *operation.Op {
	c.topics.copies++
	o.Process, o.Partition = -c.topics.copies, c.topics.partition
	c.recorder.invoke(&o)
	return &o
}

// leave records the end of a request, and returns the error that was recorded for it.
func (c *client) leave(o *operation.Op, answer operation.Answer, err error) error {
	s := &c.topics
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.inFlight[c]
	delete(s.inFlight, c)
	if o.Answer = answer; f.overlaps && err == nil && o.F != operation.RecreateTopic {
		o.Answer, err = operation.Answer{}, ErrOverlap
	}
	if end := c.recorder.complete(o, err); f.copy != nil {
		a := ambiguous{[2]operation.Op{*o, *f.copy}, [2]moment{end, c.recorder.complete(f.copy, err)}, answer}
		// A re-creation creates the consumers last, which may undo a request that has moved one.
		if c.options.AssignsOverlaps && err == ErrOverlap && f.copy.Partition == o.Partition+1 && !o.Repositions() && o.F != operation.CreateTopic {
			s.ambiguous = append(s.ambiguous, a)
		}
	}
	if errors.Is(err, context.DeadlineExceeded) && o.Writes() && o.F != operation.RecreateTopic && c.profile.Has(operation.FeatureRecreateTopic) {
		s.timedOut = append(s.timedOut, *o)
	}
	if !f.awaited {
		return err
	}
	if s.pending--; s.pending == 0 {
		c.generator.restart()
		close(s.done)
		s.done = nil
	}
	return err
}

// connectsTo returns the partition number under which the history records a new connection's
// requests. Each re-creation of the topic gets a new number. A connection opened during a re-creation
// might reach the old topic. It gets the old number, which makes the client reconnect afterwards.
func (s *succession) connectsTo() op.Partition {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done != nil {
		return s.partition - 1
	}
	return s.partition
}

// sendRecreation repeats the request to delete and re-create the topic until it succeeds. Each
// attempt deletes what an earlier one has created, so together they are one operation.
func (c *client) sendRecreation(ctx context.Context, o *operation.Op) (operation.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, recreateTimeout)
	defer cancel()
	for attempt := 1; ; attempt++ {
		answer, err := c.conn.Do(ctx, o)
		if err == nil {
			return answer, nil
		}
		c.topics.mu.Lock()
		c.topics.repeated = true
		c.topics.mu.Unlock()
		if attempt == attemptsUnderFault && c.topics.stalled != nil {
			c.topics.stalled()
		}
		if !Sleep(ctx, maxBackoff) {
			return answer, fmt.Errorf("%v", err) // drops ErrNoEffect: an earlier attempt may have applied
		}
		if conn, err := c.broker.Connect(ctx, c.id+c.connections); err == nil { // otherwise the next attempt fails too
			c.conn.Close()
			c.conn = conn
		}
	}
}

// attemptsUnderFault lets a client repeat a re-creation once before the node is restarted.
const attemptsUnderFault = 2

// OnStalledRecreation makes a re-creation call f when its first attempts have failed, and before the next. f may be nil.
func (p *Player) OnStalledRecreation(f func()) { p.topics.stalled = f }
