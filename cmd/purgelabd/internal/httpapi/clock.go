package httpapi

import (
	"time"

	"purgelab/cmd/purgelabd/internal/envelope"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// clockTolerance is how far a partition's latest timestamp may lie in the future, because of a
// Kafka producer's fast clock, before HTTP appends store the current time in each message.
const clockTolerance = time.Second

// append runs an append. A partition's timestamps never decrease, because they index look-ups by
// time, and a Kafka producer may have pushed them up to an hour into the future. In that case
// append stores the current time inside each message, as a Kafka record does.
func (s *Server) append(c *call, topic string, partition int, request *op.Request) (replica.Answer, error) {
	now := time.Now()
	last := s.config.Broker.LastTimestamp(topic, partition)
	if int64(last) <= now.Add(clockTolerance).UnixMilli() || !s.datedByProducer(c, topic, partition, last) {
		return s.do(c, topic, partition, request)
	}
	if err := c.lease.Grow(len(c.body) + len(request.Payloads)*recordOverhead); err != nil {
		return replica.Answer{}, err
	}
	stamp := op.Timestamp(now.UnixMilli())
	for i, p := range request.Payloads {
		fields, _, err := envelope.Unwrap(nil, op.Record{Payload: p})
		if err != nil {
			return replica.Answer{}, err
		}
		request.Payloads[i] = envelope.Wrap(stamp, fields)
	}
	answer, err := s.do(c, topic, partition, request)
	answer.Reply.Timestamp = stamp
	return answer, err
}

// datedByProducer reports whether the partition's timestamp t may come from a Kafka producer.
// Otherwise it comes from a server whose clock was ahead, and later appends must not report an
// earlier time.
func (s *Server) datedByProducer(c *call, topic string, partition int, t op.Timestamp) bool {
	answer, err := s.do(c, topic, partition, &op.Request{Kind: op.Poll, Strategy: op.AtTimestamp, Timestamp: t, Max: 1})
	records := answer.Reply.Records
	return err == nil && answer.Reply.Code == op.OK && (len(records) == 0 || envelope.HasTimestamp(records[0].Payload))
}
