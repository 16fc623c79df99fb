package httpapi

import (
	"time"

	"purgelab/cmd/purgelabd/internal/envelope"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// clockTolerance is how far a partition's latest timestamp may be ahead of the server's clock before
// HTTP appends stop using it. A Kafka producer with a fast clock can cause such a lead. Beyond this
// limit, each message appended over HTTP stores the server's time in its payload.
const clockTolerance = time.Second

// append appends messages to a partition. The partition normally timestamps them, and never uses a
// time earlier than its latest, because look-ups by time need that order. So after a Kafka producer
// has sent a future timestamp (up to an hour ahead), new messages would get that time too. In that
// case append stores the current time inside each message, as a Kafka record does, so that readers
// see the real time of the append.
func (s *Server) append(c *call, topic string, partition int, request *op.Request) (replica.Answer, error) {
	now := time.Now()
	last := s.config.Broker.LastTimestamp(topic, partition)
	if int64(last) <= now.Add(clockTolerance).UnixMilli() || !s.datedByProducer(c, topic, partition, last) {
		return s.do(c, topic, partition, request)
	}
	size := 0
	for _, p := range request.Payloads {
		size += len(p) + recordOverhead
	}
	if err := c.lease.Grow(size); err != nil {
		return replica.Answer{}, err
	}
	request.Original = replica.Fingerprint(request)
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

// datedByProducer reports whether the future timestamp t, the latest in a partition, may have come from a
// Kafka producer. False means that it came from a server whose clock was ahead. In that case, HTTP
// appends must use t instead of the current time, so that server-assigned timestamps never decrease.
func (s *Server) datedByProducer(c *call, topic string, partition int, t op.Timestamp) bool {
	answer, err := s.do(c, topic, partition, &op.Request{Kind: op.Poll, Strategy: op.AtTimestamp, Timestamp: t, Max: 1})
	records := answer.Reply.Records
	return err == nil && answer.Reply.Code == op.OK && (len(records) == 0 || envelope.HasTimestamp(records[0].Payload))
}
