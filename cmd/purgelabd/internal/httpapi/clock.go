package httpapi

import (
	"time"

	"purgelab/cmd/purgelabd/internal/envelope"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// clockTolerance is how far a Kafka producer's fast clock may push a partition's latest timestamp
// into the future without changing how HTTP appends are stored. Up to this limit, appended messages
// take the partition's timestamp. Beyond it, each message carries the current time in its payload.
const clockTolerance = time.Second

// append appends messages to a partition. They normally take the partition's timestamp, which never
// decreases because it indexes look-ups by time. A Kafka producer can push that timestamp up to an
// hour into the future. In that case append stores the current time inside each message, as a Kafka
// record does, so that readers see the real time of the append.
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

// datedByProducer reports whether t, a partition's latest timestamp that lies in the future, may have
// been set by a Kafka producer. If not, a server whose clock was ahead set it. HTTP appends must then
// use t instead of the current time, so that the timestamps which servers assign never decrease.
func (s *Server) datedByProducer(c *call, topic string, partition int, t op.Timestamp) bool {
	answer, err := s.do(c, topic, partition, &op.Request{Kind: op.Poll, Strategy: op.AtTimestamp, Timestamp: t, Max: 1})
	records := answer.Reply.Records
	return err == nil && answer.Reply.Code == op.OK && (len(records) == 0 || envelope.HasTimestamp(records[0].Payload))
}
