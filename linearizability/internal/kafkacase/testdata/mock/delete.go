package main

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/internal/kafkacase/testdata/mock/batch"
)

func deleteRecords(req *kmsg.DeleteRecordsRequest) kmsg.Response {
	var failed int16 // the first error of any partition
	var count int64
	for _, t := range req.Topics {
		for _, ask := range t.Partitions {
			_, code := validate(find(t.Topic, ask.Partition), ask.Offset)
			if is("panic") || is("unknown-fatal") && code == unknown {
				return nil
			}
			failed, count = cmp.Or(failed, code), count+1
		}
	}
	peak("partitions in a DeleteRecords", count)

	resp := new(kmsg.DeleteRecordsResponse)
	for _, t := range req.Topics {
		answers := kmsg.DeleteRecordsResponseTopic{Topic: t.Topic}
		for _, ask := range t.Partitions {
			p, low := find(t.Topic, ask.Partition), int64(-1)
			cutoff, code := validate(p, ask.Offset)
			if is("sibling-fails") {
				code = cmp.Or(code, failed)
			}
			switch {
			case code == 0 && is("old-version") && req.Version < 2:
				low, code = p.delete(min(cutoff+1, p.end()), ask.Offset)
			case code == 0:
				low, code = p.delete(cutoff, ask.Offset)
			case is("error-watermark"):
				low = cmp.Or(p, &partition{}).start
			}
			answers.Partitions = append(answers.Partitions,
				kmsg.DeleteRecordsResponseTopicPartition{Partition: ask.Partition, LowWatermark: low, ErrorCode: code})
		}
		resp.Topics = append(resp.Topics, answers)
	}
	return resp
}

// deletedFrom holds the topics that have had a DeleteRecords.
var deletedFrom = map[string]bool{}

func isFirstDeletion(req kmsg.Request) bool {
	ask, ok := req.(*kmsg.DeleteRecordsRequest)
	if !ok || deletedFrom[ask.Topics[0].Topic] {
		return false
	}
	deletedFrom[ask.Topics[0].Topic] = true
	return true
}

// validate resolves a requested offset to the new start, or to an error code.
func validate(p *partition, offset int64) (cutoff int64, code int16) {
	switch {
	case p == nil:
		return 0, unknown
	case is("sql-error"):
		return 0, kerr.UnknownServerError.Code
	case p.topic.compactOnly && !is("compact-accepted"):
		return 0, kerr.PolicyViolation.Code
	case offset == -1 && !is("minus-one"):
		return p.end(), 0
	case offset < -1 && !is("negative"), offset > p.end() && !is("beyond-end"):
		return 0, kerr.OffsetOutOfRange.Code
	case is("below-start"):
		return offset, 0
	}
	return min(max(offset, p.start), p.end()), 0
}

// delete carries out a valid deletion; raw is the offset as the request gave it.
func (p *partition) delete(cutoff, raw int64) (low int64, code int16) {
	peak("records in a deletion", cutoff-p.start)
	switch {
	case cutoff == p.start, is("start-not-stored"):
		return cutoff, 0
	case is("large-times-out") && cutoff-p.start > 10000:
		return -1, kerr.RequestTimedOut.Code
	}
	p.cut(cutoff, raw)
	for _, q := range p.topic.partitions {
		if is("all-partitions") && cutoff > q.start {
			q.cut(min(cutoff, q.end()), raw)
		}
		if is("own-commits") && q == p || is("sibling-commits") && q != p {
			clear(q.commits)
		}
	}
	if other := p.topic.previous; is("other-topic") && other != nil {
		q := other.partitions[0]
		q.cut(max(q.start, min(cutoff, q.end())), raw)
	}
	if is("producer-state") {
		clear(p.stored)
	}
	census["effective deletions"]++
	if is("error-after-commit") && census["effective deletions"]%5 == 0 {
		return -1, kerr.UnknownServerError.Code
	}
	return cutoff, 0
}

// cut moves the start, prunes the time index, and removes the batches below the start.
func (p *partition) cut(cutoff, raw int64) {
	p.start = cutoff
	if is("time-index-raw") {
		p.timeFloor = max(p.timeFloor, raw)
	} else if !is("time-index") {
		p.timeFloor = cutoff
	}
	p.batches = slices.DeleteFunc(p.batches, func(b kmsg.RecordBatch) bool {
		switch {
		case is("wrong-range"):
			return b.FirstOffset >= cutoff
		case is("straddle"), is("compressed-straddle") && b.Attributes&batch.Codec != 0, is("zstd-straddle") && b.Attributes&batch.Codec == batch.Zstd:
			return b.FirstOffset < cutoff
		}
		return after(b) <= cutoff
	})
}

// inTransaction returns the partitions of a producer's open transaction, in sorted order.
func inTransaction(producer int64) (found []*partition) {
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		for _, p := range topics[name].partitions {
			if _, ok := p.open[producer]; ok {
				found = append(found, p)
			}
		}
	}
	return found
}

// lockRows imitates a SQL transaction that locks each partition's watermark row until it commits.
// Only the modes deadlock and blocks-produce use it.
func lockRows(req kmsg.Request) (unlock func()) {
	if !is("deadlock") && !is("blocks-produce") {
		return func() {}
	}
	var rows []*partition
	var work time.Duration
	add := func(p *partition) {
		if p != nil && !slices.Contains(rows, p) {
			rows = append(rows, p)
		}
	}
	mu.Lock()
	switch req := req.(type) {
	case *kmsg.EndTxnRequest:
		rows = inTransaction(req.ProducerID)
	case *kmsg.ProduceRequest:
		add(find(req.Topics[0].Topic, req.Topics[0].Partitions[0].Partition))
	case *kmsg.DeleteRecordsRequest:
		for _, t := range req.Topics {
			for _, ask := range t.Partitions {
				p := find(t.Topic, ask.Partition)
				if cutoff, code := validate(p, ask.Offset); code == 0 && is("blocks-produce") {
					work += time.Duration(cutoff-p.start) * 200 * time.Microsecond
				}
				add(p)
			}
		}
	}
	mu.Unlock()
	if is("blocks-produce") {
		rows = rows[:min(1, len(rows))] // one lock cannot deadlock
	}
	for i, p := range rows {
		if i > 0 {
			time.Sleep(50 * time.Millisecond) // the work on the previous partition
		}
		p.row.Lock()
	}
	time.Sleep(work)
	return func() {
		for _, p := range rows {
			p.row.Unlock()
		}
	}
}
