package sim

import (
	"cmp"
	"math/rand/v2"
	"slices"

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

// Clients runs the operations that a Script chooses. It reaches the machines only through the network.
type Clients struct {
	*env
	script Script
	links  *Links
	shards *shardTable
	// staleLeader returns a machine that a client's stale metadata names as the leader, or 0.
	staleLeader func() int

	list        []client
	processes   int // next process identity
	renewals    int // recreations started so far
	producers   producers
	strays      strays
	sessionless []*op.Request // see hasClosed
}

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

// start lets each client ask for its first operation.
func (c *Clients) start() {
	c.processes = c.o.Clients
	c.producers.rand, c.strays.rand = Split(c.o.Seed, "producers"), Split(c.o.Seed, "strays")
	c.list = make([]client, c.o.Clients)
	for i := range c.list {
		cl := &c.list[i]
		cl.id, cl.process = i, i
		cl.rand = Split(c.o.Seed, "client-"+string(rune('A'+i)))
		cl.leader = make([]int, len(c.shards.list))
		cl.sessions = make([]op.Session, len(c.shards.list))
		cl.incarnations = make([]op.Incarnation, len(c.shards.list))
		cl.sequence = make([]op.Sequence, len(c.shards.list))
		cl.producers = make([]producer, len(c.shards.list))
		c.next(cl)
	}
}

// next asks the workload script for the client's next operation.
func (c *Clients) next(cl *client) {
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
func (c *Clients) wake(id int, epoch uint32) {
	cl := &c.list[id]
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

func (c *Clients) begin(cl *client) {
	r := cl.order.Request
	p := r.Partition
	if c.shards.superseded(int(p)) {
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
	numbered := c.o.numbered(r) && !cl.order.Sessionless
	if numbered && cl.sessions[p] == 0 {
		cl.register = &Call{Client: cl.id, Process: cl.process, Request: &op.Request{Kind: op.Register, Partition: p}}
		c.invoke(cl, cl.register)
		return
	}
	if numbered {
		cl.sequence[p] += 1 + c.sequenceGap()
		r.Session, r.Sequence = cl.sessions[p], cl.sequence[p]
	}
	if cl.order.Sessionless {
		c.sessionless = append(c.sessionless, r)
	}
	cl.call = &Call{Client: cl.id, Process: cl.process, Request: r}
	if c.o.byIntent(r) && cl.order.Topic {
		r.Expected = nil
		c.invokeSiblings(cl)
	}
	c.invoke(cl, cl.call)
}

// hasClosed reports whether q is a late copy of a request without a session. Nothing would keep it from taking effect again, so
// its client closes the connections at the end of the call.
func (c *Clients) hasClosed(q requestPacket) bool {
	if !slices.Contains(c.sessionless, q.req) {
		return false
	}
	call := c.list[c.o.clientOf(q.token)].call
	return call == nil || call.Request != q.req
}

// numbered reports whether a request carries a session and a sequence number. A purge that goes
// through the metadata plane does not, because its generation makes it idempotent. Neither does the
// batch of a Kafka producer, which has its own sequence numbers.
func (o *Options) numbered(r *op.Request) bool {
	return r.Mutates() && r.Kind != op.Register && !o.byIntent(r) && !ofProducer(r)
}

// byIntent reports whether r is a purge that the metadata plane must commit before it is sent to
// the partition.
func (o *Options) byIntent(r *op.Request) bool {
	return r.Kind == op.Purge && o.Design.Intents()
}

func (c *Clients) invoke(cl *client, call *Call) {
	c.setIncarnation(cl, call.Request)
	call.Asked = c.shards.committed[call.Request.Partition]
	cl.began, cl.sent, cl.copies, cl.refusal = c.now, 0, 0, op.OK
	cl.epoch++
	c.newToken(cl)
	c.script.Invoked(c.now, call)
	c.attempt(cl)
}

// newToken chooses a new token, which matches replies to the current call.
func (c *Clients) newToken(cl *client) {
	cl.token = (cl.token/uint64(c.o.Clients)+1)*uint64(c.o.Clients) + uint64(cl.id)
}

// clientOf returns the client that owns a token.
func (o *Options) clientOf(token uint64) int { return int(token % uint64(o.Clients)) }

func (cl *client) current() *Call {
	if cl.register != nil {
		return cl.register
	}
	return cl.call
}

// attempt sends the client's current request once. A purge that the metadata plane has yet to
// commit goes to the metadata plane instead.
func (c *Clients) attempt(cl *client) {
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
	if cl.order.Renew != NoRenewal || c.o.byIntent(r) && r.Intent == 0 {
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
	duplicated := c.links.sendRequest(to, requestPacket{cl.token, r}, r.Kind != op.Register)
	if s, ok := c.script.(Repeats); ok && r.Incarnation != 0 && (another || duplicated) {
		s.Again(call)
	}
	if duplicated {
		cl.copies++
		if r.Kind == op.Purge {
			c.Effects.PurgesAgain++
		}
	}
	c.startTimer(cl)
}

func (c *Clients) startTimer(cl *client) {
	cl.wait++
	d := answerWait + cl.rand.Int64N(answerWaitMax-answerWait)
	if p := cl.order.Patience; p > 0 && !c.patient {
		d = min(d, max(1, cl.began+p-c.now))
	}
	c.schedule(d, event{kind: evTimeout, who: uint16(cl.id), epoch: cl.wait})
}

func (c *Clients) expired(cl *client) bool {
	return cl.order.Patience > 0 && !c.patient && c.now >= cl.began+cl.order.Patience
}

// timeout handles a client's request that got no reply in time: the client tries another replica,
// or gives up.
func (c *Clients) timeout(id int, wait uint32) {
	cl := &c.list[id]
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
func (c *Clients) otherReplica(cl *client, p op.Partition, hint int) {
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

// answer sends a reply to its client. It comes from machine from, which runs shard p in incarnation i.
func (c *Clients) answer(from, p int, i op.Incarnation, m Member, a *replica.Answer) {
	if c.o.Audit != nil {
		c.o.Audit.Replied(c.now/Millisecond, from, op.Partition(p), a)
	}
	if a.Token&noClient != 0 {
		return
	}
	cl := &c.list[c.o.clientOf(a.Token)]
	if a.Op > 0 && a.Reply.Code == op.OK && c.o.mayLoseWrites() {
		ack := acknowledgement{op: a.Op}
		if cl.token == a.Token {
			ack.called = cl.began
		}
		c.shards.lines[p].acked = append(c.shards.lines[p].acked, ack)
	}
	// A replica of another shard or incarnation only rejects the request.
	if call := cl.current(); cl.token == a.Token && call != nil && int(call.Request.Partition) == p && cmp.Or(call.Request.Incarnation, i) == i {
		c.noteReply(Reply{Replica: from, Request: call.Request, Reply: a.Reply, Op: a.Op})
		if c.o.Watch != nil {
			c.o.Watch.Answered(c.now/Millisecond, from, call.Request, &a.Reply, m.View().Facts.Applied, call.Asked)
		}
	}
	if c.losesPurgeReply(cl, a) {
		c.Effects.Lost++
		return
	}
	c.links.sendAnswer(from, answerPacket{a.Token, a.Reply, a.Leader})
}

// losesPurgeReply decides whether Options.LostPurgeReplies drops a reply. The other clients keep
// appending while this one waits, so its retry finds new messages.
func (c *Clients) losesPurgeReply(cl *client, a *replica.Answer) bool {
	if c.o.LostPurgeReplies == 0 || cl.token != a.Token || cl.call == nil {
		return false
	}
	return cl.call.Request.Kind == op.Purge && a.Reply.Code == op.OK && cl.rand.IntN(100) < c.o.LostPurgeReplies
}

// deliverAnswer gives a replica's reply to a client, which then ends its call or retries it.
func (c *Clients) deliverAnswer(id int, a answerPacket) {
	cl := &c.list[id]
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
	if c.shards.movedAway(r, &a.reply) {
		c.abandon(cl, call, &a.reply)
		return
	}
	lostSession := a.reply.Code == op.SessionExpired || a.reply.Code == op.StaleSequence || ofProducer(r) && a.reply.Code == op.Mismatch
	if lostSession && (cl.sent > 1 || cl.copies > 0) {
		// Another copy, resent or duplicated, may have been executed before the session expired.
		c.finish(cl, call, Unknown, op.Reply{})
		return
	}
	if cl.order.Sessionless && r.Kind == op.Purge && cl.copies > 0 {
		// Another copy may remove messages that were appended after this one, so the reply does not describe the call.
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

// giveUp abandons a client's current call. The call is recorded as having no effect if it is a read
// or if every attempt was refused, and otherwise as having an unknown outcome.
func (c *Clients) giveUp(cl *client) {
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

func (c *Clients) finish(cl *client, call *Call, o Outcome, reply op.Reply) {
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
