package shrink

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/history"
	"purgelab/model/broker"
	"purgelab/model/operation"
)

// Record loads a history file for shrinking, to be checked against the broker guarantees in c. It
// also returns a function that writes the shrunk history as JSON lines.
func Record(c *contract.Contract, name string, format foreign.Format) (*Recorded, func(io.Writer, *HistoryResult) error, error) {
	h, err := contract.Load(format, name)
	if err != nil {
		return nil, nil, err
	}
	r, write := Of(c, h)
	return r, write, nil
}

// Events prepares the history of a simulated run for shrinking.
func Events(c *contract.Contract, name string, events []history.Event) (*Recorded, error) {
	ops, err := history.Operations(name, events)
	if err != nil {
		return nil, err
	}
	r, _ := Of(c, &contract.History{Path: name, Format: foreign.Purgelab, Foreign: ops})
	return r, nil
}

// Of converts history h into the shrinker's input, to be checked against the broker guarantees in
// c. It also returns a function that writes the shrunk history as JSON lines, including a line that
// states those guarantees.
func Of(c *contract.Contract, h *contract.History) (*Recorded, func(io.Writer, *HistoryResult) error) {
	r, write := asGiven(c, h)
	resolved, err := c.Resolve(context.Background(), h)
	if err != nil || resolved == h { // Judge returns the error
		return r, write
	}
	byLife, writeLife := asGiven(c, resolved)
	r.minimize = func(ctx context.Context, name string, o HistoryOptions) (*HistoryResult, error) {
		named := *byLife
		named.Name = name
		small, err := History(ctx, &named, o)
		if err != nil {
			return nil, err
		}
		return small.asRecorded(h, resolved), nil
	}
	return r, func(w io.Writer, small *HistoryResult) error {
		if small.resolved == nil {
			return write(w, small)
		}
		return writeLife(w, small.resolved)
	}
}

// asRecorded translates a result for resolved, which Contract.Resolve has derived from h, into one for h.
func (r *HistoryResult) asRecorded(h, resolved *contract.History) *HistoryResult {
	out, origins := *r, h.Origins(resolved)
	out.Ops, out.Before, out.resolved = nil, h.Len(), r
	for _, i := range r.Ops {
		out.Ops = append(out.Ops, origins[i])
	}
	slices.Sort(out.Ops)
	out.Ops = slices.Compact(out.Ops)
	out.Result.Partition = resolved.RecordedPartition(r.Result.Partition)
	return &out
}

// asGiven is Of without the split of a deleted topic into its lives.
func asGiven(c *contract.Contract, h *contract.History) (*Recorded, func(io.Writer, *HistoryResult) error) {
	ops := h.Operations()
	r := &Recorded{Name: h.Path}
	for i := range ops {
		o := &ops[i]
		x := Call{Partition: o.Partition, Line: o.Line, Call: o.Call, Return: o.Return}
		if o.F == operation.Append {
			x.Appends = o.Ask.Payloads
		}
		for k := range o.Answer.Records {
			x.Reads = append(x.Reads, o.Answer.Records[k].Payload)
		}
		r.Calls = append(r.Calls, x)
	}
	judge := func(ctx context.Context, left []int, until int64, kind broker.Excerpt) ([]check.Result, error) {
		part := *h
		part.Foreign, part.Excerpt = cut(ops, left, until), kind
		if len(left) < len(ops) || until != operation.Never {
			part.Availability = foreign.Availability{}
		}
		rep, err := c.Judge(ctx, &part, contract.Options{})
		if err != nil {
			return nil, err
		}
		return rep.Partitions, nil
	}
	r.judgeExcerpt = judge
	r.Judge = func(ctx context.Context, left []int, until int64) ([]check.Result, error) {
		return judge(ctx, left, until, h.Excerpt)
	}
	return r, func(w io.Writer, small *HistoryResult) error {
		d, write := c.Declaration(), foreign.Write
		d.Excerpt = string(max(small.excerpt, h.Excerpt))
		if c.IsTimed() || h.HasLimits(small.Result.Partition) {
			write, d.TimeUnit = h.WriteWithTimes, cmp.Or(d.TimeUnit, h.TimeUnit())
		} else {
			d.TimeUnit = "" // the file numbers its events
		}
		return errors.Join(write(w, asOneLife(cut(ops, small.Ops, small.Until))), d.Write(w))
	}
}

// asOneLife rewrites the operations of a partition so that a reader does not split them again at the deletion with which
// they begin. That becomes an instant recreate-topic, and the requests that were sent before it get negative processes.
func asOneLife(ops []operation.Op) []operation.Op {
	i := slices.IndexFunc(ops, func(o operation.Op) bool { return o.DeletesTopic() && o.Outcome != operation.NoEffect })
	if i < 0 {
		return ops
	}
	first := &ops[i]
	if first.F == operation.DeleteTopic || !first.HasAnswer() {
		first.F, first.Outcome, first.Return = operation.RecreateTopic, operation.Answered, first.Call
	}
	for n := range ops {
		if o := &ops[n]; n != i && o.HasAnswer() && o.Process >= 0 && o.Call < first.Return {
			o.Process = -1 - n
		}
	}
	return ops
}

// cut returns the operations with the given indexes, truncated at the given time. It drops the
// operations invoked later, and gives those still in flight an unknown outcome.
func cut(ops []operation.Op, left []int, until int64) []operation.Op {
	var out []operation.Op
	for _, i := range left {
		o := ops[i]
		if o.Call > until {
			continue
		}
		if o.Return > until {
			o.Outcome, o.Return, o.Answer = operation.Unknown, operation.Never, operation.Answer{}
		}
		out = append(out, o)
	}
	return out
}
