package contract

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/check"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/operation"
)

// A recording lacks the requests of a client that connects to the broker itself. On the wire, such a removal or commit
// is the same as the broker's loss, so the broker is blamed. Package foreign recognizes the records of such a client.

// maxOtherWriters limits the partitions that a report names for their other writers.
const maxOtherWriters = 100

// doubtLoss leaves a loss undecided if the records of other writers may have displaced the message. The history has
// neither their keys nor their sizes.
func (t *topology) doubtLoss(r *check.Result, p *problem.Partition) {
	displaces := p.Compacts() || t.source.HasSizeLimit(t.RecordedPartition(r.Partition))
	onlyLosses := len(r.Violations) > 0 && !slices.ContainsFunc(r.Violations, func(v check.Violation) bool { return v.Class != broker.LostAppend })
	if p.OtherWriters && displaces && onlyLosses {
		leaveUndecided(r, check.Property, "a record is missing, and the records of another writer may have displaced it by their key or their size")
	}
}

// listOtherWriters names the partitions to which a client outside the recording has written.
func (h *History) listOtherWriters(parts [][]operation.Op) []NotJudged {
	var names []string
	for _, part := range parts {
		if slices.ContainsFunc(part, func(o operation.Op) bool { return o.ReadsOutside() }) {
			names = append(names, excerpt.Name(h.PartitionName(h.RecordedPartition(part[0].Partition))))
		}
	}
	if names == nil {
		return nil
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if more := len(names) - maxOtherWriters; more > 0 {
		names = append(names[:maxOtherWriters], fmt.Sprintf("%d more", more))
	}
	return []NotJudged{{"other writers in " + strings.Join(names, ", "), "no recorded request sent some of the records, so only the reads of those are compared"}}
}
