package foreign

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// The checker needs a topic that was deleted and created again as another partition, whose first operation is the
// recreate-topic. This file brings a history into that form if it keeps the partition's number.

// maxCopies limits the operations that the re-creations of a history may add to it.
const maxCopies = 1 << 18

// separateRecreations moves the operations that follow a re-creation to a new partition.
func (r *Reader) separateRecreations(ops []operation.Op) ([]operation.Op, error) {
	if !slices.ContainsFunc(ops, func(o operation.Op) bool { return o.F == operation.RecreateTopic }) {
		return ops, nil
	}
	recreations := r.recreationsInPlace(ops)
	if len(recreations) == 0 {
		return ops, nil
	}
	s := splitter{Reader: r, used: map[op.Partition]bool{}, limit: len(ops) + maxCopies, errors: r.errorReplies()}
	for i := range ops {
		s.used[ops[i].Partition] = true
	}
	if r.source.topics == nil {
		r.source.topics = map[op.Partition]string{}
	}
	lives := map[op.Partition][]life{}
	for _, p := range slices.Sorted(maps.Keys(recreations)) {
		if lives[p] = s.livesOf(p, recreations[p]); len(s.out) > s.limit {
			return nil, s.tooMany(recreations[p][0])
		}
	}
	for i := range ops {
		switch o := &ops[i]; {
		case lives[o.Partition] == nil:
			s.out = append(s.out, *o)
		case o.F != operation.RecreateTopic || o.Outcome == operation.NoEffect:
			s.assign(*o, lives[o.Partition])
		}
		if len(s.out) > s.limit {
			return nil, s.tooMany(&ops[i])
		}
	}
	slices.SortStableFunc(s.out, func(a, b operation.Op) int {
		if r.format == CSV {
			return cmp.Compare(a.Line, b.Line)
		}
		return cmp.Compare(a.Call, b.Call)
	})
	r.notes.recreated = true
	return s.out, nil
}

// recreationsInPlace returns, by call, the re-creations of each partition whose number outlives one. A partition without
// any has those of its topic's lowest such partition, because a topic is deleted as a whole.
func (r *Reader) recreationsInPlace(ops []operation.Op) map[op.Partition][]*operation.Op {
	byCall := make([]*operation.Op, len(ops))
	for i := range ops {
		byCall[i] = &ops[i]
	}
	slices.SortStableFunc(byCall, func(a, b *operation.Op) int { return cmp.Compare(a.Call, b.Call) })
	own, inPlace, firstReply := map[op.Partition][]*operation.Op{}, map[op.Partition]bool{}, map[op.Partition]int64{}
	deleting := map[op.Partition]*operation.Op{}
	for _, o := range byCall {
		p, open := o.Partition, deleting[o.Partition]
		switch first, seen := firstReply[p]; {
		case o.Outcome == operation.NoEffect:
		case o.F == operation.CreateTopic && open != nil && r.topicDeletions[open.Line] && succeeded(o):
			open.Outcome, open.Return = operation.Answered, o.Return
			delete(deleting, p)
		case o.F == operation.RecreateTopic && open == nil:
			inPlace[p] = inPlace[p] || r.topicDeletions[o.Line] || own[p] != nil || seen && first < o.Call
			if own[p] = append(own[p], o); r.topicDeletions[o.Line] || !succeeded(o) {
				o.Outcome, o.Answer, o.Return, deleting[p] = operation.Unknown, operation.Answer{}, operation.Never, o
			}
		case o.F == operation.RecreateTopic && succeeded(o) && !r.topicDeletions[o.Line]:
			open.Outcome, open.Return, inPlace[p] = operation.Answered, o.Return, true
			delete(deleting, p)
		case o.HasAnswer() && o.Process >= 0 && (!seen || o.Return < first):
			firstReply[p] = o.Return
		}
	}
	result, ofTopic := map[op.Partition][]*operation.Op{}, map[string][]*operation.Op{}
	for _, p := range slices.Backward(slices.Sorted(maps.Keys(own))) {
		if inPlace[p] {
			result[p], ofTopic[r.source.TopicName(p)] = own[p], own[p]
		}
	}
	for _, o := range byCall {
		if shared := ofTopic[r.source.TopicName(o.Partition)]; shared != nil && own[o.Partition] == nil {
			result[o.Partition] = shared
		}
	}
	return result
}

func succeeded(o *operation.Op) bool {
	return o.Outcome == operation.Answered && o.Answer.Code == op.OK
}

// life is one creation of a topic's partition.
type life struct {
	partition op.Partition
	// The life began at some time from begins to certain.
	begins, certain int64
}

// splitter builds the history in which each life is a partition.
type splitter struct {
	*Reader
	out    []operation.Op
	used   map[op.Partition]bool
	next   op.Partition // no lower number is free
	limit  int
	errors map[int]ErrorReply
}

func (s *splitter) tooMany(o *operation.Op) error {
	return s.errorAt(o.Line, o.Column, "the re-creations of topics need more than the limit of %d copies of requests; check a shorter history", maxCopies)
}

// livesOf gives a number and a name to each life of a partition, and adds the re-creation with which it begins.
func (s *splitter) livesOf(p op.Partition, recreations []*operation.Op) []life {
	lives := []life{{partition: p}}
	for _, o := range recreations {
		for s.used[s.next] {
			s.next++
		}
		s.used[s.next], lives = true, append(lives, life{s.next, o.Call, o.Return})
		s.source.topics[s.next] = s.source.TopicName(p)
		s.source.partitions[int(s.next)] = fmt.Sprintf("%s#%d", s.source.PartitionName(p), len(lives))
		s.out = append(s.out, *o)
		s.out[len(s.out)-1].Partition = s.next
	}
	return lives
}

// assign adds an operation to each life that it may have reached. If that is not certain, the reply of a read is ignored,
// and a write gets an unknown outcome. A write that timed out may reach any later life.
func (s *splitter) assign(o operation.Op, lives []life) {
	end := o.Return
	if reply, ok := s.errors[o.Line]; ok {
		end = min(end, reply.Returned)
	}
	first := sort.Search(len(lives), func(n int) bool { return lives[n].certain >= o.Call }) - 1
	last := sort.Search(len(lives), func(n int) bool { return lives[n].begins > end }) - 1
	switch {
	case first >= last || o.Outcome == operation.NoEffect:
		last = first
	case lives[last].certain == operation.Never && lives[last].begins < o.Call:
		first = last // the checker leaves a reply undecided if the topic was not created again
	case o.F == operation.CreateTopic:
		return
	case o.Writes():
		if o.HasAnswer() {
			s.notes.count(overlappingReplies)
		}
		o.Outcome, o.Answer, o.Return = operation.Unknown, operation.Answer{}, operation.Never
	default:
		if o.HasAnswer() {
			s.notes.count(overlappingReplies)
		}
		o.Outcome, o.Answer, last = operation.NoEffect, operation.Answer{}, first
	}
	for _, l := range lives[first : last+1] {
		o.Partition = l.partition
		s.out = append(s.out, o)
	}
}
