package contract

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/internal/lifecycle"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Resolve returns the history in the form that the contract checks, to which the partitions of Report.Resolved refer. Each life
// of a topic that is deleted is a partition of its own, and under kafka the start and the end in the reply to a poll are
// operations. The result is h itself if that changes nothing. The errors are those of Judge, which calls Resolve.
func (c *Contract) Resolve(ctx context.Context, h *History) (*History, error) {
	return c.resolve(ctx, h, false)
}

// resolve is Resolve. With passOnly, the result shows only whether the history passes.
func (c *Contract) resolve(ctx context.Context, h *History, passOnly bool) (*History, error) {
	if h.resolved || !slices.ContainsFunc(h.Foreign, c.needsResolving) {
		return h, nil
	}
	rules, ops, err := c.prepare(h)
	if err != nil {
		return nil, err
	}
	deadline, err := c.deletionDeadline(h)
	if err != nil {
		return nil, err
	}
	out := *h
	out.Foreign, out.resolved = c.withPollBounds(ops), true
	lives, err := splitByRules(ctx, lifecycle.History{
		Behaviour: c.deletion, Availability: h.Availability, Ops: out.Foreign, Rules: rules, Excerpt: h.Excerpt, TopicOf: h.source.TopicName,
		Deadline: deadline, Promised: c.MaxPurgeDelay != "", PassOnly: passOnly,
	})
	switch {
	case err != nil:
		deletion := ops[slices.IndexFunc(ops, func(o operation.Op) bool { return o.DeletesTopic() })]
		file, line := h.Locate(deletion.Line)
		return nil, &foreign.Error{File: file, Line: line, Column: deletion.Column, Err: err}
	case len(lives) > 0:
		out.separate(lives)
		out.Readings = slices.Concat(out.Readings, out.readingsOfLives(), c.readingOfDelay(&out))
	case len(out.Foreign) == len(ops):
		return h, nil
	}
	return &out, nil
}

// splitByRules is lifecycle.Split, with each topic under its own allowances and the rules that its operations imply.
func splitByRules(ctx context.Context, h lifecycle.History) (map[op.Partition][]*lifecycle.Life, error) {
	if !slices.ContainsFunc(h.Ops, func(o operation.Op) bool { return o.ManagesTopic() }) {
		return nil, nil
	}
	byTopic := map[string]broker.Rules{}
	for i := range h.Ops {
		topic := h.TopicOf(h.Ops[i].Partition)
		rules, known := byTopic[topic]
		if !known {
			rules = h.Rules.With(true, allowancesOf(&h.Ops[i])...)
		}
		byTopic[topic] = rules.ImpliedBy(h.Ops[i : i+1])
	}
	groups, rulesOf, all := map[string][]operation.Op{}, map[string]broker.Rules{}, map[op.Partition][]*lifecycle.Life{}
	nameOf := map[string]string{}
	for _, o := range h.Ops {
		topic := h.TopicOf(o.Partition)
		if rules := byTopic[topic]; nameOf[topic] == "" {
			nameOf[topic] = fmt.Sprint(o.Under().Allow, rules.Holes, rules.OtherWriters, rules.Compacts())
			rulesOf[nameOf[topic]] = rules
		}
		if o.F != operation.EndTransaction { // a coordinator answers it, whatever has become of the topic
			groups[nameOf[topic]] = append(groups[nameOf[topic]], o)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		some := h
		some.Ops, some.Rules = groups[name], rulesOf[name]
		lives, err := lifecycle.Split(ctx, &some)
		if err != nil {
			return nil, err
		}
		maps.Copy(all, lives)
	}
	return all, nil
}

func (c *Contract) needsResolving(o operation.Op) bool {
	return o.ManagesTopic() || c.checksBoundsOf(&o)
}

// reportsBounds reports whether o is a successful poll whose reply has the log's start or end.
func reportsBounds(o *operation.Op) bool {
	return o.F == operation.Poll && o.HasAnswer() && o.Answer.Code == op.OK && (o.Answer.Start != nil || o.Answer.End != nil)
}

func (c *Contract) checksBoundsOf(o *operation.Op) bool {
	return c.id == operation.Kafka && reportsBounds(o)
}

// withPollBounds turns the bounds in the reply to each poll into queries of the same duration, because Kafka reads each
// bound and the records at different instants (Partition.readRecords). It does not change ops.
func (c *Contract) withPollBounds(ops []operation.Op) []operation.Op {
	if !slices.ContainsFunc(ops, func(o operation.Op) bool { return c.checksBoundsOf(&o) }) {
		return ops
	}
	var out []operation.Op
	for _, o := range ops {
		var bounds [2]*int64
		if c.checksBoundsOf(&o) {
			bounds = [2]*int64{o.Answer.Start, o.Answer.End}
			o.Answer.Start, o.Answer.End = nil, nil
		}
		out = append(out, o)
		for n, which := range [2]op.Which{op.EarliestOffset, op.LatestOffset} {
			if bounds[n] != nil && *bounds[n] >= 0 {
				o.F, o.Before, o.FromStart = operation.ListOffsets, nil, false
				o.Ask = operation.Ask{Which: which, OfPoll: true}
				o.Answer = operation.Answer{Position: operation.At(*bounds[n])}
				out = append(out, o)
			}
		}
	}
	return out
}

// separate replaces partitions by their lives. The first life keeps the number, and the others get the lowest free ones.
func (h *History) separate(lives map[op.Partition][]*lifecycle.Life) {
	var ops []operation.Op
	used, ends := map[op.Partition]bool{}, map[op.Partition][]operation.Op{}
	for _, o := range h.Foreign {
		used[o.Partition] = true
		if lives[o.Partition] == nil {
			ops = append(ops, o)
		} else if o.F == operation.EndTransaction {
			ends[o.Partition] = append(ends[o.Partition], o)
		}
	}
	h.lives, h.lifeNames = map[op.Partition]*lifecycle.Life{}, map[op.Partition]string{}
	free := op.Partition(0)
	for _, p := range slices.Sorted(maps.Keys(lives)) {
		for n, life := range lives[p] {
			number := p
			if n > 0 {
				for used[free] {
					free++
				}
				number, used[free] = free, true
				h.lifeNames[number] = fmt.Sprintf("%s#%d", h.PartitionName(p), n+1)
			}
			for len(ends[p]) > 0 && (life.Next == nil || ends[p][0].Call < life.Next.Call) {
				life.Ops, ends[p] = append(life.Ops, ends[p][0]), ends[p][1:]
			}
			for _, o := range life.Ops {
				o.Partition = number
				ops = append(ops, o)
			}
			h.lives[number], life.Ops = life, nil
		}
	}
	slices.SortStableFunc(ops, func(a, b operation.Op) int {
		if h.Format == foreign.CSV {
			return cmp.Compare(a.Line, b.Line)
		}
		return cmp.Compare(a.Call, b.Call)
	})
	h.Foreign = ops
}

// topicName returns the topic of a partition or of a life, or "" if the history names none.
func (h *History) topicName(p op.Partition) string {
	return h.source.TopicName(h.RecordedPartition(p))
}
