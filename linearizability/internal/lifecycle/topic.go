package lifecycle

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

const (
	// maxSchedules limits the combinations of outcomes that are tried for the unanswered deletions of a topic.
	maxSchedules = 512
	// The search may spend baseWork, and workPerOp more for each request of the topic. A unit of work prepares one
	// operation for the checker, or takes one of its steps.
	baseWork, workPerOp = 3_000_000, 500
)

// topic holds the partitions that the same requests delete and create.
type topic struct {
	*History
	// admin holds those requests by call, and parts the others.
	admin []*operation.Op
	parts []*partition
	// lead is the partition in which the history records the deletions.
	lead op.Partition
	// work is what the search may still spend.
	work int
}

// topics returns the topics that need splitting. A history may record a deletion once for each partition. A partition
// without any has those of its topic's lowest partition that has some, because a topic is deleted as a whole.
func (h *History) topics() (topics []*topic) {
	if !slices.ContainsFunc(h.Ops, func(o operation.Op) bool { return o.ManagesTopic() }) {
		return nil
	}
	parts := map[op.Partition][]*operation.Op{}
	for i := range h.Ops {
		parts[h.Ops[i].Partition] = append(parts[h.Ops[i].Partition], &h.Ops[i])
	}
	numbers := slices.Sorted(maps.Keys(parts))
	for _, p := range numbers {
		slices.SortStableFunc(parts[p], byCall)
	}
	lowest := map[string]*topic{}
	for _, leads := range []func([]*operation.Op) bool{outlivesDeletion, isOnlyCreated} {
		deleted := maps.Clone(lowest)
		for _, p := range numbers {
			if name := h.TopicOf(p); deleted[name] == nil && leads(parts[p]) {
				t := &topic{History: h, lead: p, work: baseWork}
				t.add(p, parts[p])
				delete(parts, p)
				topics = append(topics, t)
				lowest[name] = cmp.Or(lowest[name], t)
			}
		}
	}
	for _, p := range numbers {
		if t := lowest[h.TopicOf(p)]; t != nil && first(t.admin, mayDelete) != nil && parts[p] != nil && first(parts[p], mayDelete) == nil {
			t.add(p, parts[p])
		}
	}
	for _, t := range topics {
		if first(t.admin, isCreation) == nil { // the history records the creations only once
			t.admin = append(t.admin, filter(lowest[h.TopicOf(t.lead)].admin, isCreation)...)
			slices.SortStableFunc(t.admin, byCall)
		}
	}
	return topics
}

func byCall(a, b *operation.Op) int   { return cmp.Compare(a.Call, b.Call) }
func byReturn(a, b *operation.Op) int { return cmp.Compare(a.Return, b.Return) }

func isCreation(o *operation.Op) bool { return o.F == operation.CreateTopic }

func mayDelete(o *operation.Op) bool {
	return o.DeletesTopic() && (succeeded(o) || o.Outcome == operation.Unknown)
}

// outlivesDeletion reports whether the number of a partition stands for more than one life.
func outlivesDeletion(part []*operation.Op) bool {
	deletions := filter(part, mayDelete)
	if len(deletions) != 1 || deletions[0].F == operation.DeleteTopic {
		return len(deletions) > 0
	}
	return first(part, func(o *operation.Op) bool { return o.HasAnswer() && o.Process >= 0 && o.Return < deletions[0].Call }) != nil
}

// isOnlyCreated reports whether a partition is never deleted, and has a creation whose success must be verified.
func isOnlyCreated(part []*operation.Op) bool {
	return first(part, mayDelete) == nil && first(part, provesAbsence) != nil
}

// provesAbsence reports whether o is a creation that would have been refused if the topic had existed.
func provesAbsence(o *operation.Op) bool { return o.Ask.Exclusive && succeeded(o) }

// add adds the requests of a partition. Its creations count unless another partition's do, which they would repeat.
func (t *topic) add(p op.Partition, part []*operation.Op) {
	if first(t.admin, isCreation) == nil {
		t.admin = append(t.admin, filter(part, (*operation.Op).ManagesTopic)...)
		slices.SortStableFunc(t.admin, byCall)
	}
	t.parts = append(t.parts, t.newPartition(p, filter(part, func(o *operation.Op) bool { return !o.ManagesTopic() })))
	t.work += workPerOp * len(part)
}

// attempt is the result of one schedule.
type attempt struct {
	lives []*Life
	// wrong is the earliest reply that contradicts the schedule, or nil.
	wrong *operation.Op
	// surplus is set if the schedule cannot explain a creation.
	surplus bool
}

func (a *attempt) hasProblem() bool {
	return slices.ContainsFunc(a.lives, func(l *Life) bool { return l.Problem != nil })
}

