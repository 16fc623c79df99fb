package sim

import (
	"cmp"
	"math/rand/v2"

	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// Timing constants of simulated clients, in microseconds.
const (
	answerWait    = 80 * Millisecond // before a client resends a request
	answerWaitMax = 120 * Millisecond
	retryPause    = 2 * Millisecond  // after a refusal
	electionPause = 20 * Millisecond // when no leader is known
)

// A client runs one operation at a time. It registers a session before its first mutation of a
// partition, and retries under the same sequence number until it gets a reply or gives up. After a
// call with an unknown outcome, it takes a new process number in the history and registers new
// sessions.
type client struct {
	id           int
	process      int
	sessions     []op.Session     // by shard; 0 if it has none
	sequence     []op.Sequence    // by shard: the last number used
	leader       []int            // by shard: the machine to ask first
	incarnations []op.Incarnation // by shard: the last one seen; 0 means the first

	sessionless  int           // see checkRegistration
	producers    []producer    // by shard
	acknowledged []*op.Request // its latest mutations; see stray.go

	metaLeader   int // where to ask the metadata plane first
	metaSession  op.Session
	metaSequence op.Sequence
	asked        *meta.Request // the command that awaits the plane's reply
	siblings     []*Call       // the other calls of a topic purge
	deleted      bool          // the first command of DeleteAndMake has succeeded

	rand *rand.Rand

	state    clientState
	epoch    uint32 // events scheduled under an earlier epoch are dropped
	order    Order
	call     *Call
	register *Call // a registration that the order needs first
	token    uint64
	began    int64
	copies   int // copies of the request that are still unanswered
	sent     int // copies sent in total
	wait     uint32
	refusal  op.Code // the last one of the current call, other than NotLeader
}

type clientState uint8

const (
	thinking clientState = iota
	asking               // waiting for the metadata plane
	waiting              // for an answer
	pausing              // before sending again
	finished
)

// requestPacket is a request in flight to a machine.
type requestPacket struct {
	token uint64
	req   *op.Request
}

// answerPacket is a reply in flight to a client.
type answerPacket struct {
	token  uint64
	reply  op.Reply
	leader int
}

func (c *Cluster) initClients() {
	c.clients = make([]client, c.o.Clients)
	for i := range c.clients {
		cl := &c.clients[i]
		cl.id, cl.process = i, i
		cl.rand = Split(c.o.Seed, "client-"+string(rune('A'+i)))
		cl.leader = make([]int, len(c.shards))
		cl.sessions = make([]op.Session, len(c.shards))
		cl.incarnations = make([]op.Incarnation, len(c.shards))
		cl.sequence = make([]op.Sequence, len(c.shards))
		cl.producers = make([]producer, len(c.shards))
		c.next(cl)
	}
}

// next asks the workload script for the client's next operation.
func (c *Cluster) next(cl *client) {
	o, ok := c.script.Next(cl.id, c.now)
	cl.epoch++
	cl.call, cl.register, cl.asked, cl.siblings = nil, nil, nil, nil
	if !ok {
		cl.state = finished
		return
	}
	cl.order = o
	cl.state = thinking
	c.schedule(1+o.Think, event{kind: evWake, who: uint16(cl.id), epoch: cl.epoch})
}

// wake starts a client's call, or resends the call after a pause.
func (c *Cluster) wake(id int, epoch uint32) {
	cl := &c.clients[id]
	if cl.epoch != epoch {
		return
	}
	switch cl.state {
	case thinking:
		c.begin(cl)
	case pausing:
		c.attempt(cl)
	}
}

func (c *Cluster) begin(cl *client) {
	r := cl.order.Request
	p := r.Partition
	if c.superseded(int(p)) {
		c.next(cl)
		return
	}
	if cl.order.Renew != NoRenewal {
		c.renew(cl)
		return
	}
	if cl.order.NoAck {
		c.sendWithoutAck(cl)
		return
	}
	c.maybeSendStray(cl)
	c.maybeBatch(cl, r)
	numbered := c.numbered(r) && !cl.order.Sessionless
	if numbered && cl.sessions[p] == 0 {
		cl.register = &Call{Client: cl.id, Process: cl.process, Request: &op.Request{Kind: op.Register, Partition: p}}
		c.invoke(cl, cl.register)
		return
	}
	if numbered {
		cl.sequence[p] += 1 + c.sequenceGap()
		r.Session, r.Sequence = cl.sessions[p], cl.sequence[p]
	}
	cl.call = &Call{Client: cl.id, Process: cl.process, Request: r}
	if c.byIntent(r) && cl.order.Topic {
		r.Expected = nil
		c.invokeSiblings(cl)
	}
	c.invoke(cl, cl.call)
}

// numbered reports whether a request carries a session and a sequence number. A purge that goes
// through the metadata plane does not, because its generation makes it idempotent. Neither does the
// batch of a Kafka producer, which has its own sequence numbers.
func (c *Cluster) numbered(r *op.Request) bool {
	return r.Mutates() && r.Kind != op.Register && !c.byIntent(r) && !ofProducer(r)
}

// byIntent reports whether r is a purge that the metadata plane must commit before it is sent to
// the partition.
func (c *Cluster) byIntent(r *op.Request) bool {
	return r.Kind == op.Purge && c.o.Design.Intents()
}

func (c *Cluster) invoke(cl *client, call *Call) {
	c.setIncarnation(cl, call.Request)
	call.Asked = c.trace.committed[call.Request.Partition]
	cl.began, cl.sent, cl.copies, cl.refusal = c.now, 0, 0, op.OK
	cl.epoch++
	c.newToken(cl)
	c.script.Invoked(c.now, call)
	c.attempt(cl)
}

// newToken chooses a new token, which matches replies to the current call.
func (c *Cluster) newToken(cl *client) {
	cl.token = (cl.token/uint64(c.o.Clients)+1)*uint64(c.o.Clients) + uint64(cl.id)
}

func (cl *client) current() *Call {
	if cl.register != nil {
		return cl.register
	}
	return cl.call
}

// attempt sends the client's current request once. A purge that the metadata plane has yet to
// commit goes to the metadata plane instead.
func (c *Cluster) attempt(cl *client) {
	call := cl.current()
	r := call.Request
	if c.expired(cl) || c.abandonsBatch(cl, r) {
		c.giveUp(cl)
		return
	}
	if cl.sent > 0 {
		c.Effects.Repeated++
		if r.Kind == op.Purge {
			c.Effects.PurgesAgain++
		}
	}
	if cl.order.Renew != NoRenewal || c.byIntent(r) && r.Intent == 0 {
		c.sendCommand(cl)
		return
	}
	another := cl.copies > 0 // an earlier copy may still take effect
	if r.Kind == op.Register && cl.sent > 0 {
		// A registration is not idempotent. If an earlier one took effect, its session
		// stays unused.
		c.newToken(cl)
		cl.copies = 0
	}
	to := cl.leader[r.Partition]
	if cl.sent == 0 {
		to = cmp.Or(c.staleLeader(), to)
	}
	if to == 0 {
		to = 1 + cl.rand.IntN(c.o.Replicas)
	}
	cl.leader[r.Partition] = to
	cl.state = waiting
	cl.sent++
	cl.copies++
	first, second := c.net.route(0, to, r.Kind != op.Register && !c.mayRepeat(r), &c.Effects)
	if first != lostInTransit {
		c.schedule(first, event{kind: evRequest, who: uint16(to), slot: c.requests.put(requestPacket{cl.token, r})})
	}
	if s, ok := c.script.(Repeats); ok && r.Incarnation != 0 && (another || second != lostInTransit) {
		s.Again(call)
	}
	if second != lostInTransit {
		cl.copies++
		if r.Kind == op.Purge {
			c.Effects.PurgesAgain++
		}
		c.schedule(second, event{kind: evRequest, who: uint16(to), slot: c.requests.put(requestPacket{cl.token, r})})
	}
	c.startTimer(cl)
}

func (c *Cluster) startTimer(cl *client) {
	cl.wait++
	d := answerWait + cl.rand.Int64N(answerWaitMax-answerWait)
	if p := cl.order.Patience; p > 0 && !c.patient {
		d = min(d, max(1, cl.began+p-c.now))
	}
	c.schedule(d, event{kind: evTimeout, who: uint16(cl.id), epoch: cl.wait})
}

func (c *Cluster) expired(cl *client) bool {
	return cl.order.Patience > 0 && !c.patient && c.now >= cl.began+cl.order.Patience
}

// timeout handles a client's request that got no reply in time: the client tries another replica,
// or gives up.
func (c *Cluster) timeout(id int, wait uint32) {
	cl := &c.clients[id]
	if cl.wait != wait || cl.state != waiting && cl.state != asking {
		return
	}
	if cl.state == asking {
		c.otherMeta(cl, 0)
	} else {
		c.otherReplica(cl, cl.current().Request.Partition, 0)
	}
	c.attempt(cl)
}

// otherReplica chooses the next replica to ask: the hinted one, or a random other.
func (c *Cluster) otherReplica(cl *client, p op.Partition, hint int) {
	last := cl.leader[p]
	switch {
	case hint != 0 && hint != last:
		cl.leader[p] = hint
	case c.o.Replicas > 1:
		n := 1 + cl.rand.IntN(c.o.Replicas-1)
		if n >= last {
			n++
		}
		cl.leader[p] = n
	}
}

// deliverRequest gives a request to a replica; a dead machine does not answer.
func (c *Cluster) deliverRequest(to int, slot int32) {
	q := c.requests.take(slot)
	if !c.machines[to].up {
		c.Effects.ToDead++
		return
	}
	c.serve(&c.machines[to], q)
}

// answer sends a replica's reply to its client.
func (c *Cluster) answer(from, p int, m Member, a *replica.Answer) {
	if c.o.Audit != nil {
		c.o.Audit.Replied(c.now/Millisecond, from, op.Partition(p), a)
	}
	if a.Token&noClient != 0 {
		return
	}
	id := int(a.Token % uint64(c.o.Clients))
	cl := &c.clients[id]
	if a.Op > 0 && a.Reply.Code == op.OK && c.mayLoseWrites() {
		ack := acknowledgement{op: a.Op}
		if cl.token == a.Token {
			ack.called = cl.began
		}
		c.lines[p].acked = append(c.lines[p].acked, ack)
	}
	if c.o.Watch != nil && cl.token == a.Token {
		call := cl.current()
		// A replica of another shard or incarnation only rejects the request.
		if call != nil && int(call.Request.Partition) == p && (call.Request.Incarnation == 0 || call.Request.Incarnation == c.machines[from].members[p].Incarnation) {
			c.o.Watch.Answered(c.now/Millisecond, from, call.Request, &a.Reply, m.View().Facts.Applied, call.Asked)
		}
	}
	if c.losesPurgeReply(cl, a) {
		c.Effects.Lost++
		return
	}
	first, _ := c.net.route(from, 0, false, &c.Effects)
	if first != lostInTransit {
		c.schedule(first, event{kind: evAnswer, who: uint16(id), slot: c.answers.put(answerPacket{a.Token, a.Reply, a.Leader})})
	}
}

// losesPurgeReply decides whether Options.LostPurgeReplies drops a reply. The other clients keep
// appending while this one waits, so its retry finds new messages.
func (c *Cluster) losesPurgeReply(cl *client, a *replica.Answer) bool {
	if c.o.LostPurgeReplies == 0 || cl.token != a.Token || cl.call == nil {
		return false
	}
	return cl.call.Request.Kind == op.Purge && a.Reply.Code == op.OK && cl.rand.IntN(100) < c.o.LostPurgeReplies
}

// deliverAnswer gives a replica's reply to a client, which then ends its call or retries it.
func (c *Cluster) deliverAnswer(id int, slot int32) {
	a := c.answers.take(slot)
	cl := &c.clients[id]
	call := cl.current()
	if call == nil || a.token != cl.token {
		return // the reply to an earlier call
	}
	cl.copies--
	r := call.Request
	if refused(a.reply.Code) {
		if cl.state != waiting {
			return // the refusal of another copy was already handled
		}
		if a.reply.Code == op.StorageError && cl.order.UntilFull {
			c.giveUp(cl)
			return
		}
		pause := retryPause
		if a.reply.Code == op.NotLeader {
			c.otherReplica(cl, r.Partition, a.leader)
			if a.leader == 0 {
				pause = electionPause
			}
		} else {
			cl.refusal = a.reply.Code
		}
		cl.state = pausing
		c.schedule(pause+cl.rand.Int64N(pause), event{kind: evWake, who: uint16(id), epoch: cl.epoch})
		return
	}
	if c.movedAway(r, &a.reply) {
		c.abandon(cl, call, &a.reply)
		return
	}
	lostSession := a.reply.Code == op.SessionExpired || a.reply.Code == op.StaleSequence || ofProducer(r) && a.reply.Code == op.Mismatch
	if lostSession && (cl.sent > 1 || cl.copies > 0) {
		// Another copy, resent or duplicated, may have been executed before the session expired.
		c.finish(cl, call, Unknown, op.Reply{})
		return
	}
	if lostSession && ofProducer(r) {
		c.finish(cl, call, NoEffect, op.Reply{}) // the history has no producers; the auditor checks the refusal
		return
	}
	if lostSession {
		cl.sessions[r.Partition] = 0
	}
	if cl.register != nil {
		cl.sessions[r.Partition], cl.sequence[r.Partition] = a.reply.Session, 0
		cl.register = nil
		c.checkRegistration(cl, r.Partition, &a.reply)
		c.script.Returned(c.now, call, Answered, a.reply)
		c.begin(cl)
		return
	}
	if a.reply.Code == op.OK {
		cl.batchAppended(r, &a.reply)
		c.rememberForStrays(cl, r)
	}
	c.finish(cl, call, Answered, a.reply)
}

// GiveUp makes clients abandon all their open calls to partition p. That includes calls to the deleted
// partitions of the same name, because the replicas of p would have to refuse them.
func (c *Cluster) GiveUp(p int) {
	needsP := func(h op.Partition) bool { return int(h) <= p && c.shards[h].partition == c.shards[p].partition }
	for i := range c.clients {
		cl := &c.clients[i]
		switch cl.state {
		case asking, waiting, pausing:
			// A recreation waits for the metadata plane, not for the partition.
			if call := cl.current(); call != nil && needsP(call.Request.Partition) && cl.order.Renew == NoRenewal {
				c.giveUp(cl)
			}
		}
	}
}

// giveUp abandons a client's current call. The call is recorded as having no effect if it is a read
// or if every attempt was refused, and otherwise as having an unknown outcome.
func (c *Cluster) giveUp(cl *client) {
	call := cl.current()
	r := call.Request
	if r.Kind == op.Purge && r.Intent != 0 {
		cl.copies = 1 // the intent is committed, so the reconciler may still apply the purge
	}
	if !r.Mutates() || cl.copies == 0 || r.Kind == op.Register {
		c.finish(cl, call, NoEffect, op.Reply{})
		return
	}
	c.finish(cl, call, Unknown, op.Reply{})
}

func (c *Cluster) finish(cl *client, call *Call, o Outcome, reply op.Reply) {
	for _, s := range cl.siblings {
		c.script.Returned(c.now, s, o, op.Reply{})
	}
	if o == Unknown {
		cl.process = c.processes
		c.processes++
	}
	if o == Unknown && !cl.order.NoAck {
		c.Effects.GaveUp++
		for p := range cl.sessions {
			cl.sessions[p], cl.sequence[p] = 0, 0
		}
		cl.metaSession = 0
	}
	c.script.Returned(c.now, call, o, reply)
	c.next(cl)
}

// BePatient makes all clients wait indefinitely for their replies from now on.
func (c *Cluster) BePatient() { c.patient = true }
