package contract

import (
	"cmp"
	"slices"
	"sync"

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
	rules.RemovedBefore = t.created[t.topicName(part[0].Partition)]
	if life := t.lives[part[0].Partition]; life != nil {
		rules.Placed = true
		rules.MayLackAppends = life.Next != nil && t.written[life.Partition] || life.Exists == operation.Never
		rules.MayLackReads = life.Next != nil && t.read[life.Partition] && !onlyEmptyPolls(part, life.Next.Call)
		if life.Next != nil {
			rules.RemovedBefore = operation.Never
		}
	}
	expectsReply := func(o operation.Op) bool { return o.F == operation.Append && !o.Ask.NoReply }
	if t.stores && !slices.ContainsFunc(part, expectsReply) {
		rules.MayLackAppends = true
	}
	return problem.New(t.Excerpt.Weaken(rules, part))
}
