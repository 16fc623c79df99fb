package scenario

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/replica"
	"purgelab/linearizability/history"
	"purgelab/model/op"
)

// mainClient sends the requests of steps that name no client.
const mainClient = "main"

// A client sends a scenario's requests to one partition. It registers a session before its first
// request that needs one.
type client struct {
	index    int // for the invariant checker
	process  int // in the history; it changes after an unknown outcome
	session  op.Session
	sequence op.Sequence
	last     *op.Request // the last request with a sequence number, for repeat
	open     *call
	// incarnation is the latest one that the client has seen; 0 before its first request.
	incarnation op.Incarnation
}

// A call is a request that is waiting for its reply.
type call struct {
	client *client
	req    *op.Request
	via    int // the only replica to ask; 0 means the leader
	token  uint64
	at     int       // the replica that was asked last
	sent   int64     // when it was last sent; 0 if it has not been
	asked  op.Number // the commit index when the call began
	reply  *op.Reply

	incarnation op.Incarnation // the incarnation that the request targets
	delayed     bool           // held back until an arrive step
	copies      int            // attempts sent and not yet answered
}

// resendMillis is the timeout after which a request is sent again.
const resendMillis = 400

// ask sends a request and waits for its reply.
func (w *partition) ask(c *client, req *op.Request, via int) string {
	w.begin(c, req, via, false)
	return w.end(c)
}

// numbered reports whether a request carries a session and a sequence number.
func (w *partition) numbered(r *op.Request) bool {
	return r.Mutates() && r.Kind != op.Register && !(r.Kind == op.Purge && w.design.Intents())
}

// begin sends a request, after waiting for the client's previous one.
func (w *partition) begin(c *client, req *op.Request, via int, delayed bool) {
	if c.open != nil {
		w.end(c)
	}
	req.Partition = w.shard
	if w.numbered(req) && req.Session == 0 {
		if c.session == 0 {
			w.ask(c, &op.Request{Kind: op.Register}, via)
		}
		if c.session == 0 && c.incarnation == w.latest { // the first attempt revealed a new incarnation
			w.ask(c, &op.Request{Kind: op.Register}, via)
		}
		c.sequence++
		req.Session, req.Sequence = c.session, c.sequence
		c.last = req
	}
	if req.Kind == op.Purge && w.design.Intents() && req.Intent == 0 {
		w.assignIntent(req)
	}
	w.send(&call{client: c, req: req, via: via, asked: w.committed, incarnation: w.targetIncarnation(c, req), delayed: delayed})
}

// targetIncarnation returns the incarnation of the partition to which client c sends req. If the
// scenario has a metadata plane, which can start new incarnations, it also sets an unset
// req.Incarnation to the one that the client last saw.
func (w *partition) targetIncarnation(c *client, req *op.Request) op.Incarnation {
	if w.Plane == nil {
		return w.latest
	}
	if c.incarnation == 0 {
		c.incarnation = w.latest
	}
	if req.Incarnation == 0 {
		req.Incarnation = c.incarnation
	}
	return req.Incarnation
}

// assignIntent stands in for the cluster's metadata group: it assigns the next generation to a
// purge request and passes the request to all running replicas.
func (w *partition) assignIntent(req *op.Request) {
	in := replica.Intent{Generation: 1, Expected: req.Expected}
	if n := len(w.intents); n > 0 {
		in.Previous = w.intents[n-1].Generation
		in.Generation = in.Previous + 1
	}
	w.intents = append(w.intents, in)
	req.Intent = in.Generation
	for _, n := range w.nodes[1:] {
		if !n.uninformed {
			w.step(n, replica.Input{Intents: []replica.Intent{in}})
		}
	}
}

