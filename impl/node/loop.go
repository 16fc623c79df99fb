package node

import (
	"runtime"
	"time"

	"purgelab/impl/consensus"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// loop runs the replica until it fails or the node is stopped.
func (n *Node) loop() {
	defer close(n.done)
	synced := make(chan struct{})
	go func() {
		defer close(synced)
		for call := range n.syncs {
			n.sync(call)
		}
	}()
	err := n.run()
	close(n.syncs)
	<-synced // wait, so that no file is closed during an fsync
	if n.links != nil {
		n.links.leave(n)
	}
	if err == nil && n.late != nil {
		err = n.step(replica.Input{Sync: n.late})
	}
	n.store.stop()
	// Without Close, buffered writes are lost, as in a process crash.
	if err == nil && n.clean {
		err = n.machine.Close()
	}
	n.machine = nil
	n.err = n.disk.Close(err)
	n.calls.stop(n.why())
}

// run repeatedly gives the replica its inputs and lets it work, and waits when it has nothing to do.
func (n *Node) run() error {
	ticks := time.NewTicker(n.tick)
	defer ticks.Stop()
	for busy := true; ; {
		ticked, stop := n.wait(busy, ticks.C)
		n.mu.Lock()
		err := n.failed
		if err == nil && !stop {
			err = n.turn(ticked)
		}
		var sync func() error
		if err == nil {
			n.publish()
			sync, n.next = n.next, nil
		}
		busy = n.work
		n.ended = stop || err != nil
		n.mu.Unlock()
		if sync != nil {
			n.syncs <- sync
		}
		n.flush()
		if stop || err != nil {
			return err
		}
	}
}

// wait blocks until an input, a clock tick or the order to stop arrives. If the replica is busy, it
// only checks for a tick or a stop, without blocking.
func (n *Node) wait(busy bool, ticks <-chan time.Time) (ticked, stop bool) {
	if busy {
		select {
		case <-n.stopping:
			return false, true
		case <-ticks:
			return true, false
		default:
			return false, false
		}
	}
	select {
	case <-n.in.wake:
		return false, false
	case <-ticks:
		return true, false
	case <-n.stopping:
		return false, true
	}
}

// sync runs call, an fsync that the replica asked for, and gives the replica the result. If more log
// entries are waiting by then, they are written and fsynced at once, so that the disk does not idle.
func (n *Node) sync(call func() error) {
	for call != nil {
		// Yield to the goroutines that send the last outputs. They are queued on this thread, and
		// the scheduler is slow to move them once it blocks in a system call.
		runtime.Gosched()
		result := &replica.SyncResult{Err: call()}
		call = nil
		n.mu.Lock()
		if n.ended {
			n.late = result
		} else if n.failed = n.afterSync(result); n.failed == nil {
			n.publish()
			call, n.next = n.next, nil
		}
		if n.failed != nil || n.work {
			n.in.signal()
		}
		n.mu.Unlock()
		n.flush()
	}
}

// afterSync passes the result of an fsync to the replica and lets it do its Raft work. If nothing is
// then left to fsync or send, it also lets the replica apply committed ops. Doing that here, instead of
// in the node's main loop, saves a goroutine switch before clients are answered. n.mu must be held.
func (n *Node) afterSync(result *replica.SyncResult) error {
	if err := n.step(replica.Input{Sync: result}); err != nil || !n.work {
		return err
	}
	err := n.step(replica.Input{Work: true})
	if err != nil || !n.work || n.next != nil || len(n.produced.messages)+len(n.produced.answers) > 0 {
		return err
	}
	return n.step(replica.Input{Work: true})
}

// turn gives the replica every waiting input, and then lets it do one step of its pending work. n.mu
// must be held.
func (n *Node) turn(ticked bool) error {
	// A sole replica has no competing candidate, so its election timer is fast-forwarded.
	for ; n.headStart > 0 && n.machine.View().Role == consensus.Follower; n.headStart-- {
		if err := n.step(replica.Input{Tick: true}); err != nil {
			return err
		}
	}
	n.headStart = 0
	if ticked {
		n.produced.ticked = true
		if err := n.step(replica.Input{Tick: true}); err != nil {
			return err
		}
	}
	got := &n.got
	n.in.take(got)
	if got.seal {
		n.sealed = true
		if err := n.step(replica.Input{Seal: true}); err != nil {
			return err
		}
	}
	if got.elect {
		if err := n.step(replica.Input{Elect: true}); err != nil {
			return err
		}
	}
	if len(got.intents) > 0 {
		if err := n.step(replica.Input{Intents: got.intents}); err != nil {
			return err
		}
	}
	for _, c := range got.stored {
		if err := n.step(replica.Input{Call: c}); err != nil {
			return err
		}
	}
	for _, m := range got.messages {
		if err := n.step(replica.Input{Message: m}); err != nil {
			return err
		}
	}
	for _, c := range n.calls.dequeue(got.calls) {
		if err := n.request(c); err != nil {
			return err
		}
	}
	if !n.work {
		return nil
	}
	return n.step(replica.Input{Work: true})
}

// request passes a call to the replica. n.mu is held.
func (n *Node) request(c *Call) error {
	n.lastToken = c.request.Token
	if n.sealed { // a sealed replica would not answer
		n.produced.answers = append(n.produced.answers, replica.Answer{Token: n.lastToken, Reply: op.Reply{Code: op.NotReady}})
		return nil
	}
	return n.step(replica.Input{Request: &c.request})
}

// step gives the replica one input and collects its outputs. n.mu is held.
func (n *Node) step(in replica.Input) error {
	in.Now = n.now()
	out, err := n.machine.Step(in)
	if err != nil {
		return err
	}
	n.work = out.Work
	if out.Sync != nil {
		n.next = out.Sync
	}
	for _, c := range out.Calls {
		n.store.start(c, &n.in)
	}
	n.produced.messages = append(n.produced.messages, out.Messages...)
	n.produced.answers = append(n.produced.answers, out.Answers...)
	return nil
}

// now is the wall clock in milliseconds. It never decreases while the node runs.
func (n *Node) now() int64 { return n.begun.Add(time.Since(n.begun)).UnixMilli() }
