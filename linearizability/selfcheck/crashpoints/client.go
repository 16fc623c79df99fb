package crashpoints

import (
	"fmt"
	"slices"

	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

const (
	// resendTicks is the time after which the client repeats a request that has no reply.
	resendTicks = 8
	// maxRequests ends a case in which the client retries forever while no time passes.
	maxRequests = 1000
	// payloadMark ends every message, so that a check can find messages in files.
	payloadMark = " is a message of the script"
)

// client sends one request at a time, and retries it with the same sequence number until it is answered.
// Only a new incarnation, or a lost reply to a registration, leaves an outcome unknown.
type client struct {
	cluster     *cluster
	process     int // in the history; it changes after an unknown outcome
	incarnation op.Incarnation
	session     op.Session
	sequence    op.Sequence
	intent      op.Generation // of the last purge

	planeSession  op.Session
	planeSequence op.Sequence

	token      uint64
	unanswered int  // attempts of the current request that may still take effect
	refused    bool // the last attempt was refused
	reply      *op.Reply
	planeReply *meta.Reply
}

// do sends a request. It returns the reply, or nil if the outcome is unknown.
func (cl *client) do(req op.Request) *op.Reply {
	c := cl.cluster
	if cl.incarnation < c.lineage.Begun {
		cl.incarnation, cl.session = c.lineage.Begun, 0
	}
	byIntent := req.Kind == op.Purge && c.design.Intents()
	if req.Mutates() && req.Kind != op.Register && !byIntent {
		for cl.session == 0 && c.err == nil {
			if reply := cl.do(op.Request{Kind: op.Register}); reply != nil && reply.Code == op.OK {
				cl.session, cl.sequence = reply.Session, 0
			}
		}
		cl.sequence++
		req.Session, req.Sequence = cl.session, cl.sequence
	}
	if byIntent {
		cl.intent++
		req.Intent = cl.intent
	}
	if cl.token >= maxRequests {
		c.failf("stuck: the client has sent %d requests, and still has to repeat the %v request", cl.token, req.Kind)
	}
	if c.err != nil {
		return nil
	}
	req.Incarnation = cl.incarnation
	seen := req // as the checkers see it
	seen.Partition = c.partition
	c.history.Invoke(cl.process, c.now(), &seen)
	c.invariants.Invoked(0, &seen)
	if byIntent {
		if results := cl.command(meta.Request{Kind: meta.PurgePartition, Expected: req.Expected}).Results; c.err == nil && results[0].Generation != req.Intent {
			c.failf("the metadata plane answered %+v to the purge of intent %d", results[0], req.Intent)
		}
	}
	cl.exchange(&req, seen.Partition)
	stale := cl.reply != nil && cl.reply.Code == op.StaleIncarnation
	if stale {
		cl.incarnation, cl.session = cl.reply.Position.Incarnation, 0
	}
	if cl.reply == nil || stale && req.Mutates() && (cl.unanswered > 0 || byIntent) {
		c.history.Unknown(cl.process, c.now(), req.Intent, "no reply of its incarnation")
		cl.process++
		return nil
	}
	c.history.Answer(cl.process, c.now(), cl.reply)
	c.invariants.Returned(c.now(), 0, &seen, cl.reply)
	return cl.reply
}

// exchange sends a request to the leader until it has a reply. A registration has no sequence number, so
// it is abandoned after one lost reply. Any request is abandoned if the partition's op numbers restart.
func (cl *client) exchange(req *op.Request, partition op.Partition) {
	c := cl.cluster
	cl.token, cl.unanswered, cl.reply, c.newFault = cl.token+1, 0, nil, false
	began, resendAt, attempts := c.ticks, 0, 0
	c.await(func() string {
		if c.partition != partition {
			return ""
		}
		if c.ticks > began+outageTicks && c.healBlockingFaults(req.Kind) {
			began = c.ticks
		}
		if leader := c.leader(); leader != nil && cl.reply == nil && (cl.refused || c.ticks >= resendAt) {
			if req.Kind == op.Register && cl.unanswered > 0 {
				return ""
			}
			attempts++
			if attempts > 1 {
				c.history.Again(cl.process)
			}
			cl.unanswered, cl.refused, resendAt = cl.unanswered+1, false, c.ticks+resendTicks+2*c.profile.storeTicks
			leader.step(replica.Input{Request: &replica.Request{Token: cl.token, Incarnation: req.Incarnation, Op: req}})
			c.drain()
		}
		if cl.reply == nil {
			return fmt.Sprintf("the %v request has no reply", req.Kind)
		}
		return ""
	})
}

func (cl *client) answered(a *replica.Answer) {
	if a.Token != cl.token || cl.reply != nil {
		return
	}
	cl.unanswered--
	if cl.refused = a.Reply.Code.Retriable() || a.Reply.Code == op.StorageError; !cl.refused {
		cl.reply = new(a.Reply)
	}
}

// command runs a command of the metadata plane exactly once.
func (cl *client) command(r meta.Request) meta.Reply {
	c := cl.cluster
	if r.Kind != meta.Register {
		if cl.planeSession == 0 {
			cl.planeSession = cl.command(meta.Request{Kind: meta.Register}).Session
		}
		cl.planeSequence++
		r.Session, r.Sequence = cl.planeSession, cl.planeSequence
	}
	cl.token, cl.planeReply = cl.token+1, nil
	resendAt := 0
	c.await(func() string {
		if leader := c.planeLeader(); leader != nil && cl.planeReply == nil && c.ticks >= resendAt {
			resendAt = c.ticks + resendTicks
			leader.stepPlane(meta.Input{Call: &meta.Call{Token: cl.token, Request: &r}})
			c.drain()
		}
		if cl.planeReply == nil {
			return fmt.Sprintf("the metadata plane does not answer the %v command", r.Kind)
		}
		return ""
	})
	if c.err == nil && cl.planeReply.Code != op.OK {
		c.failf("the metadata plane answered %v to the %v command", cl.planeReply.Code, r.Kind)
	}
	if c.err != nil {
		return meta.Reply{}
	}
	return *cl.planeReply
}

func (cl *client) planeAnswered(a *meta.Answer) {
	if a.Token == cl.token && !a.Reply.Code.Retriable() {
		cl.planeReply = new(a.Reply)
		cl.planeReply.Results = slices.Clone(a.Reply.Results)
	}
}

// readAll reads all state that a client can observe.
func (cl *client) readAll() {
	for _, r := range []op.Request{
		{Kind: op.Poll, Strategy: op.First, Max: 100},
		{Kind: op.ListOffsets, Which: op.LatestOffset},
		{Kind: op.ListOffsets, Which: op.OffsetForTimestamp, Timestamp: 1},
		{Kind: op.GetBookmark, Key: consumer},
	} {
		for reply := (*op.Reply)(nil); cl.cluster.err == nil && (reply == nil || reply.Code == op.StaleIncarnation); {
			reply = cl.do(r)
		}
	}
}
