package run

import (
	"purgelab/impl/sim"
	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/succession"
	"purgelab/linearizability/run/invariant"
	"purgelab/linearizability/workload"
	"purgelab/model/op"
)

// script gives the simulated clients their operations, and records the client history.
type script struct {
	work        *workload.Workload
	play        *workload.Player // replays a fixed workload; nil if work generates it
	keep        bool             // record steps
	steps       []workload.Step
	rec         history.Recorder
	check       *invariant.Checker
	timeouts    []int64 // timeout of each client's current operation
	quiet       bool
	reads       []*op.Request // remaining final reads or probes
	visiting    op.Partition  // of the last of those that was sent
	orders      []sim.Order   // remaining requests of the removal on full disks
	rush        *rush         // chooses the requests while it is set
	paused      bool          // the workload waits for the end of a rush
	stopped     bool          // the plan has ended the workload
	chosen      int           // requests of the workload so far
	outcome     sim.Outcome   // of the last call
	appended    op.Position   // of the last acknowledged append
	unanswered  []*op.Request // the mutations of unknown outcome
	probing     *sim.Cluster  // is set while the liveness probes run; they are not recorded
	unserved    *sim.Obstacle // a refused probe
	ended       int           // calls that ended
	abandoned   []abandonedPurge
	successions succession.Recorder
	purges      map[op.Partition][]*sim.Call // every purge invoked
}

// abandonedPurge is a purge whose client gave up without learning whether the request was committed.
type abandonedPurge struct {
	index int // index of its completion in the history
	call  *sim.Call
}

// Next implements sim.Script. It returns the client's next request, or false if it has none.
func (s *script) Next(client int, at int64) (sim.Order, bool) {
	if s.rush != nil {
		return s.nextInRush(client, at)
	}
	if client == 0 && len(s.orders) > 0 {
		o := s.orders[0]
		s.orders, s.timeouts[client] = s.orders[1:], 0
		return o, true
	}
	if s.paused {
		return sim.Order{}, false
	}
	if s.quiet {
		if client != 0 || len(s.reads) == 0 {
			return sim.Order{}, false
		}
		r := s.reads[0]
		s.reads, s.visiting = s.reads[1:], r.Partition
		return sim.Order{Request: r}, true
	}
	return s.nextOfWorkload(client, at)
}

// Stop implements faults.Requests.
func (s *script) Stop() { s.stopped = true }

// PurgeNext implements faults.Requests. A workload from a file already has that purge.
func (s *script) PurgeNext() { s.work.PurgeNext() }

// nextInRush mixes requests of the workload among those of the rush.
func (s *script) nextInRush(client int, at int64) (sim.Order, bool) {
	if s.rush.yields() {
		if o, ok := s.nextOfWorkload(client, at); ok {
			o.UntilFull = true
			return o, true
		}
	}
	s.timeouts[client] = 0
	return s.rush.next()
}

func (s *script) nextOfWorkload(client int, at int64) (sim.Order, bool) {
	if s.stopped {
		return sim.Order{}, false
	}
	c, ok := s.choose(client, at)
	if !ok {
		return sim.Order{}, false
	}
	s.chosen++
	s.timeouts[client] = c.Patience
	if c.Recreate {
		o := sim.Order{Request: c.Request, Renew: sim.Recreate}
		if c.InTwo {
			o.Renew = sim.DeleteAndMake
		}
		return o, true
	}
	return sim.Order{Request: c.Request, Think: c.Think, Patience: c.Patience, Accepted: c.Accepted, Topic: c.Topic, NoAck: c.NoAck}, true
}

// choose generates the next operation, or takes it from the fixed workload.
func (s *script) choose(client int, at int64) (c workload.Choice, ok bool) {
	if s.play != nil {
		c, ok = s.play.Next(client, at, s.work.Now)
	} else {
		c, ok = s.work.Next(client)
	}
	if ok && s.keep {
		s.steps = append(s.steps, s.work.Note(client, at, c))
	}
	return c, ok
}

// Invoked implements sim.Script. It reports a client's request to the history and the invariant
// checker.
func (s *script) Invoked(at int64, c *sim.Call) {
	if s.probing != nil {
		return
	}
	if c.Request.Kind == op.Purge {
		s.purges[c.Request.Partition] = append(s.purges[c.Request.Partition], c)
	}
	s.check.Invoked(c.Client, c.Request)
	s.rec.Invoke(c.Process, at/sim.Millisecond, c.Request)
}

