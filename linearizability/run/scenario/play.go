package scenario

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"purgelab/impl/defect"
	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/linearizability/check"
	"purgelab/linearizability/history"
	"purgelab/linearizability/run/invariant"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/op"
)

// Result is the outcome of running a scenario under one design and durability policy.
type Result struct {
	Scenario *Scenario
	Way
	// Defective means that the scenario's defect was enabled.
	Defective bool
	// Answers has one element per step.
	Answers []string
	// Differ holds the indexes of the steps whose answers were unexpected.
	Differ []int
	// Unfired are the arm and fault steps that never hit a disk call, neither with
	// the defect nor without it.
	Unfired []int
	// Red holds the violations, in order. Undecided, if not empty, explains why the other
	// properties are not known to hold.
	Red       []verdict.Result
	Undecided string
	// Waived holds the violations that the durability policy or Scenario.CausesAllowed allows. A scenario need not list them.
	Waived  []verdict.Result
	History []history.Event
	Trace   []observe.Event
	seen    int   // the number of replicas in Trace
	places  []int // per step, the index of its reply in History, or -1

	disputed bool // an allowed cause has put the history in doubt
}

// Met reports whether the run went as its scenario file says. Every step must have the expected
// output, every injected fault must have triggered, and exactly the expected properties must be
// violated.
func (r *Result) Met() bool { return r.Trouble() == "" }

// Trouble describes the first way in which the run differs from what the scenario file expects, or
// returns "".
func (r *Result) Trouble() string {
	s := r.Scenario
	if len(r.Differ) > 0 {
		i := r.Differ[0]
		return fmt.Sprintf("%s:%d: %s: expected %q, got %q", s.File, s.Steps[i].Line, s.Steps[i].Text, r.want(i), r.Answers[i])
	}
	if len(r.Unfired) > 0 {
		step := s.Steps[r.Unfired[0]]
		return fmt.Sprintf("%s:%d: %s: the fault never fired", s.File, step.Line, step.Text)
	}
	if !r.Defective {
		for _, x := range r.unlisted() {
			return fmt.Sprintf("%s: violated: %s: %s", s.File, x.Property, x.Reason)
		}
		if len(s.Listed) > 0 && !slices.ContainsFunc(r.Violated(), func(x verdict.Result) bool { return x.Property == s.Listed[0] }) {
			return fmt.Sprintf("%s: %s is listed as an expected violation but was not violated", s.File, s.Listed[0])
		}
		if r.Undecided != "" {
			return fmt.Sprintf("%s: undecided: %s", s.File, r.Undecided)
		}
		return ""
	}
	if r.violates(s.Red) {
		return ""
	}
	got := "nothing"
	if len(r.Red) > 0 {
		got = r.Red[0].Property
	}
	return fmt.Sprintf("%s: defect %s should violate %s but violated %s", s.File, s.Defect, s.Red, got)
}

// Violated returns all violations, with the waived ones last.
func (r *Result) Violated() []verdict.Result { return slices.Concat(r.Red, r.Waived) }

// unlisted returns the run's violations other than those that the scenario file lists as expected.
func (r *Result) unlisted() (list []verdict.Result) {
	for _, x := range r.Red {
		if !slices.Contains(r.Scenario.Listed, x.Property) {
			list = append(list, x)
		}
	}
	return list
}

func (r *Result) violates(property string) bool {
	return slices.ContainsFunc(r.Red, func(x verdict.Result) bool { return x.Property == property })
}

func (r *Result) want(i int) string {
	if r.Defective {
		return r.Scenario.Steps[i].Wrong
	}
	return r.Scenario.Steps[i].Want
}

// addAnswer records the answer of the next step.
func (r *Result) addAnswer(answer string) {
	i := len(r.Answers)
	r.Answers = append(r.Answers, answer)
	if want := r.want(i); want != AnyAnswer && answer != want {
		r.Differ = append(r.Differ, i)
	}
}

// Play runs a scenario, with its defect enabled if defective is set.
func Play(ctx context.Context, s *Scenario, way Way, defective bool) *Result {
	r := playOnce(ctx, s, way, defective)
	if len(r.Unfired) > 0 && s.Defect != "" {
		// A fault may target a disk call that the defect adds or omits.
		other := playOnce(ctx, s, way, !defective)
		r.Unfired = slices.DeleteFunc(r.Unfired, func(step int) bool {
			return !slices.Contains(other.Unfired, step)
		})
	}
	return r
}

func playOnce(ctx context.Context, s *Scenario, way Way, defective bool) *Result {
	r := &Result{Scenario: s, Way: way, Defective: defective}
	var on defect.Set
	if defective {
		on = s.Defects()
	}
	if s.driven {
		if s.Replicas > 1 {
			r.driveGroup(ctx, on)
		} else {
			r.drive(on)
		}
		return r
	}
	if err := r.playSteps(ctx, on); err != nil {
		r.addViolation("NoStuckReplica", err.Error())
		r.Answers = append(r.Answers, make([]string, len(s.Steps)-len(r.Answers))...)
		r.places = append(r.places, slices.Repeat([]int{-1}, len(s.Steps)-len(r.places))...)
	}
	return r
}

// playSteps plays a scenario on a cluster, and judges it. A replica that panics in one of its steps merely stops. A panic
// elsewhere, such as while an invariant reads its messages, ends the scenario and is returned.
func (r *Result) playSteps(ctx context.Context, on defect.Set) (err error) {
	defer host.RecoverReplica(&err)
	s := r.Scenario
	w := newCluster(s, r.Way, on)
	w.settle()
	for _, x := range w.all {
		w.until(patienceTicks, func() bool { return x.Leader() != 0 })
	}
	w.settle()
	for _, step := range s.Steps {
		w.place = -1
		r.addAnswer(step.do(w))
		r.places = append(r.places, w.place)
	}
	r.Unfired = w.unfired()
	stuck := w.finish()
	r.Trace, r.seen = w.trace, s.Replicas
	r.judge(ctx, w, stuck)
	return nil
}

