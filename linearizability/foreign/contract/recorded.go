package contract

import (
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// A caller indexes its own history by a report. This file translates the results for a resolved history back to it.

// requestID identifies a recorded request, and each operation that Contract.Resolve derives from it.
type requestID struct {
	line, column, process int
	call                  int64
}

func requestOf(o *operation.Op) requestID { return requestID{o.Line, o.Column, o.Process, o.Call} }

func indexRequests(ops []operation.Op) map[requestID]int {
	indexes := make(map[requestID]int, len(ops))
	for i := range ops {
		indexes[requestOf(&ops[i])] = i
	}
	return indexes
}

// Origins returns, for each operation of resolved, the index of the operation of h from which Contract.Resolve derived it.
func (h *History) Origins(resolved *History) []int {
	indexes, ops := indexRequests(h.Operations()), resolved.Operations()
	origins := make([]int, len(ops))
	for i := range ops {
		origins[i] = indexes[requestOf(&ops[i])]
	}
	return origins
}

// RecordedPartition returns the partition of which p is a life, if h is a result of Contract.Resolve, and otherwise p.
func (h *History) RecordedPartition(p op.Partition) op.Partition {
	if life := h.lives[p]; life != nil {
		return life.Partition
	}
	return p
}

// recordedResults combines results for the partitions of resolved into one for each partition of h that has any.
func (h *History) recordedResults(resolved *History, results []check.Result) (combined []check.Result) {
	if resolved == h {
		return results
	}
	lives := map[op.Partition][]check.Result{}
	for _, r := range results {
		p := resolved.RecordedPartition(r.Partition)
		lives[p] = append(lives[p], r)
	}
	opsOf := partitionFinder(operation.ByPartition(resolved.Operations()))
	for _, part := range operation.ByPartition(h.Operations()) {
		if p := part[0].Partition; lives[p] != nil {
			r := combine(lives[p])
			r.Partition, r.Violations = p, recordedViolations(part, lives[p], opsOf)
			r.Order = recordedOrder(part, lives[p], opsOf)
			combined = append(combined, r)
		}
	}
	return combined
}

// combine returns the first of the worst results, with the counts and the evidence of all.
func combine(lives []check.Result) check.Result {
	total := lives[0]
	for _, r := range lives[1:] {
		if verdict.Worst(total.Verdict, r.Verdict) != total.Verdict {
			total, r = r, total
		}
		total.Operations += r.Operations
		total.Unknown += r.Unknown
		total.Steps += r.Steps
		total.Replies += r.Replies
	}
	if total.Verdict == verdict.Pass {
		total.Evidence, total.Checker = check.TotalEvidence(lives), check.DecidedBy(lives)
	}
	return total
}

// recordedViolations returns the violations of the lives, with indexes into part.
func recordedViolations(part []operation.Op, lives []check.Result, opsOf func(op.Partition) []operation.Op) (all []check.Violation) {
	indexes := indexRequests(part)
	for _, r := range lives {
		for _, v := range r.Violations {
			var support []int32
			for _, i := range v.Support {
				if index, ok := indexes[requestOf(&opsOf(r.Partition)[i])]; ok { // another partition may record the deletion
					support = append(support, int32(index))
				}
			}
			slices.Sort(support)
			v.Support = slices.Compact(support)
			all = append(all, v)
		}
	}
	return all
}

// recordedOrder joins the linearizations of the lives, with indexes into part. It returns nil if a life has none.
func recordedOrder(part []operation.Op, lives []check.Result, opsOf func(op.Partition) []operation.Op) []model.Placed {
	indexes := map[requestID]int32{}
	for i, o := range operation.Effective(part) {
		indexes[requestOf(o)] = int32(i)
	}
	order := []model.Placed{}
	for _, r := range lives {
		if r.Order == nil {
			return nil
		}
		ops := operation.Effective(opsOf(r.Partition))
		for _, x := range r.Order {
			if index, ok := indexes[requestOf(ops[x.Index])]; ok && !ops[x.Index].Ask.OfPoll {
				x.Index = index
				order = append(order, x)
			}
		}
	}
	return order
}