// Returned implements sim.Script. It records the outcome of a client's request.
func (s *script) Returned(at int64, c *sim.Call, o sim.Outcome, reply op.Reply) {
	if s.probing != nil {
		s.probed(c, o, reply)
		return
	}
	s.ended++
	s.outcome = o
	if o == sim.Answered && c.Request.Kind == op.Append && reply.Code == op.OK {
		s.appended = reply.Position
		if p := c.Request.Partition; s.rush != nil {
			s.rush.appended[p] = append(s.rush.appended[p], reply)
		}
	}
	ms := at / sim.Millisecond
	switch o {
	case sim.Answered:
		if reply.Code == op.SessionExpired && s.check.Evicted(c.Request) {
			// A registration whose reply is lost occupies the session table but is not in
			// the history. The invariants therefore check evictions, and the model does
			// not.
			s.rec.Fail(c.Process, ms, "the session was evicted")
			break
		}
		s.rec.Answer(c.Process, ms, &reply)
		s.check.Returned(ms, c.Client, c.Request, &reply)
	case sim.Accepted:
		s.rec.Accept(c.Process, ms, &reply)
	case sim.NoEffect:
		s.rec.Fail(c.Process, ms, "no copy of the request was accepted in time")
	case sim.Unknown:
		s.rec.Unknown(c.Process, ms, c.Request.Intent, "gave up")
		if c.Request.Mutates() {
			s.unanswered = append(s.unanswered, c.Request)
		}
		if c.MetaSession != 0 && c.Request.Intent == 0 {
			s.abandoned = append(s.abandoned, abandonedPurge{s.rec.Last(), c})
		}
	}
	if s.quiet || c.Request.Kind == op.Register || c.Sibling || o == sim.Accepted && c.Request.Expected != nil {
		// The workload learns nothing here. An accepted conditional purge may still be rejected.
		return
	}
	learned := &reply
	if o == sim.Accepted {
		learned = &op.Reply{Code: op.Transient} // nothing to learn before it takes effect
	}
	s.work.Learn(c.Request, learned, o != sim.Unknown, s.timeouts[c.Client])
}

// Moved implements sim.Mover. It tells the workload that a partition was deleted and re-created,
// and that the history gives it a new partition number.
func (s *script) Moved(from, to op.Partition, incarnation op.Incarnation) {
	s.work.Moved(from, to, incarnation)
}

// Again implements sim.Repeats. It records in the history that a client resent its request.
func (s *script) Again(c *sim.Call) {
	if s.probing == nil {
		s.rec.Again(c.Process)
	}
}

// Ending implements sim.Incarnations. It records in the history that the current incarnation of
// partition p is ending. The lose argument says which kinds of acknowledged write may be missing from
// the next incarnation.
func (s *script) Ending(at int64, p op.Partition, i op.Incarnation, lose op.Losses) {
	s.successions.End(&s.rec, at/sim.Millisecond, p, i, lose)
}

// Forcing implements sim.Incarnations.
func (s *script) Forcing(p op.Partition) {
	s.successions.Force(p)
	s.check.Forced(p)
}

// Began implements sim.Incarnations. It records in the history that a new incarnation of partition p
// has begun.
func (s *script) Began(at int64, p op.Partition, reply op.Reply) {
	s.successions.Begin(&s.rec, at/sim.Millisecond, p, reply)
}

// SequenceLost implements sim.Sequences. It is called when a partition that acknowledges before fsync
// restarts its log indexes, after all machines have lost power.
//
// The history treats the restarted log as a new partition; the two op.Partition arguments are the old
// and the new number. The new partition's history begins with the last purge that must have survived. Each
// later purge follows with an unknown outcome, because it may still take effect.
func (s *script) SequenceLost(at int64, from, to op.Partition, _ ...op.Generation) {
	g := s.check.ResumesIn(to)
	succession.Resume(&s.rec, at, to, op.Position{Incarnation: 1, Generation: g})
	for _, c := range s.purges[from] {
		intent := c.Request.Intent
		if intent != 0 && intent <= g || intent == 0 && c.MetaSession == 0 {
			continue
		}
		succession.CarryPurge(&s.rec, at, to, intent)
		if intent == 0 {
			s.abandoned = append(s.abandoned, abandonedPurge{s.rec.Last(), c})
		}
		s.purges[to] = append(s.purges[to], c)
	}
}

// resolveAbandoned records in the history whether each purge that its client abandoned was committed
// after all. The cluster is quiescent, so a request that is not committed now never will be.
func (s *script) resolveAbandoned(c *sim.Cluster) {
	for _, g := range s.abandoned {
		s.rec.Settle(g.index, c.Granted(g.call))
	}
	s.abandoned = nil
}

// startFinalReads ends the workload and lets one client read everything.
func (s *script) startFinalReads() {
	s.check.Quiet()
	s.quiet = true
	s.reads = s.work.Quiet()
}
