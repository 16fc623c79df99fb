package kafkaapi

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/model/op"
)

// deletion is the part of a DeleteRecords request for one partition.
type deletion struct {
	target
	cutoff, start op.Offset
	err           error
}

// deleteRecords handles DeleteRecords with one log entry per partition. The replica validates the
// cutoff offset when it applies that entry. If a request names a partition twice, the last cutoff
// counts, as in Kafka.
func (r *request) deleteRecords(req *kmsg.DeleteRecordsRequest, resp *kmsg.DeleteRecordsResponse) {
	var all, valid []*deletion
	byName := map[partition]*deletion{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			name := partition{t.Topic, p.Partition}
			if byName[name] == nil {
				d := &deletion{target: target{partition: name}, err: errInternalTopic}
				if t.Topic != OffsetsTopic {
					d.target, d.err = r.resolve(name)
				}
				if d.err == nil {
					valid = append(valid, d)
				}
				byName[name], all = d, append(all, d)
			}
			byName[name].cutoff = op.Offset(p.Offset)
		}
	}
	ctx, cancel := withTimeout(r.ctx, req.TimeoutMillis)
	defer cancel()
	concurrently(valid, func(d *deletion) {
		reply, err := outcome(r.submit(d.target, &op.Request{Kind: op.DeleteRecords, At: op.Position{Offset: d.cutoff}, Bare: true}).Wait(ctx))
		d.start, d.err = reply.Position.Offset, err
	})

	position := map[string]int{} // of each topic in the response
	for _, d := range all {
		if _, ok := position[d.topic]; !ok {
			position[d.topic] = len(resp.Topics)
			resp.Topics = append(resp.Topics, kmsg.DeleteRecordsResponseTopic{Topic: d.topic})
		}
		if d.err != nil {
			d.start = -1
		}
		t := &resp.Topics[position[d.topic]]
		t.Partitions = append(t.Partitions, kmsg.DeleteRecordsResponseTopicPartition{Partition: d.index, LowWatermark: int64(d.start), ErrorCode: codeOf(d.err)})
	}
}
