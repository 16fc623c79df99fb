package scenario

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"purgelab/impl/consensus"
	"purgelab/impl/defect"
	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/succession"
	"purgelab/linearizability/run/invariant"
	"purgelab/model/op"
	"purgelab/traces/behaviours"
	"purgelab/traces/replay"
)

// This file plays take steps on a group and records its clients' history. An action without
// r= applies to the leader. An append that ends with c1 comes from the one client that has a
// session, and each later one is a retry. If any action belongs only to AgreedLog, the group
// follows that module, where a journal write and its fsync are separate actions.
//
// After the last step all replicas boot and settle, in a new incarnation if necessary. The
// session client then retries its request and sends the next, and another client reads all.

// drivenGroup runs a scenario that is a list of TLA+ actions against a group of Go replicas. It makes
// the replicas perform each action, checks their invariants, and records the client history.
type drivenGroup struct {
	*replay.GroupDrive
	r          *Result
	watch      *invariant.Checker
	now        int64
	committed  op.Number // in the latest incarnation
	lineage    host.Lineage
	succession succession.Recorder
	booted     []replica.View // by ID, as of the last boot
	rec        history.Recorder
	asked      map[uint64]*driveCall // by token
	sessions   map[op.Session]*driveCall
	last       *driveCall // the request of the current step
	processes  int
	agrees     bool // the group follows AgreedLog, where a replica can hold unacknowledged ops
}

// driveCall tracks one client request and its reply while a replica group replays TLA+ actions, so
// that both can be recorded in the history. A client with a session may send the request several
// times.
type driveCall struct {
	process int
	req     *op.Request
	since   op.Number // the commit index when it was sent
	reply   *op.Reply
	refused string
}

// Observe implements observe.Sink. It adds an event to the trace and passes it to the invariant
// checker. If the event begins an incarnation, it also records that in the client history.
func (d *drivenGroup) Observe(e observe.Event) {
	e.Time = d.now
	if d.lineage.Begin(&e) {
		d.committed = e.Op
		d.succession.Begin(&d.rec, d.now, 0, host.IncarnationReply(&e))
	} else if e.Action == observe.Commit && max(e.Incarnation, 1) == d.lineage.Begun {
		d.committed = max(d.committed, e.Op)
	}
	d.r.Trace = append(d.r.Trace, e)
	d.watch.Observe(e)
}

// Booted implements replay.Watch. It lets the invariant checker check a newly opened replica.
func (d *drivenGroup) Booted(id int, r *replica.Replica) {
	d.booted[id] = r.View()
	d.watch.Booted(d.now, id, 0, r)
}

// Stepped implements replay.Watch, and is called after replica id has processed an input. It checks
// the invariants and records the replica's replies. Two changes are reported to the invariant checker
// as a reboot: the replica has a new Raft member ID, or it has finished copying another replica's log
// after data loss.
func (d *drivenGroup) Stepped(id int, r *replica.Replica, answers []replica.Answer) {
	v := r.View()
	if was := &d.booted[id]; was.Member != v.Member || was.Copying && !v.Copying {
		d.Booted(id, r)
	}
	if !d.agrees {
		d.watch.Acknowledged(id, 0, v.Last)
	}
	d.watch.Stepped(d.now, id, 0, r)
	for i := range answers {
		d.answered(id, &answers[i], v.Facts.Applied)
	}
}

// Served is called when replica id sends a snapshot chunk during a state transfer. It checks that the
// chunk holds no message that the sender has already purged or deleted. It implements replay.Watch.
func (d *drivenGroup) Served(id int, chunk []byte) { d.watch.Served(d.now, id, 0, chunk) }

// Promised implements replay.Watch. It tells the invariant checker that replica id acknowledged its
// log up to op n.
func (d *drivenGroup) Promised(id int, n op.Number) { d.watch.Acknowledged(id, 0, n) }

