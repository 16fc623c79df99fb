package scenario

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/defect"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/linearizability/run/invariant"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/traces"
	"purgelab/traces/behaviours"
	"purgelab/traces/replay"
)

// This file plays take steps on a single replica. The driver acts as its leader and lets
// it do only the disk work of the next action. An action is "not taken" if the replica
// cannot reach it from its current state, or performs it with other parameters. The keep
// parameter of PowerLoss is none, all, or a list of unsynced changes.
//
// After the last step the replica settles, loses power with all unsynced data, and settles
// again. Under a replicated policy (reset-record only) the only power loss is BeginSequence.

// readTake parses the rest of a "take" step: an action of the TLA+ specification, with its
// arguments, for a replica to perform:
//
//	take ACTION [r=r2] [NAME=VALUE...] [OP or READ]
//
// OP is "append N", "store KEY OFFSET GENERATION [bare]", "commit KEY MAX", "delete KEY",
// "advance OFFSET", "purge GENERATION" or "other". READ is "poll KEY STRATEGY MAX RESET", "get KEY" or
// "list WHICH". The keys are k1, k2 and so on.
func readTake(r *reader, s *Scenario) (*behaviours.Act, error) {
	from := r.at
	var words []string
	for r.peek().text != "" {
		words = append(words, r.peek().text)
		r.at++
	}
	if len(words) == 0 {
		return nil, r.bad(r.peek().column, "expected a specification action, found the end of the line")
	}
	n := s.Replicas
	if n == 1 {
		n = 0
	}
	design := ""
	if len(s.Designs) > 0 {
		design = s.Designs[0].String()
	}
	a, at, err := replay.Action(words, design, n)
	if err != nil {
		return nil, r.bad(r.list[from+at].column, "%v", err)
	}
	s.driven = true
	return a, nil
}

// driven runs a scenario that is a list of TLA+ actions against a single Go replica. It makes the
// replica perform each action, and checks the replica's invariants.
type driven struct {
	*replay.Drive
	r     *Result
	watch *invariant.Checker
	now   int64
	up    bool
	part  op.Partition // its partition number in the trace; changes on BeginSequence and Recreate
}

// Observe implements observe.Sink. It adds an event to the trace and passes it to the invariant
// checker.
func (d *driven) Observe(e observe.Event) {
	if e.Time = d.now; e.Replica == 0 { // an event of the driver
		e.Replica = 1
	}
	e.Partition = d.part
	d.r.Trace = append(d.r.Trace, e)
	d.watch.Observe(e)
}

// leaderShown reports whether the scenario's trace needs a second replica, the leader. A scenario of
// TLA+ actions may test only one replica, with the test harness supplying the leader. Some actions
// can be validated only if the trace also has that leader's events.
func (s *Scenario) leaderShown() bool {
	return s.driven && slices.ContainsFunc(s.Steps, func(x Step) bool { return replay.NeedsLeader(x.act) })
}

// drive runs a scenario that is a list of TLA+ actions on a single Go replica. It then lets the
// replica apply all committed entries, and checks the result.
func (r *Result) drive(on defect.Set) {
	r.seen = 1
	leader := r.Scenario.leaderShown()
	if leader {
		r.seen = 2
	}
	d := &driven{r: r, watch: r.checker(r.seen, r.sequences(), 1, true)}
	var err error
	if d.Drive, err = replay.NewDrive(r.Design, r.Scenario.Variants, r.Policy, on, d); err != nil {
		r.Undecided = err.Error()
		return
	}
	if leader {
		other, err := d.ShowLeader()
		if err != nil {
			r.Undecided = err.Error()
			return
		}
		d.watch.Booted(d.now, r.seen, 0, other)
	}
	for i, step := range r.Scenario.Steps {
		d.now = int64(i)
		r.addAnswer(d.take(step.act))
		r.places = append(r.places, -1)
	}
	stuck := d.settle()
	if stuck == "" && r.Policy == (replica.Policy{}) { // acknowledged ops must also survive a power loss
		d.take(&behaviours.Act{Event: observe.Event{Action: observe.PowerLoss}, With: map[string]any{"keep": "none"}})
		stuck = d.settle()
	}
	r.addViolations(d.watch)
	if stuck != "" {
		r.addViolation("NoStuckReplica", stuck)
	}
}

// addViolations records what the checker of invariants has found.
func (r *Result) addViolations(c *invariant.Checker) {
	for _, v := range c.Violations() {
		if r.Scenario.CausesAllowed && v.Cause != "" {
			r.waive(v.Property, v.String())
			r.disputed = r.disputed || invariant.Disputes(v.Cause)
		} else {
			r.addViolation(v.Property, v.String())
		}
	}
	for _, v := range c.Waived() {
		r.waive(v.Property, v.String())
	}
}

