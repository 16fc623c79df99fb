package broker

import (
	"cmp"
	"slices"

	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Kafka answers a Fetch with the whole batch that holds its offset, even if a part of that batch has been deleted. The
// client drops the records before the offset, and this file does the same for a history that has recorded them.

// origin is the append of a record, and the record's index in it.
type origin struct {
	*operation.Op
	nth int64
}

// WithoutBatchHeads removes from each poll the records that precede its offset in one batch. It does not change ops.
func WithoutBatchHeads(ops []operation.Op) []operation.Op {
	var origins map[op.Payload]origin
	var out []operation.Op
	for i := range ops {
		o := &ops[i]
		if o.F != operation.Poll || o.Ask.Strategy != op.AtOffset || !request.Granted(o) || len(o.Answer.Records) == 0 {
			continue
		}
		first := cmp.Or(o.Answer.Records[0].At, o.Answer.Position)
		if first != nil && first.Offset >= o.Ask.At.Offset {
			continue
		}
		if origins == nil {
			origins = originsOf(ops)
		}
		if n := batchHead(o, origins); n > 0 {
			if out == nil {
				out = slices.Clone(ops)
			}
			dropHead(&out[i], n)
		}
	}
	if out == nil {
		return ops
	}
	return out
}

func originsOf(ops []operation.Op) map[op.Payload]origin {
	origins := map[op.Payload]origin{}
	for i := range ops {
		if o := &ops[i]; o.F == operation.Append && o.Outcome != operation.NoEffect && (request.Granted(o) || !request.Answered(o)) {
			for k, payload := range o.Ask.Payloads {
				if earlier, ok := origins[payload]; !ok || !request.Granted(earlier.Op) {
					origins[payload] = origin{o, int64(k)}
				}
			}
		}
	}
	return origins
}

// batchHead returns how many records of a poll precede its offset, or 0 unless they can be in the batch that holds it. A
// producer may put several appends into one batch, but only while none of them has been acknowledged.
func batchHead(poll *operation.Op, origins map[op.Payload]origin) int {
	records, from := poll.Answer.Records, poll.Ask.At.Offset
	n, covered := 0, false
	for ; n < len(records); n++ {
		source := origins[records[n].Payload]
		at, acknowledged := offsetIn(poll, n), int64(offsets.Unknown)
		if source.Op != nil && source.Answer.Position != nil {
			acknowledged = source.Answer.Position.Offset + source.nth
		}
		if at == offsets.Unknown {
			at = acknowledged
		}
		if at >= from {
			break
		}
		if at == offsets.Unknown || acknowledged != offsets.Unknown && acknowledged != at {
			return 0
		}
		covered = source.Op != nil && at-source.nth+int64(len(source.Ask.Payloads)) > from
	}
	last := n // a record of the batch that holds the offset
	if covered {
		last-- // compaction may have removed the rest
	}
	if last == len(records) {
		return 0
	}
	holder := origins[records[last].Payload]
	for _, r := range records[:n] {
		if source := origins[r.Payload]; (source.Op == nil) != (holder.Op == nil) || source.Op != nil && source.Return < holder.Call {
			return 0
		}
	}
	return n
}

// offsetIn returns the offset that a poll reports for a record, if the log has no gaps.
func offsetIn(poll *operation.Op, k int) int64 {
	if at := poll.Answer.Records[k].At; at != nil {
		return at.Offset
	}
	if first := cmp.Or(poll.Answer.Records[0].At, poll.Answer.Position); first != nil {
		return first.Offset + int64(k)
	}
	return offsets.Unknown
}

// dropHead removes the first n records of a poll. They may have counted towards its max.
func dropHead(poll *operation.Op, n int) {
	a := &poll.Answer
	rest := append([]operation.Record{}, a.Records[n:]...)
	if len(rest) > 0 && rest[0].At == nil && offsetIn(poll, n) != offsets.Unknown {
		rest[0].At = operation.At(offsetIn(poll, n))
	}
	if limit := request.Limit(poll); poll.Ask.Max != nil && len(rest) < limit && len(a.Records) >= limit {
		poll.Ask.Max = new(uint32(max(len(rest), 1)))
	}
	a.Position, a.Records = nil, rest
}