// Asked implements replay.Watch. It records a client's request, or a retry of it, in the history.
func (d *drivenGroup) Asked(token uint64, req *op.Request) {
	c := &driveCall{process: d.processes, req: req, since: d.committed}
	if was := d.sessions[req.Session]; req.Session != 0 && was != nil {
		if c.process = was.process; was.reply == nil { // a retry
			was.since = min(was.since, d.committed) // the retry may reach a later incarnation
			d.rec.Again(was.process)
			d.asked[token], d.last = was, was
			return
		}
	} else {
		d.processes++
	}
	if req.Session != 0 {
		d.sessions[req.Session] = c
	}
	d.asked[token], d.last = c, c
	d.watch.Invoked(c.process, req)
	d.rec.Invoke(c.process, d.now, req)
}

// answered records a replica's reply in the client history. A retriable error in reply to a write is
// not recorded. The write remains pending, because an earlier attempt may have taken effect.
func (d *drivenGroup) answered(id int, a *replica.Answer, applied op.Number) {
	c := d.asked[a.Token]
	if c == nil || c.reply != nil || c.refused != "" {
		return
	}
	if a.Reply.Code.Retriable() {
		if !c.req.Mutates() {
			c.refused = a.Reply.Code.String()
			d.rec.Fail(c.process, d.now, c.refused)
		}
		return
	}
	reply := a.Reply
	c.reply = &reply
	d.watch.Answered(d.now, id, c.req, c.reply, applied, c.since)
	d.rec.Answer(c.process, d.now, c.reply)
	d.watch.Returned(d.now, c.process, c.req, c.reply)
}

// Ending implements replay.Watch. It records in the client history that the partition's incarnation
// is ending.
func (d *drivenGroup) Ending(i op.Incarnation) {
	if i > d.lineage.Ended {
		d.lineage.Ended = i
		d.succession.End(&d.rec, d.now, 0, i, host.MayLose(d.r.Policy))
	}
}

// Forced implements replay.Watch. It records that an operator restarted the partition without
// waiting for all replicas.
func (d *drivenGroup) Forced() {
	d.succession.Force(0)
	d.watch.Forced(0)
}

// driveGroup runs a scenario that is a list of TLA+ actions on a group of Go replicas. It then lets
// all replicas catch up, and checks the result.
func (r *Result) driveGroup(ctx context.Context, on defect.Set) {
	r.seen = r.Scenario.Replicas
	const more = 8 // clients in addition to one per step: the registration and the final requests
	d := &drivenGroup{r: r, asked: map[uint64]*driveCall{}, sessions: map[op.Session]*driveCall{}, lineage: host.Lineage{Begun: 1}, booted: make([]replica.View, r.seen+1)}
	rejoins := slices.ContainsFunc(r.Scenario.Steps, func(s Step) bool { return s.act.Action == observe.Rejoin })
	d.watch = r.checker(r.seen, 1, len(r.Scenario.Steps)+more, !rejoins)
	moving := slices.ContainsFunc(r.Scenario.Steps, func(s Step) bool { return replay.Moves(s.act) })
	var err error
	if d.GroupDrive, err = replay.NewGroupDrive(r.seen, r.Design, r.Policy, on, moving, d); err != nil {
		r.Undecided = err.Error()
		return
	}
	if d.agrees = slices.ContainsFunc(r.Scenario.Steps, func(s Step) bool { return replay.OfAgreedLog(s.act.Action) }); d.agrees {
		d.Agree()
	}
	for i, step := range r.Scenario.Steps {
		d.now = int64(i) + 1
		r.addAnswer(d.take(step.act))
		r.places = append(r.places, -1)
	}
	d.now++
	err = d.settle()
	r.addViolations(d.watch)
	if _, ok := errors.AsType[*replay.UnsettledError](err); ok {
		r.addViolation("PurgeEventuallyApplied", cause(err))
	} else if err != nil {
		r.addViolation("NoStuckReplica", cause(err))
	}
	r.judgeHistory(ctx, &d.rec)
}