// acceptPurge commits a purge intent, and answers client c without waiting for any replica.
func (w *partition) acceptPurge(c *client) string {
	if c.open != nil {
		w.end(c)
	}
	req := &op.Request{Kind: op.Purge, Partition: w.shard}
	if w.deleted || w.targetIncarnation(c, req) != w.latest {
		return w.ask(c, req, 0) // it is refused like any other purge
	}
	w.assignIntent(req)
	reply := &op.Reply{Position: op.Position{Incarnation: w.latest, Generation: req.Intent}}
	w.rec.Invoke(c.process, w.now, req)
	w.rec.Accept(c.process, w.now, reply)
	w.place = w.rec.Last()
	return w.words(req, reply)
}

func (w *partition) send(k *call) {
	w.token++
	k.token = w.token
	k.client.open = k
	w.calls = append(w.calls, k)
	w.watch.Invoked(k.client.index, k.req)
	w.rec.Invoke(k.client.process, w.now, k.req)
	w.attempt(k)
}

// attempt sends a request once, if a replica is available. It never resends a session registration,
// which is not idempotent, or a request that the script directs to one replica with "via".
func (w *partition) attempt(k *call) {
	if w.deleted && !k.delayed {
		k.reply = &op.Reply{Code: op.UnknownPartition}
		w.calls = slices.DeleteFunc(w.calls, func(x *call) bool { return x == k })
		return
	}
	to := k.via
	if to == 0 {
		to = w.Leader()
	}
	if k.delayed || to == 0 || w.nodes[to].Replica == nil || k.sent > 0 && (k.req.Kind == op.Register || k.via != 0) {
		return
	}
	k.at, k.sent = to, w.now+1
	k.copies++
	if k.copies > 1 && w.Plane != nil {
		w.rec.Again(k.client.process)
	}
	w.step(w.nodes[to], replica.Input{Request: &replica.Request{Token: k.token, Incarnation: k.incarnation, Op: k.req}})
}

// arrive runs an "arrive" step: it delivers the client's request that a "delay" step held back.
func (w *partition) arrive(c *client) string {
	if c.open != nil {
		c.open.delayed = false
		w.attempt(c.open)
	}
	return ""
}

// resend retries the calls that timed out or whose replica is down or no longer leads.
func (w *partition) resend() {
	for _, k := range append([]*call{}, w.calls...) {
		lost := k.sent == 0 || w.nodes[k.at].Replica == nil || w.now-k.sent > resendMillis
		if k.reply == nil && (lost || k.via == 0 && w.Leader() != k.at) {
			w.attempt(k)
		}
	}
}

// answered handles a reply. After a retriable error the request is resent, unless the script
// directed it to one replica with "via".
func (w *partition) answered(n *node, a *replica.Answer) {
	for i, k := range w.calls {
		if k.token != a.Token {
			continue
		}
		k.copies--
		if a.Reply.Code.Retriable() && k.via == 0 {
			k.sent = 0
			return
		}
		reply := a.Reply
		k.reply = &reply
		if k.incarnation == n.Incarnation { // other incarnations only reject the request
			w.watch.Answered(w.now, n.ID, k.req, &reply, n.Replica.View().Facts.Applied, k.asked)
		}
		w.calls = append(w.calls[:i], w.calls[i+1:]...)
		return
	}
}

// end waits for the reply to a client's open call and records it.
func (w *partition) end(c *client) string {
	k := c.open
	if k == nil {
		return "nothing was begun"
	}
	defer func() { w.place = w.rec.Last() }()
	if !w.until(patienceTicks, func() bool { return k.reply != nil }) {
		w.giveUp(c)
		return "unknown"
	}
	c.open = nil
	if k.reply.Code == op.UnknownPartition || k.reply.Code == op.StaleIncarnation && k.incarnation < w.latest {
		w.endStale(c, k)
		return w.words(k.req, k.reply)
	}
	if !history.Judged(k.reply.Code) {
		w.rec.Fail(c.process, w.now, k.reply.Code.String())
		return k.reply.Code.String()
	}
	w.rec.Answer(c.process, w.now, k.reply)
	w.watch.Returned(w.now, c.index, k.req, k.reply)
	if k.req.Kind == op.Register {
		c.session, c.sequence = k.reply.Session, 0
	}
	return w.words(k.req, k.reply)
}

