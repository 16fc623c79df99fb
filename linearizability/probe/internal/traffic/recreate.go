package traffic

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// The history records each request once, with its reply, even if it overlaps a re-creation of the topic. The checker
// finds out which life of the topic has served it; see package lifecycle.

const (
	// recreateTimeout bounds the attempts to delete and create the topic.
	recreateTimeout = time.Minute
	// attemptsUnderFault lets a client repeat a re-creation once before the node is restarted.
	attemptsUnderFault = 2
)

var (
	errOldTopic  = errors.New("the message was delivered from a deleted topic")
	errMayBeLost = errors.New("the request overlapped the re-creation of the topic, which creates the consumers last and may have undone it")
	// errNotRecreated stops the clients, because their next requests could reach either topic.
	errNotRecreated = fmt.Errorf("the topic could not be deleted and created again within %s", recreateTimeout)
)

// recreations tells the clients when their connections and their knowledge belong to a deleted topic.
type recreations struct {
	mu sync.Mutex
	// ended counts the re-creations that have ended. done is nil unless one is in progress, and is closed at its end.
	ended int
	done  chan struct{}
	// stalled is the argument of OnStalledRecreation.
	stalled func()
}

func (r *recreations) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ended
}

// enter records in the history that the client is about to send request o. If the client's connection was opened before
// the end of the latest re-creation, it first reconnects.
//
// A client of a workload sends at most one request during a re-creation. It could otherwise acknowledge a message of the
// old topic after another client has received the new topic's message at that position.
func (c *client) enter(ctx context.Context, o *operation.Op) error {
	for r := &c.recreations; ; {
		r.mu.Lock()
		done := r.done
		mayOverlap := done != nil && o.F != operation.RecreateTopic && (c.scripted || c.overlapped != done)
		if mayOverlap || done == nil && c.connectedAfter == r.ended {
			if o.F == operation.RecreateTopic {
				r.done = make(chan struct{})
			}
			c.calledAfter = r.ended
			c.recorder.invoke(o)
			r.mu.Unlock()
			return nil
		}
		r.mu.Unlock()
		if done != nil {
			select {
			case <-done:
				continue
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		c.disconnect()
		if o.F == operation.Settle || o.F == operation.Return {
			return errOldTopic
		}
		if err := c.connect(ctx); err != nil {
			return err
		}
	}
}

// leave records the end of a request. It reports whether the request overlapped a re-creation, so that its reply may
// describe either topic.
func (c *client) leave(o *operation.Op, failure error) (overlapped bool) {
	r := &c.recreations
	r.mu.Lock()
	defer r.mu.Unlock()
	if o.F == operation.RecreateTopic {
		c.recorder.complete(o, failure)
		c.generator.restart()
		close(r.done)
		r.ended, r.done = r.ended+1, nil
		return false
	}
	c.overlapped = r.done
	overlapped = r.done != nil || r.ended != c.calledAfter
	if overlapped && failure == nil && o.Repositions() {
		failure = errMayBeLost
	}
	c.recorder.complete(o, failure)
	return overlapped
}

// sendRecreation repeats the request to delete and re-create the topic until it succeeds.
//
// A failed attempt may have created a topic that serves requests until the next attempt, so the history has each attempt as
// a re-creation. They all end with the last one. With an unknown outcome, one could explain the loss of the topic at any later time.
func (c *client) sendRecreation(ctx context.Context, o *operation.Op) (answer operation.Answer, err error) {
	ctx, cancel := context.WithTimeout(ctx, recreateTimeout)
	defer cancel()
	var repetitions []operation.Op
	defer func() {
		for i := range repetitions {
			c.recorder.complete(&repetitions[i], err)
		}
	}()
	for attempt := 1; ; attempt++ {
		if answer, err = c.conn.Do(ctx, o); err == nil {
			return answer, nil
		}
		if attempt == attemptsUnderFault && c.recreations.stalled != nil {
			c.recreations.stalled()
		}
		if !Sleep(ctx, maxBackoff) {
			return answer, fmt.Errorf("%v", err) // drops ErrNoEffect: an earlier attempt may have applied
		}
		if conn, err := c.broker.Connect(ctx, c.id+c.connections); err == nil { // otherwise the next attempt fails too
			c.conn.Close()
			c.conn = conn
		}
		again := operation.Op{F: o.F, Process: c.extraProcess(), Again: true}
		c.recorder.invoke(&again)
		repetitions = append(repetitions, again)
	}
}

// OnStalledRecreation makes a re-creation call f when its first attempts have failed, and before the next. f may be nil.
func (p *Player) OnStalledRecreation(f func()) { p.recreations.stalled = f }

// Recreate deletes the topic and creates it again through adapter.Recreating, and reads the new topic's contents.
// It must not be called during Run.
func (t *Traffic) Recreate(ctx context.Context) error {
	return t.recreate(ctx, &operation.Op{F: operation.RecreateTopic})
}

func (t *Traffic) recreate(ctx context.Context, o *operation.Op) error {
	t.Close()
	t.recorder.fenceAll() // no earlier request may apply to the new topic
	t.recorder.invoke(o)
	err := t.broker.(adapter.Recreating).Recreate(ctx)
	if err != nil {
		t.recorder.complete(o, fmt.Errorf("%v", err)) // drops ErrNoEffect: the topic may have been deleted
		return err
	}
	t.recorder.complete(o, nil)
	t.generator.restart()
	return t.Inspect(ctx)
}
