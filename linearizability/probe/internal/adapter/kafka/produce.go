package kafka

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/internal/kafkacase"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// produce sends one batch. An append with a DedupID is the first batch of a producer of its own, so a
// retry is always among the five batches of that producer that Kafka remembers.
func (c *client) produce(ctx context.Context, ask *operation.Ask) (operation.Answer, error) {
	timestamp := time.Now().UnixMilli()
	if ask.Timestamp != nil {
		timestamp = int64(*ask.Timestamp)
	}
	batch, records := kafkacase.NewBatch(timestamp), make([]kmsg.Record, len(ask.Payloads))
	for i, payload := range ask.Payloads {
		records[i] = c.broker.newRecord(string(payload), ask)
	}
	batch.Attributes = int16(max(slices.Index(kafkacase.Codecs, c.broker.Settings["compression"]), 0))
	if ask.DedupID != "" {
		by, err := c.producer(ctx, ask.DedupID)
		if err != nil {
			return operation.Answer{}, adapter.NoEffect(fmt.Errorf("InitProducerId: %w", err))
		}
		batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence = by.ProducerID, by.ProducerEpoch, 0
	}
	resp, err := c.sendBatch(ctx, ask.Transaction, batch, records)
	if err != nil {
		return operation.Answer{}, err
	}
	p := resp.Topics[0].Partitions[0]
	if p.LogAppendTime > 0 {
		timestamp = p.LogAppendTime
	}
	switch {
	case p.ErrorCode == kerr.DuplicateSequenceNumber.Code && ask.DedupID != "":
		// Clients take this for a success without an offset, which a history cannot express.
		return operation.Answer{}, adapter.NoEffect(fmt.Errorf("%w: %w", adapter.ErrUnmodelled, kerr.DuplicateSequenceNumber))
	case p.ErrorCode == 0:
		if c.end.seen = max(c.end.seen, p.BaseOffset+int64(len(records))); resp.Version >= kafkacase.LogStartVersion {
			c.checkReported(ctx, kmsg.Produce, &c.start, p.LogStartOffset)
		}
	}
	return outcome(operation.Answer{Position: operation.At(p.BaseOffset), Timestamp: new(op.Timestamp(timestamp))}, p.ErrorCode)
}

// sendBatch sends a batch once, unless it is part of a transaction.
func (c *client) sendBatch(ctx context.Context, transaction string, batch kmsg.RecordBatch, records []kmsg.Record) (*kmsg.ProduceResponse, error) {
	if transaction != "" {
		return c.produceInTransaction(ctx, transaction, batch, records)
	}
	resp, err := c.produceRequest(ctx, batch, records).RequestWith(ctx, c.leader)
	if err == nil && !hasOnePartition(resp) {
		err = errMalformed
	}
	return resp, err
}

func (c *client) produceRequest(ctx context.Context, batch kmsg.RecordBatch, records []kmsg.Record) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, c.broker.timeoutMillis(ctx)
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: c.topic, TopicID: c.topicID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: c.partition, Records: kafkacase.EncodeBatch(batch, records)}},
	}}
	return req
}

func hasOnePartition(resp *kmsg.ProduceResponse) bool {
	return len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1
}

// producer returns the producer that stands for a DedupID. A node refuses InitProducerId until it has
// got a block of IDs from the controller.
func (c *client) producer(ctx context.Context, dedupID string) (*kmsg.InitProducerIDResponse, error) {
	for {
		if known, ok := c.broker.producers.Load(dedupID); ok {
			return known.(*kmsg.InitProducerIDResponse), nil
		}
		resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, c.leader)
		if err == nil {
			err = errorOf(resp.ErrorCode)
		}
		switch {
		case err == nil:
			c.broker.producers.LoadOrStore(dedupID, resp)
		case kerr.IsRetriable(err):
			time.Sleep(retryPause)
		default:
			return nil, err
		}
	}
}
