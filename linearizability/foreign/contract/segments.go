package contract

import (
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// withSegmentEnds drops the max of each poll that returned fewer records, if a later poll has got what follows them. A
// Fetch reads one segment, and no more bytes than it asks for (LocalLog.read). Without its max, a poll does not claim to
// have reached the end of the log. It does not change ops.
func withSegmentEnds(ops []operation.Op) []operation.Op {
	type place struct {
		partition op.Partition
		offset    int64
	}
	// stopped holds the polls that stopped short of each place.
	stopped := map[place][]int{}
	for i := range ops {
		o := &ops[i]
		n := len(o.Answer.Records)
		if n == 0 || o.Ask.Max == nil || n >= int(*o.Ask.Max) || o.Ask.Strategy == op.Last {
			continue
		}
		if last, known := recordOffset(o, n-1); known {
			if o.Answer.ResumeAt != nil {
				last = max(last, *o.Answer.ResumeAt-1)
			}
			stopped[place{o.Partition, last + 1}] = append(stopped[place{o.Partition, last + 1}], i)
		}
	}
	if len(stopped) == 0 {
		return ops
	}
	// continued holds the last call of a poll that read on from each such place.
	continued := map[place]int64{}
	for i := range ops {
		o := &ops[i]
		readsFrom := func(offset int64) {
			if at := (place{o.Partition, offset}); stopped[at] != nil {
				continued[at] = max(continued[at], o.Call)
			}
		}
		from := o.Ask.At
		for k := range o.Answer.Records {
			if offset, known := recordOffset(o, k); known {
				readsFrom(offset)
				if from != nil && from.Offset < offset { // the poll has passed a gap
					readsFrom(from.Offset)
				}
				from = operation.At(offset + 1)
			}
		}
	}
	ops = slices.Clone(ops)
	for at, polls := range stopped {
		for _, i := range polls {
			if continued[at] > ops[i].Call {
				ops[i].Ask.Max = nil
			}
		}
	}
	return ops
}

// recordOffset returns the offset of record k of a poll, in a log without gaps if the record has none of its own.
func recordOffset(o *operation.Op, k int) (offset int64, known bool) {
	switch a := &o.Answer; {
	case a.Records[k].At != nil:
		return a.Records[k].At.Offset, true
	case a.Position != nil:
		return a.Position.Offset + int64(k), true
	case o.Ask.Strategy == op.AtOffset && o.Ask.At != nil:
		return o.Ask.At.Offset + int64(k), true
	}
	return 0, false
}
