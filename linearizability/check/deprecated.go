package check

import (
	"context"

	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Check returns the overall verdict and the results sorted by partition. It returns an error
// only if an HTML timeline could not be written.
//
// Deprecated: Use History.
func Check(ctx context.Context, ops []history.Op, o Options) (verdict.Result, []Result, error) {
	var all []Result
	for _, p := range history.Partitions(ops) {
		all = append(all, checkPartition(ctx, p, model.Convert(Operations(ops, p)), o))
	}
	return Total(all), all, o.writePages(all)
}

// Operations selects the operations of a partition that may have taken effect.
//
// Deprecated: Use operation.ByPartition.
func Operations(ops []history.Op, partition op.Partition) []model.Operation {
	selected := func(o *history.Op) bool { return o.Request.Partition == partition && o.Outcome != operation.NoEffect }
	n := 0
	for i := range ops {
		if selected(&ops[i]) {
			n++
		}
	}
	out := make([]model.Operation, 0, n)
	for i := range ops {
		o := &ops[i]
		if !selected(o) {
			continue
		}
		m := model.Operation{Client: o.Process, Request: o.Request, Call: o.Call, Return: o.Return, Line: o.Line, Again: o.Again, Partial: o.Partial}
		if o.Outcome == operation.Answered {
			m.Reply = o.Reply
		} else if o.Outcome == operation.Accepted && o.Request.Expected == nil {
			m.Promise = o.Reply // not for a conditional purge, which may have no effect
		}
		out = append(out, m)
	}
	return out
}