func (r *Result) waive(property, reason string) {
	r.Waived = append(r.Waived, verdict.Result{Verdict: verdict.Fail, Property: property, Reason: reason})
}

// addViolation records the first violation of each property.
func (r *Result) addViolation(property, reason string) {
	if !r.violates(property) {
		r.Red = append(r.Red, verdict.Result{Verdict: verdict.Fail, Property: property, Reason: reason})
	}
}

// take performs an action of the specification, and describes the replica's resulting state.
func (d *driven) take(a *behaviours.Act) string {
	err := d.Take(a)
	switch {
	case err != nil:
	case a.Action == observe.BeginSequence:
		err = d.restartOpNumbers()
	case a.Action == behaviours.Recreate:
		d.part++
	}
	d.inspect()
	for _, x := range d.Told() {
		d.watch.Invoked(0, x.Request)
		d.watch.Returned(d.now, 0, x.Request, &x.Reply)
	}
	switch {
	case errors.Is(err, replay.ErrNotTaken):
		return "not taken; " + d.holds()
	case err != nil:
		return d.r.describeError(err)
	}
	return d.holds()
}

// describeError returns the text to show as the output of a scenario command that failed with err. If
// err stopped the replica, the text gives the cause. Any other error comes from the test harness, and
// makes the result undecided.
func (r *Result) describeError(err error) string {
	if replay.Stopped(err) {
		return "stops: " + cause(err)
	}
	r.Undecided = err.Error()
	return "undecided"
}

// cause summarizes the error that stopped a replica.
func cause(err error) string {
	if _, ok := errors.AsType[*replica.DiskError](err); ok {
		return "its disk failed"
	}
	return strings.ReplaceAll(err.Error(), "\n", "; ")
}

// inspect lets the invariant checker check the replica's current state, if the replica is up.
func (d *driven) inspect() {
	m := d.Member()
	if m == nil {
		d.up = false
		return
	}
	if !d.up {
		d.up = true
		d.watch.Booted(d.now, 1, d.part, m)
	}
	d.watch.Acknowledged(1, d.part, m.View().Last)
	d.watch.Stepped(d.now, 1, d.part, m)
}

// holds returns a one-line summary of the replica: whether it is serving, its applied index and its
// contents. The index is reduced by one to match the numbering in the TLA+ specification.
func (d *driven) holds() string {
	m := d.Member()
	if m == nil {
		return "down"
	}
	v := m.View()
	words := "replays"
	if v.Serving {
		words = "serves"
	}
	return fmt.Sprintf("%s, op %d, %s", words, max(v.Facts.Applied, 1)-1, contents(m, &v))
}

// settle boots the replica if necessary, and lets it apply all committed entries and finish any
// purge. It returns the reason if that fails, or "" on success.
func (d *driven) settle() string {
	d.now++
	err := d.Up()
	d.inspect()
	if err == nil {
		err = d.Rest()
		d.inspect()
	}
	if err != nil {
		return "the replica stopped: " + cause(err)
	}
	m := d.Member()
	if v := m.View(); !v.Serving || v.Facts.Applied != v.Committed || v.Purging {
		return fmt.Sprintf("the replica has not caught up: applied op %d, committed op %d, serving: %v, purging: %v", v.Facts.Applied, v.Committed, v.Serving, v.Purging)
	}
	d.watch.Rest(d.now, d.part, []invariant.Subject{m})
	return ""
}

// sequences returns how many times the partition's log starts afresh during the scenario. That is
// once at the beginning, and again whenever data loss resets the log indexes or the partition is
// re-created.
func (r *Result) sequences() int {
	n := 1
	for _, x := range r.Scenario.Steps {
		if x.act != nil && (x.act.Action == observe.BeginSequence || x.act.Action == behaviours.Recreate) {
			n++
		}
	}
	return n
}

// restartOpNumbers tells the invariant checker that the replica's log indexes start over. It
// increments d.part, so that the restarted log is traced and checked as a separate partition.
func (d *driven) restartOpNumbers() error {
	g, err := d.PurgedTo()
	d.watch.SequenceLost(d.now, d.part, d.part+1, g)
	d.part++
	return err
}

// DrivenTrace returns the replicas' recorded events as a trace for TLC to validate. It is for
// scenarios that are written as a list of TLA+ actions instead of client requests.
func (r *Result) DrivenTrace() (*traces.Trace, error) {
	var out bytes.Buffer
	w := traces.NewWriter(&out, traces.Header{
		Design: r.Design.String(), Variant: r.Scenario.Variants.String(), Replicas: r.seen, Partitions: r.sequences(), Messages: r.Policy.Messages.String(), Bookmarks: r.Policy.Bookmarks.String(),
	})
	for _, e := range r.Trace {
		w.Observe(e)
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return traces.Read(&out, r.Scenario.Name)
}
