package httpapi

import (
	"encoding/json/jsontext"
	"encoding/json/v2"

	"purgelab/cmd/purgelabd/internal/envelope"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// poll reads messages from a partition for an HTTP client, at most MaxPollBytes plus one record.
//
// A poll with auto-commit also stores the consumer's offset, and the replica chooses its records by
// count, ignoring their sizes. Such a poll is therefore preceded by a read that commits nothing, and
// its record limit is lowered if the records are large.
func (s *Server) poll(c *call, topic string, partition int, request *op.Request) (replica.Answer, error) {
	if err := c.lease.Grow(MaxPollBytes); err != nil {
		return replica.Answer{}, err
	}
	read := *request
	read.AutoCommit, read.Session, read.Sequence, read.MaxBytes = false, 0, 0, MaxPollBytes
	answer, err := s.do(c, topic, partition, &read)
	if err != nil || answer.Reply.Code.Retriable() {
		return answer, err
	}
	size, count := 0, len(answer.Reply.Records)
	for _, r := range answer.Reply.Records {
		size += len(r.Payload)
	}
	// Encoding copies the payloads.
	if err := c.lease.Grow(max(2*size+count*recordOverhead-MaxPollBytes, 0)); err != nil || !request.AutoCommit {
		return answer, err
	}
	if size >= MaxPollBytes {
		request.Original = replica.Fingerprint(request)
		request.Max = uint32(count)
	}
	return s.do(c, topic, partition, request)
}

// records are the result of a poll. They are decoded one at a time while they are written.
type records struct {
	first op.Position
	list  []op.Record
}

// record is the JSON form of one message in the response to a poll. Only messages from Kafka
// producers can have a key, headers or a null payload.
type record struct {
	Offset    op.Offset    `json:"offset"`
	Position  string       `json:"position"`
	Timestamp op.Timestamp `json:"timestamp"`
	Payload   payload      `json:"payload"`
	Key       payload      `json:"key,omitzero"`
	Headers   [][2]payload `json:"headers,omitzero"`
	Error     string       `json:"error,omitzero"` // why Payload holds the stored bytes instead
}

func (r *records) MarshalJSONTo(e *jsontext.Encoder) error {
	if err := e.WriteToken(jsontext.BeginArray); err != nil {
		return err
	}
	at := r.first
	for _, stored := range r.list {
		m, err := envelope.Decode(stored)
		out := record{Offset: at.Offset, Position: at.String(), Timestamp: m.Timestamp, Payload: m.Value, Key: m.Key}
		for _, h := range m.Headers {
			out.Headers = append(out.Headers, [2]payload{payload(h.Key), h.Value})
		}
		if err != nil {
			out.Payload, out.Error = payload(stored.Payload), err.Error()
		}
		if err := json.MarshalEncode(e, &out); err != nil {
			return err
		}
		at.Offset++
	}
	return e.WriteToken(jsontext.EndArray)
}
