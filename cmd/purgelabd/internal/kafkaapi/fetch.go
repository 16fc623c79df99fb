package kafkaapi

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/model/op"
)

const (
	// slowFetch is the time after which a partition stops reading and returns what it has,
	// so that slow storage does not outlast the client's timeout.
	slowFetch = time.Second
	// maxFetchBytes bounds the records of one response.
	maxFetchBytes = 16 << 20
	// fetchCopies is the number of copies of a fetched record in memory: in the builder, in the
	// sealed batch and in the response.
	fetchCopies = 3
)

// fetchedPartition is the progress of a Fetch in one partition.
type fetchedPartition struct {
	target
	offset, next op.Offset // the first record, and the one after those in records
	maxBytes     int
	start, end   op.Offset
	records      batchBuilder
	// diverging, if not nil, is sent in place of records: the offset lies beyond the end of the client's epoch.
	diverging *kmsg.FetchResponseTopicPartitionDivergingEpoch
	err       error
}

// fetch handles a Fetch request. It responds as soon as it has MinBytes of records, a partition has
// an error, a partition has more records than fit in the response, or MaxWaitMillis have passed. It
// opens no incremental fetch session, so clients list all their partitions in every request.
func (r *request) fetch(req *kmsg.FetchRequest, resp *kmsg.FetchResponse) {
	if req.Version >= 7 && req.SessionEpoch > 0 {
		resp.ErrorCode = kerr.FetchSessionIDNotFound.Code
		return
	}
	waiting, cancel := context.WithTimeout(r.reading, min(time.Duration(req.MaxWaitMillis)*time.Millisecond, maxTimeout))
	defer cancel()

	var known []*fetchedPartition
	byName, done := map[partition]*fetchedPartition{}, false
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			name, offset := partition{t.Topic, p.Partition}, op.Offset(p.FetchOffset)
			if byName[name] != nil {
				continue
			}
			f := &fetchedPartition{offset: offset, next: offset, maxBytes: int(p.PartitionMaxBytes)}
			if f.target, f.err = r.resolveAt(name, p.CurrentLeaderEpoch); f.err == nil {
				f.err = r.checkDivergence(f, p.LastFetchedEpoch)
			}
			byName[name] = f
			if f.err == nil && f.diverging == nil {
				known = append(known, f)
			} else {
				done = true
			}
		}
	}
	for total := 0; len(known) > 0; r.awaitRecords(waiting, known) {
		concurrently(known, r.refreshBounds)
		for _, f := range known {
			if f.err == nil {
				total += r.readRecords(f, min(int(req.MaxBytes), maxFetchBytes)-total, total == 0)
			}
			done = done || f.err != nil || f.next < f.end
		}
		if done || total >= int(req.MinBytes) || waiting.Err() != nil {
			break
		}
	}

	for _, t := range req.Topics {
		topic := kmsg.FetchResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			if name := (partition{t.Topic, p.Partition}); byName[name] != nil {
				topic.Partitions = append(topic.Partitions, byName[name].response())
				delete(byName, name)
			}
		}
		resp.Topics = append(resp.Topics, topic)
	}
}

func (r *request) refreshBounds(f *fetchedPartition) {
	bounds, err := r.bounds(r.ctx, f.target)
	if f.start, f.end, f.err = bounds.Start, bounds.End, err; err == nil && (f.offset < f.start || f.next > f.end) {
		f.err = kerr.OffsetOutOfRange
	}
}

// readRecords adds at most room bytes of records to f, and returns the number of bytes added. The
// first record of a response may exceed every limit, so that a consumer always makes progress.
func (r *request) readRecords(f *fetchedPartition, room int, first bool) (added int) {
	room = min(room, f.maxBytes-f.records.size())
	if room <= 0 && !first {
		return 0
	}
	overloaded := false
	reserve := func(n int) bool {
		if first && added == 0 {
			if overloaded = r.lease.Grow(fetchCopies*n) != nil; overloaded {
				return false
			}
		} else if added+n > room || !r.lease.GrowSpare(fetchCopies*n) {
			return false
		}
		added += n
		return true
	}
	began, from := time.Now(), f.next
	err := r.scan(r.ctx, f.target, f.next, f.end, room, func(o op.Offset, record op.Record) (bool, error) {
		ok, err := f.records.add(o, record, reserve)
		if ok {
			f.next = o + 1
		}
		// Check the time only every firstPollRecords records, which is where a poll of slow storage ends.
		late := (f.next-from)%firstPollRecords == 0 && time.Since(began) > slowFetch
		return ok && added < room && !late, err
	})
	if overloaded {
		err = kerr.ReplicaNotAvailable
	}
	if f.next == f.offset { // otherwise return the records; the next Fetch gets the error
		f.err = err
	}
	return added
}

// dropRecords frees the fetched records once the response is encoded. Only the encoded bytes stay
// in memory while a slow client reads them.
func (r *request) dropRecords(resp kmsg.Response, encoded int) {
	if fetched, ok := resp.(*kmsg.FetchResponse); ok {
		fetched.Topics = nil
		r.lease.Shrink(encoded)
	}
}

// awaitRecords returns when one of the partitions changes or ctx ends.
func (r *request) awaitRecords(ctx context.Context, partitions []*fetchedPartition) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	concurrently(partitions, func(f *fetchedPartition) {
		_ = r.broker.Wait(ctx, f.topic, int(f.index), f.end) // the next read reports any error
		cancel()
	})
}

func (f *fetchedPartition) response() kmsg.FetchResponseTopicPartition {
	p := kmsg.NewFetchResponseTopicPartition()
	p.Partition, p.ErrorCode, p.HighWatermark, p.RecordBatches = f.index, codeOf(f.err), -1, []byte{}
	switch {
	case f.err != nil:
	case f.diverging != nil:
		p.DivergingEpoch = *f.diverging
	default:
		p.HighWatermark, p.LastStableOffset, p.LogStartOffset = int64(f.end), int64(f.end), int64(f.start)
		p.RecordBatches = f.records.bytes(epochOf(f.incarnation))
	}
	return p
}