// finish removes all faults, lets the cluster settle and reads the final state. It returns
// why the cluster did not settle, or "".
func (w *partition) finish() (stuck string) {
	for _, x := range w.all {
		for _, c := range x.clients {
			x.giveUp(c)
		}
	}
	w.heal()
	for _, n := range w.nodes[1:] {
		n.Disk.Arm(nil)
		w.mend(n)
		w.restart(n)
	}
	for _, x := range w.all {
		if stuck = x.finishPartition(); stuck != "" {
			return stuck
		}
	}
	return ""
}

// finishPartition lets one partition settle and reads its final state. It returns why the partition
// did not settle, or "".
func (w *partition) finishPartition() (stuck string) {
	if w.deleted {
		return ""
	}
	w.until(patienceTicks, func() bool { stuck = w.atRest(); return stuck == "" })
	if stuck != "" || w.lost() {
		return stuck
	}
	reader := w.clients[len(w.clients)-1]
	reader.incarnation = w.latest
	for _, q := range []op.Request{
		{Kind: op.ListOffsets, Which: op.EarliestOffset}, {Kind: op.ListOffsets, Which: op.LatestOffset},
		{Kind: op.Poll, Strategy: op.First, Max: 1000},
	} {
		w.ask(reader, &q, 0)
	}
	var members []invariant.Subject
	for _, n := range w.nodes[1:] {
		switch {
		case n.Replica != nil:
			members = append(members, n.Replica)
		case w.mayRefuse(n):
			members = append(members, nil)
		default:
			return w.atRest()
		}
	}
	w.watch.Rest(w.now, w.shard, members)
	return ""
}

// atRest returns the reason why the partition has not settled, or "".
func (w *partition) atRest() string {
	if w.livelock {
		return host.ErrLivelock.Error()
	}
	leader := w.Leader()
	for _, n := range w.nodes[1:] {
		switch {
		case w.mayRefuse(n) && !n.refusesDisk():
			return fmt.Sprintf("replica %d should have stopped with a corruption or lost-write error, but its error is %v", n.ID, n.ended)
		case !w.mayRefuse(n) && n.Replica == nil:
			return fmt.Sprintf("replica %d is down: %v", n.ID, n.ended)
		}
	}
	if w.lost() {
		return ""
	}
	if leader == 0 {
		return "the partition has no leader"
	}
	lead := w.nodes[leader].Replica.View()
	for _, n := range w.nodes[1:] {
		if w.mayRefuse(n) {
			continue
		}
		v := n.Replica.View()
		f := v.Facts
		if n.Incarnation != w.latest {
			return fmt.Sprintf("replica %d has not joined incarnation %d", n.ID, w.latest)
		}
		if err := host.CaughtUp(v, lead); err != nil {
			return err.Error()
		}
		if k := len(w.intents); k > 0 && f.Settled < w.intents[k-1].Generation {
			return fmt.Sprintf("replica %d has completed purge intents only up to generation %d of %d", n.ID, f.Settled, w.intents[k-1].Generation)
		}
	}
	return ""
}

// mayRefuse reports whether replica n is allowed to refuse to start because its disk is damaged. The
// scenario file lists such replicas. The list is ignored in runs with a defect enabled.
func (w *partition) mayRefuse(n *node) bool {
	return w.defects == 0 && w.Partition == 0 && slices.Contains(w.s.Refuses, n.ID)
}

// lost reports whether so many replicas refuse to start that the rest cannot form a quorum.
func (w *partition) lost() bool {
	return w.defects == 0 && w.Partition == 0 && 2*len(w.s.Refuses) >= w.s.Replicas && len(w.s.Refuses) > 0
}

// options returns the options of the history checker.
func (r *Result) options() (o check.Options) {
	if !r.Design.Intents() {
		o.Semantics.Numbering = model.Continue
	}
	return o
}

// judge collects the violations of invariants and checks the history.
func (r *Result) judge(ctx context.Context, w *partition, stuck string) {
	r.addViolations(w.watch)
	if stuck != "" {
		r.addViolation("NoStuckReplica", stuck)
	}
	for i, step := range r.Scenario.Steps {
		got, _ := strconv.Atoi(r.Answers[i])
		if want, err := strconv.Atoi(step.Want); step.counts && err == nil && got > want {
			r.addViolation(Reclaimed, fmt.Sprintf("%s: found %d files, expected %d", step.Text, got, want))
		}
	}
	r.judgeHistory(ctx, &w.rec)
}

// judgeHistory checks that the history is linearizable.
func (r *Result) judgeHistory(ctx context.Context, rec *history.Recorder) {
	r.History = rec.Events()
	ops, err := rec.Operations()
	if err != nil {
		r.Undecided = err.Error()
		return
	}
	// The history is short, and an interrupt must not turn a played scenario into "not met".
	v, _, err := check.History(context.WithoutCancel(ctx), ops, r.options())
	switch {
	case err != nil:
		r.Undecided = err.Error()
	case v.Verdict == verdict.Fail && r.disputed:
		r.waive(check.Property, v.Reason)
	case v.Verdict == verdict.Fail:
		r.addViolation(check.Property, v.Reason)
	case v.Verdict == verdict.Undecided:
		r.Undecided = v.Reason
	}
}
