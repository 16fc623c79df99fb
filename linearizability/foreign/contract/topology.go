package contract

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"purgelab/linearizability/foreign"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// topology is what the check of one partition needs to know of the others.
type topology struct {
	*History
	// created holds, by topic, the return of its last recreate-topic that the history records as a partition of its own.
	created map[string]int64
	// recreations holds, by topic, the calls of those requests.
	recreations map[string][]int64
	// single is set if all partitions are creations of one topic's only partition.
	single bool
	// all returns the operations that may have taken effect, by call.
	all func() []*operation.Op
	// firstCalls returns the first call of each process.
	firstCalls func() map[int]int64
	// written and read hold the recorded partitions in some life of which an append succeeded, or a poll returned a message.
	written, read map[op.Partition]bool
	// stores is set if some partition has acknowledged an append, or returned a message.
	stores bool
	// topicDeletions holds, by topic, the requests that may have deleted it.
	topicDeletions map[string][]*operation.Op
	// decisiveOmissions holds the omissions that prevent a pass of the topic that they name.
	decisiveOmissions map[string][]*foreign.Omission
	payloadsRead      func() map[payloadIn]bool
}

func newTopology(h *History, ops []operation.Op) *topology {
	t := &topology{History: h, created: map[string]int64{}, recreations: map[string][]int64{},
		written: map[op.Partition]bool{}, read: map[op.Partition]bool{}}
	t.all = sync.OnceValue(func() []*operation.Op { return sortedByCall(operation.Effective(ops)) })
	t.firstCalls = sync.OnceValue(func() map[int]int64 {
		calls := map[int]int64{}
		for i := range ops {
			calls[ops[i].Process] = min(cmp.Or(calls[ops[i].Process], operation.Never), ops[i].Call)
		}
		return calls
	})
	t.payloadsRead, t.decisiveOmissions, t.topicDeletions = sync.OnceValue(h.findPayloadsRead), map[string][]*foreign.Omission{}, map[string][]*operation.Op{}
	for i := range h.Availability.Omissions {
		if o := &h.Availability.Omissions[i]; o.Undecided && o.Topic != "" {
			t.decisiveOmissions[o.Topic] = append(t.decisiveOmissions[o.Topic], o)
		}
	}
	for _, p := range slices.Sorted(maps.Keys(h.lives)) {
		for _, o := range h.lives[p].Requests {
			if o.DeletesTopic() && mayHaveEffect(o) {
				t.topicDeletions[h.topicName(p)] = append(t.topicDeletions[h.topicName(p)], o)
			}
		}
	}
	partitions, recreations := map[op.Partition]bool{}, 0
	for i := range ops {
		o := &ops[i]
		if o.Outcome == operation.NoEffect {
			continue
		}
		partitions[o.Partition] = true
		t.stores = t.stores || isAcknowledgedAppend(o) || len(o.Answer.Records) > 0
		switch life := h.lives[o.Partition]; {
		case life != nil && len(o.Answer.Records) > 0:
			t.read[life.Partition] = true
		case life != nil && o.F == operation.Append && o.HasAnswer() && o.Answer.Code == op.OK:
			t.written[life.Partition] = true
		case life == nil && o.F == operation.RecreateTopic:
			topic := h.topicName(o.Partition)
			t.created[topic] = max(t.created[topic], o.Return)
			t.recreations[topic] = append(t.recreations[topic], o.Call)
			recreations++
		}
	}
	t.single = len(partitions)-recreations <= 1 && h.lives == nil
	return t
}

func sortedByCall(ops []*operation.Op) []*operation.Op {
	slices.SortStableFunc(ops, func(a, b *operation.Op) int { return cmp.Compare(a.Call, b.Call) })
	return ops
}

// prepare returns the operations of a partition as a problem for the checkers.
func (t *topology) prepare(rules broker.Rules, part []operation.Op) *problem.Partition {
	rules = rules.With(true, allowancesOf(&part[0])...)
	rules.RemovedBefore = t.created[t.topicName(part[0].Partition)]
	if life := t.lives[part[0].Partition]; life != nil {
		rules.Placed = true
		rules.MayLackAppends = life.Next != nil && t.written[life.Partition] || life.Exists == operation.Never
		rules.MayLackReads = life.Next != nil && t.read[life.Partition] && !onlyEmptyPolls(part, life.Next.Call)
		if life.Next != nil {
			rules.RemovedBefore = operation.Never
		}
	}
	mayBeStored := func(o operation.Op) bool {
		_, refused := t.Availability.ErrorReplies[o.Line]
		return o.F == operation.Append && !o.Ask.NoReply && !(refused && o.Outcome == operation.NoEffect)
	}
	if t.Availability.Recorded { // account.go has its rule on evidence
		rules.MayLackAppends, rules.MayLackReads = true, true
	} else if t.stores && !slices.ContainsFunc(part, mayBeStored) {
		rules.MayLackAppends = true
	}
	return problem.New(t.Excerpt.Weaken(rules, part))
}