// endStale records in the history the outcome of a request whose partition has since been deleted, or
// restarted after data loss. The outcome is:
//
//   - unknown, if an earlier attempt or a committed purge intent may still have had an effect;
//   - otherwise the reply, if that is the error StaleIncarnation;
//   - otherwise a failure with no effect.
func (w *partition) endStale(c *client, k *call) {
	if w.Plane != nil {
		c.incarnation, c.session = max(c.incarnation, k.reply.Position.Incarnation), 0
	}
	if w.Plane != nil && k.req.Mutates() && k.req.Kind != op.Register && (k.copies > 0 || k.req.Intent != 0) {
		w.rec.Unknown(c.process, w.now, k.req.Intent, k.reply.Code.String())
		c.process, c.last = w.processes, nil
		w.processes++
		return
	}
	if w.Plane != nil && k.reply.Code == op.StaleIncarnation {
		w.rec.Answer(c.process, w.now, k.reply)
		w.watch.Returned(w.now, c.index, k.req, k.reply)
		return
	}
	w.rec.Fail(c.process, w.now, k.reply.Code.String())
}

// giveUp abandons a client's open call. The outcome of a mutation is then unknown.
func (w *partition) giveUp(c *client) {
	k := c.open
	if k == nil {
		return
	}
	c.open = nil
	for i := range w.calls {
		if w.calls[i] == k {
			w.calls = append(w.calls[:i], w.calls[i+1:]...)
			break
		}
	}
	if !k.req.Mutates() {
		w.rec.Fail(c.process, w.now, "gave up")
		return
	}
	w.rec.Unknown(c.process, w.now, k.req.Intent, "gave up")
	c.process, c.session, c.last = w.processes, 0, nil
	w.processes++
}

// words renders a reply in the syntax of scenarios.
func (w *partition) words(q *op.Request, a *op.Reply) string { return replyWords(w.design, q, a) }

func replyWords(d replica.Design, q *op.Request, a *op.Reply) string {
	at := a.Position.Offset
	switch a.Code {
	case op.OK:
	case op.OffsetOutOfRange, op.InvalidOffset, op.StaleGeneration, op.StaleIncarnation, op.Mismatch:
		return fmt.Sprintf("%s, start %d, end %d", a.Code, a.Start, a.End)
	default:
		return a.Code.String()
	}
	switch q.Kind {
	case op.Append:
		return span(at, len(q.Payloads))
	case op.Poll:
		if len(a.Records) == 0 {
			return fmt.Sprintf("nothing at %d", at)
		}
		var b strings.Builder
		b.WriteString(span(at, len(a.Records)) + ":")
		for _, r := range a.Records {
			fmt.Fprintf(&b, " %s", r.Payload)
		}
		return b.String()
	case op.GetBookmark:
		if !a.Found {
			return "none"
		}
		return fmt.Sprint(at)
	case op.ListOffsets:
		return fmt.Sprint(at)
	case op.DeleteRecords:
		return fmt.Sprintf("start %d", at)
	case op.Purge:
		if d.Intents() {
			return fmt.Sprintf("generation %d", a.Position.Generation)
		}
		return fmt.Sprintf("start %d", at)
	}
	return "ok"
}

func span(from op.Offset, n int) string {
	if n == 1 {
		return fmt.Sprint(from)
	}
	return fmt.Sprintf("%d..%d", from, from+op.Offset(n)-1)
}

// keyName renders a bookmark key in the syntax of scenarios.
func keyName(k op.Key) string {
	if k.Kind == op.Group {
		return fmt.Sprintf("g%d", k.ID)
	}
	return fmt.Sprintf("c%d", k.ID)
}