// explainsMore reports whether a is a better account of the history than b.
func (a *attempt) explainsMore(b *attempt) bool {
	if a.surplus != b.surplus {
		return b.surplus
	}
	return returnOf(a.wrong) > returnOf(b.wrong) || a.wrong == nil && !a.hasProblem()
}

// split returns the lives of all partitions. A long delay never gives a pass, so it is tried only after every schedule has failed.
func (t *topic) split(ctx context.Context) ([]*Life, error) {
	known, open := t.deletions()
	work, mayFail := t.work, func(l *Life) bool { return l.Basis != Tentative }
	best, err := t.bestAttempt(ctx, known, open, len(open) == 0)
	if err == nil && best.wrong != nil && t.Lags && !t.PassOnly && len(open) > 0 && slices.ContainsFunc(best.lives, mayFail) {
		t.work = work
		best, err = t.bestAttempt(ctx, known, open, true)
	}
	if err != nil {
		return nil, err
	}
	return best.lives, nil
}

// bestAttempt tries the outcomes of the unanswered deletions until one schedule explains every reply. It changes one outcome
// at a time, and continues from the schedule that explains most. With slow, a slow broker may explain them.
func (t *topic) bestAttempt(ctx context.Context, known []deletion, open [][]deletion, slow bool) (*attempt, error) {
	queue := [][]int{make([]int, len(open))}
	queued := map[string]bool{fmt.Sprint(queue[0]): true}
	var best *attempt
	for tried := 0; len(queue) > 0 && (tried == 0 || tried < maxSchedules && t.maySearch(ctx)); tried++ {
		choice := queue[0]
		deletions := slices.Clone(known)
		for n, outcomes := range open {
			if d := outcomes[choice[n]]; d.from != never {
				deletions = append(deletions, d)
			}
		}
		a, err := t.try(ctx, t.newSchedule(deletions), len(open) > 0, slow)
		if err != nil {
			return nil, err
		}
		if best == nil || a.explainsMore(best) {
			best = a
			queue = append(neighbours(choice, open, returnOf(a.wrong), queued), queue[1:]...)
		} else if queue = queue[1:]; len(queue) < maxSchedules {
			queue = append(queue, neighbours(choice, open, returnOf(a.wrong), queued)...)
		}
		if best.wrong == nil && (slow || !best.hasProblem()) {
			break
		}
	}
	if len(open) > 0 {
		best.qualify(len(queue) == 0, open[0][0].request)
	}
	return best, nil
}

func (t *topic) maySearch(ctx context.Context) bool { return t.work > 0 && ctx.Err() == nil }

// neighbours returns, and marks as queued, the choices that differ from one in a single outcome. The deletions that come
// last before the time of a wrong reply are changed first.
func neighbours(choice []int, open [][]deletion, wrong int64, queued map[string]bool) (before [][]int) {
	var after [][]int
	for n, outcomes := range slices.Backward(open) {
		for k := 0; k < len(outcomes) && len(before)+len(after) < maxSchedules; k++ {
			next := slices.Clone(choice)
			next[n] = k
			switch key := fmt.Sprint(next); {
			case queued[key]:
			case outcomes[k].request.Call < wrong:
				before, queued[key] = append(before, next), true
			default:
				after, queued[key] = append(after, next), true
			}
		}
	}
	return append(before, after...)
}

// qualify records that the attempt rests on chosen outcomes, such as that of the given deletion.
func (a *attempt) qualify(triedAll bool, unanswered *operation.Op) {
	for _, l := range a.lives {
		if a.wrong != nil && triedAll {
			l.Basis = max(l.Basis, Exhausted)
			continue
		}
		l.Basis = Tentative
		if l.Problem != nil && l.Problem.Kind == ServedWhileAbsent {
			l.Problem = &Problem{Kind: SearchLimit, Reply: l.Problem.Reply, Deletion: unanswered}
		}
	}
}

// try splits each partition under one schedule. With compared, it also checks the lives that leave no choice.
func (t *topic) try(ctx context.Context, s schedule, compared, slow bool) (*attempt, error) {
	a := &attempt{surplus: s.surplus != nil}
	for _, p := range t.parts {
		x := t.assign(ctx, s, p, false, compared)
		if x.refutation != nil {
			x.present(ctx)
		}
		if x.wrong != nil && slow && !t.PassOnly && slices.ContainsFunc(s.epochs[1:], t.lags) {
			x = x.orSlow(ctx, t.assign(ctx, s, p, true, true))
		}
		lives, err := x.lives(ctx)
		if err != nil {
			return nil, err
		}
		a.lives = append(a.lives, lives...)
		if returnOf(x.wrong) < returnOf(a.wrong) {
			a.wrong = x.wrong
		}
	}
	t.checkAdmin(s, a)
	return a, nil
}
