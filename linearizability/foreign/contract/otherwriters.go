package contract

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/check"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/undecided"
)

// A recording lacks the requests of a client that connects to the broker itself. On the wire, such a removal or commit
// is the same as the broker's loss, so the broker is blamed. Package foreign recognizes the records of such a client.

// maxOtherWriters limits the partitions that a report names for their other writers.
const maxOtherWriters = 100

// doubtLoss leaves a loss undecided if the records of other writers may have displaced the message. The history lacks
// their sizes.
func (t *topology) doubtLoss(r *check.Result, p *problem.Partition) {
	if !p.OtherWriters || len(r.Violations) == 0 {
		return
	}
	bySize := t.source.HasSizeLimit(t.RecordedPartition(r.Partition))
	for _, v := range r.Violations {
		if v.Class != broker.LostAppend || !bySize && !(p.Compacts() && mayBeSuperseded(p.Ops, v)) {
			return
		}
	}
	leaveUndecided(r, check.Property, undecided.MayBeDisplaced.Because("a record is missing, and the records of another writer may have displaced it by their key or their size"))
}

// outsideReads is what the polls of a compacted log show of its other writers.
type outsideReads struct {
	// keys holds those of their records. It has every key whose last record is still in the log, if complete is set.
	keys     map[string]bool
	complete bool
	// start is the highest start of the log, and until the last reply.
	start, until int64
}

// findOutsideReads needs the bounds of each poll as queries; see withPollBounds.
func findOutsideReads(ops []operation.Op) outsideReads {
	x := outsideReads{keys: map[string]bool{}, complete: true}
	var reached, end int64
	for i := range ops {
		o := &ops[i]
		isBound := o.F == operation.ListOffsets && o.Answer.Position != nil
		switch {
		case !o.HasAnswer():
		case isBound && o.Ask.Which == op.EarliestOffset:
			x.start = max(x.start, o.Answer.Position.Offset)
		case isBound && o.Ask.Which == op.LatestOffset:
			end = max(end, o.Answer.Position.Offset)
		case o.F == operation.Poll:
			reached = max(reached, x.addPoll(o))
		}
	}
	x.complete = x.complete && reached >= end
	return x
}

// addPoll returns the offset that the poll has reached.
func (x *outsideReads) addPoll(o *operation.Op) (reached int64) {
	keys := o.Wire().ReadKeys
	for k, record := range o.Answer.Records {
		switch {
		case record.Outside && keys == nil:
			x.complete = false
		case record.Outside:
			x.keys[keys[k]] = true
		}
		if record.At != nil {
			reached = record.At.Offset + 1
		}
	}
	x.until = max(x.until, o.Return)
	return *cmp.Or(o.Answer.ResumeAt, &reached)
}

// mayBeSuperseded reports whether another writer may have written the key of a lost message. The last record of a key
// stays in the log, unless it is a tombstone that expires, or the start passes it.
func mayBeSuperseded(ops []operation.Op, v check.Violation) bool {
	x, cited := findOutsideReads(ops), false
	for i := range ops {
		o := &ops[i]
		if o.F != operation.Append || !slices.ContainsFunc(v.Shown, func(s verdict.Shown) bool { return s.Line == o.Line }) {
			continue
		}
		w := o.Wire()
		switch {
		case slices.ContainsFunc(w.Keys, func(key string) bool { return x.keys[key] }):
			return true
		case w.Compaction == nil || w.Compaction.TombstonesExpire <= x.until:
			return true
		case w.Limited && (o.Answer.Position == nil || o.Answer.Position.Offset < x.start):
			return true
		}
		cited = true
	}
	return !cited || !x.complete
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
