package kafkaapi

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/model/op"
)

var errNoTransactions = refuse(kerr.InvalidRequest, "transactions are not supported")

// initProducerID handles InitProducerId. The new ID is 63 random bits, which makes a collision
// unlikely without any coordination. The ID is not registered anywhere: a partition learns of a
// producer from its first batch.
func (r *request) initProducerID(req *kmsg.InitProducerIDRequest, resp *kmsg.InitProducerIDResponse) {
	if req.TransactionalID != nil {
		resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = codeOf(errNoTransactions), -1, -1
		return
	}
	resp.ProducerID, resp.ProducerEpoch = rand.Int64(), 0
}

// produceRequest is a Produce request of the versions 0 to 8.
type produceRequest struct {
	acks          int16
	timeoutMillis int32
	batches       []*producedBatch
}

// producedBatch is the batch of one partition, on its way from the socket to the log.
type producedBatch struct {
	target
	header [batchHeaderBytes]byte // set even if the batch was skipped
	raw    []byte
	append *op.Request
	call   *server.Call
	reply  op.Reply
	err    error
}

// readProduce decodes a Produce request while it arrives, whereas package kmsg needs the whole
// request in memory. It can thus skip a batch that does not fit the memory budget, so that only that
// batch's partition gets an error.
func readProduce(f *frame, version int16) (*produceRequest, error) {
	if version >= 3 {
		f.string() // the transactional ID; decodeBatch refuses transactional batches
	}
	req := &produceRequest{acks: f.int16(), timeoutMillis: f.int32()}
	for topics := f.int32(); topics > 0 && f.err == nil; topics-- {
		topic := f.string()
		for partitions := f.int32(); partitions > 0 && f.err == nil; partitions-- {
			b := &producedBatch{target: target{partition: partition{topic, f.int32()}}}
			b.raw, b.err = f.batch(b.header[:])
			req.batches = append(req.batches, b)
		}
	}
	if f.err == nil && f.left > 0 {
		f.err = fmt.Errorf("malformed Produce request: %d bytes follow its last field", f.left)
	}
	return req, f.end()
}

// produce reads a Produce request and submits its batches.
func (r *request) produce(f *frame) error {
	req, err := readProduce(f, r.version)
	if err != nil {
		return err
	}
	for _, b := range req.batches {
		if req.acks < -1 || req.acks > 1 {
			b.err = kerr.InvalidRequiredAcks
		} else if b.err == nil {
			b.append, b.err = r.prepare(b)
		}
		if errors.Is(b.err, listen.ErrOverloaded) {
			b.err = refuse(kerr.NotEnoughReplicas, "%v", b.err)
		}
	}
	var submitted []*producedBatch
	for _, b := range req.batches {
		if b.raw = nil; b.err == nil {
			b.call = r.submit(b.target, b.append)
			submitted = append(submitted, b)
		}
	}
	// A producer without acknowledgements may disconnect at once, so the appends do not
	// end with the connection.
	ctx, cancel := withTimeout(r.Server.ctx, req.timeoutMillis)
	r.complete = func() (kmsg.Response, error) {
		defer cancel()
		concurrently(submitted, func(b *producedBatch) { b.reply, b.err = outcome(b.call.Wait(ctx)) })
		for _, b := range req.batches {
			r.resume(ctx, b)
			r.findStart(ctx, b)
		}
		return r.produceResponse(req)
	}
	return nil
}

func (r *request) prepare(b *producedBatch) (*op.Request, error) {
	if b.topic == OffsetsTopic {
		return nil, errInternalTopic
	}
	found, err := r.resolve(b.partition)
	if err != nil {
		return nil, err
	}
	b.target = found
	r.decompressors <- struct{}{}
	defer func() { <-r.decompressors }()
	return decodeBatch(b.raw, found.compactOnly, time.Now(), r.lease)
}

// resume retries an idempotent producer's batch that failed the sequence number check. Kafka lets an
// unknown producer start at any sequence number, since the partition may have evicted it or the
// topic may have been re-created. The first attempt refuses such a producer, and this retry allows
// it, unless the record of its eviction shows a duplicate or a gap. The producer's later batches,
// refused for the resulting gap, are retried in order too.
//
// If the preceding batch failed for good, this one is not retried, so that the producer can resend
// both in order.
func (c *conn) resume(ctx context.Context, b *producedBatch) {
	first, next := sequencesOf(b.header[:])
	after, failed := c.afterFailure[b.partition]
	if code := b.reply.Code; (code == op.SessionExpired || code == op.Mismatch) && (!failed || after != first) {
		again, batch := *b.append, *b.append.Batch
		again.Batch, batch.Resume = &batch, code == op.SessionExpired
		b.reply, b.err = outcome(c.submit(b.target, &again).Wait(ctx))
	}
	if b.err == nil {
		delete(c.afterFailure, b.partition)
	} else if len(c.afterFailure) < server.MaxPartitions && len(b.topic) <= server.MaxNameBytes {
		c.afterFailure[b.partition] = next
	}
}

// findStart adds the log start offset to the reply to a retried batch, which the table of producers
// answers without the log. If that read fails, the batch is still stored, and the start stays unknown.
func (r *request) findStart(ctx context.Context, b *producedBatch) {
	if b.err != nil || b.reply.Start >= 0 {
		return
	}
	if start, _, err := r.lookUp(ctx, b.target, earliestTimestamp); err == nil {
		b.reply.Start = start
	}
}

func (r *request) produceResponse(req *produceRequest) (kmsg.Response, error) {
	resp := &kmsg.ProduceResponse{Version: r.version}
	for _, b := range req.batches {
		if b.err != nil && req.acks == 0 {
			// Closing the connection is the only way to tell the producer.
			return nil, fmt.Errorf("produce with acks=0 to partition %d of %.64q: %w", b.index, b.topic, b.err)
		}
		p := kmsg.NewProduceResponseTopicPartition()
		p.Partition, p.ErrorCode, p.ErrorMessage, p.BaseOffset = b.index, codeOf(b.err), messageOf(b.err), -1
		if b.err == nil {
			p.BaseOffset, p.LogStartOffset = int64(b.reply.Position.Offset), int64(b.reply.Start)
		}
		if n := len(resp.Topics); n == 0 || resp.Topics[n-1].Topic != b.topic {
			resp.Topics = append(resp.Topics, kmsg.ProduceResponseTopic{Topic: b.topic})
		}
		t := &resp.Topics[len(resp.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	if req.acks == 0 {
		return nil, nil
	}
	return resp, nil
}