// take makes the Go replicas perform a, an action of the TLA+ specification. It returns text to
// compare with the scenario's expected output. That is usually a summary of the state of the action's
// replica, or of the leader if the action names no replica.
func (d *drivenGroup) take(a *behaviours.Act) string {
	d.last = nil
	err := d.Take(a)
	words := d.leading()
	if i, after := d.Incarnation(); a.Action == observe.NewIncarnation {
		words = fmt.Sprintf("incarnation %d after op %d", i, after)
	}
	if a.Replica != 0 {
		words = d.holds(d.Member(a.Replica))
	}
	switch c := d.last; {
	case errors.Is(err, replay.ErrNotTaken) && a.Action == observe.Answer && c != nil:
		return "no answer yet"
	case errors.Is(err, replay.ErrNotTaken):
		return "not taken; " + words
	case err != nil:
		return d.r.describeError(err)
	case a.Action == observe.Answer && c.reply != nil:
		return replyWords(d.r.Design, c.req, c.reply)
	}
	return words
}

func (d *drivenGroup) leading() string {
	if d.Leader() == 0 {
		return "nobody leads"
	}
	v := d.Member(d.Leader()).View()
	return fmt.Sprintf("r%d leads, op %d, committed %d", d.Leader(), d.Op(v.Last), d.Op(v.Committed))
}

// holds describes the state of a replica.
func (d *drivenGroup) holds(m *replica.Replica) string {
	if m == nil {
		return "down"
	}
	v := m.View()
	words := "replays"
	switch {
	case v.Joining:
		words = "joins"
	case v.Role == consensus.Leader:
		words = "leads"
	case v.Serving:
		words = "serves"
	}
	if d.agrees {
		return fmt.Sprintf("%s, op %d, committed %d", words, d.Op(v.Last), d.Op(v.Committed))
	}
	return fmt.Sprintf("%s, op %d, %s", words, d.Op(v.Facts.Applied), contents(m, &v))
}

// settle ends a scenario by letting the replicas catch up and sending some final requests. To test
// deduplication, each session resends its last request and then sends one with the next sequence
// number. Last, settle reads the log's start offset, end offset and messages.
func (d *drivenGroup) settle() error {
	if err := d.Rest(); err != nil {
		return err
	}
	var ends []*op.Request
	for _, id := range slices.Sorted(maps.Keys(d.sessions)) {
		req := d.sessions[id].req
		next := *req
		next.Sequence++
		next.Payloads = []op.Payload{"and on"}
		ends = append(ends, req, &next)
	}
	ends = append(ends, &op.Request{Kind: op.ListOffsets, Which: op.EarliestOffset}, &op.Request{Kind: op.ListOffsets, Which: op.LatestOffset},
		&op.Request{Kind: op.Poll, Strategy: op.First, Max: 1000})
	for _, q := range ends {
		if was := d.sessions[q.Session]; q.Session != 0 && was.req.Sequence < q.Sequence && was.reply == nil {
			continue // one request at a time
		}
		d.now++
		if err := d.Ask(q); err != nil {
			return err
		}
	}
	var all []invariant.Subject
	for id := range d.r.seen {
		all = append(all, d.Member(id+1))
	}
	d.watch.Rest(d.now, 0, all)
	d.giveUp()
	return nil
}

// giveUp ends all unanswered requests.
func (d *drivenGroup) giveUp() {
	seen := map[int]bool{}
	for _, token := range slices.Sorted(maps.Keys(d.asked)) {
		c := d.asked[token]
		if seen[c.process] || c.reply != nil || c.refused != "" {
			continue
		}
		seen[c.process] = true
		if c.req.Mutates() {
			d.rec.Unknown(c.process, d.now, c.req.Intent, "gave up")
		} else {
			d.rec.Fail(c.process, d.now, "gave up")
		}
	}
}
