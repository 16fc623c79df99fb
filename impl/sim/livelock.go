package sim

import (
	"errors"
	"fmt"

	"purgelab/impl/vfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// Replicas whose logs have diverged can exchange messages without end, and every heartbeat starts
// another such exchange. Simulated time then almost stops, so a time limit would never end the run.
// The number of steps is limited instead, far above what correct replicas need.
const (
	spareSteps     = 1_000_000
	stepsPerTick   = 20  // for each client and each replica, including the metadata plane's
	stepsPerAnswer = 200 // for each machine
)

// checkLivelock fails the run if the replicas have taken far more steps than correct ones would need.
func (c *Cluster) checkLivelock(id, p int) {
	actors := uint64(c.o.Clients + c.o.Replicas*(c.o.Partitions+1))
	budget := spareSteps + uint64(c.now/Tick)*stepsPerTick*actors + c.answered*stepsPerAnswer*uint64(c.o.Replicas)
	if c.Steps > budget && len(c.Refusals) == 0 {
		err := fmt.Errorf("livelock: the cluster took %d steps for %d answers", c.Steps, c.answered)
		c.report(Refusal{Replica: id, Partition: op.Partition(p), Err: err, check: livelock})
	}
}

// countReplies fails the run if a replica has sent more replies than it got requests. Each reply raises the budget
// of steps, so such a replica could otherwise go on for ever.
func (k *inspector) countReplies(m *machine, h int, requested bool, replies int) {
	s := &m.members[h]
	if requested {
		s.unanswered++
	}
	s.unanswered -= replies
	if s.unanswered < 0 && len(k.Refusals) == 0 {
		err := errors.New("it has sent more replies than it has received requests")
		k.report(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: err, check: repliesRepeated})
	}
}

// maxRegistrations bounds the registrations in a row that give a client no session. It repeats them without a pause.
const maxRegistrations = 100

// checkRegistration fails the run if a partition keeps answering a client's registrations without a session.
func (c *Clients) checkRegistration(cl *client, p op.Partition, reply *op.Reply) {
	if reply.Session != 0 {
		cl.sessionless = 0
		return
	}
	cl.sessionless++
	if cl.sessionless == maxRegistrations {
		err := fmt.Errorf("client %d has registered %d times without getting a session; the last reply was %v", cl.id, maxRegistrations, reply.Code)
		c.report(Refusal{Replica: cl.leader[p], Partition: p, Err: err, check: registrationRefused})
	}
}

// A replica waits for about one retryWindow before it repeats failed disk work. One that fails maxRetries times in
// that window occupies a core and its disk for as long as the fault lasts.
const (
	retryWindow = 100 * Millisecond
	maxRetries  = 50
)

// retries counts how often in a row one disk call has failed on a machine.
type retries struct {
	label  vfs.Label
	path   string
	window int64
	count  int
}

// checkRetries fails the run if a machine repeats a failing write without a pause.
func (f *Faults) checkRetries(m *machine, e *faultfs.Error) {
	r := &m.retries
	if window := f.now / retryWindow; r.label != e.Label || r.path != e.Path || r.window != window {
		*r = retries{label: e.Label, path: e.Path, window: window}
	}
	r.count++
	if r.count == maxRetries {
		err := fmt.Errorf("it has repeated a failing disk call %d times within %d ms", maxRetries, retryWindow/Millisecond)
		f.report(Refusal{Replica: m.ID, Err: err, check: retriesWithoutPause})
	}
}
