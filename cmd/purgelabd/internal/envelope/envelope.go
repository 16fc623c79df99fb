// Package envelope stores a Kafka record in one payload, so that the Kafka protocol and the
// HTTP API can read each other's messages.
//
// A payload that does not begin with the magic bytes is a bare value. The magic is not valid
// UTF-8, so text is always stored as it is. Any other payload has one of two layouts:
//
//	| magic | version 1 | 0 | value |                              an escaped bare value
//	| magic | version 1 | 1 | timestamp | key | value | headers |  a Kafka record
//
// The timestamp is a varint of Unix milliseconds. Key, value and headers are encoded as in
// Kafka's record format 2, which tells null from empty.
package envelope

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"

	"purgelab/model/op"
)

const (
	magic        = "\xffPLE"
	version      = "\x01"
	escapedValue = magic + version + "\x00"
	kafkaRecord  = magic + version + "\x01"
)

// Overhead is the most bytes that Wrap adds to a Kafka record's encoded key, value and headers.
const Overhead = len(kafkaRecord) + binary.MaxVarintLen64

var (
	// ErrMalformed means that a record's key, value or headers cannot be decoded.
	ErrMalformed = errors.New("malformed key, value or headers")
	// ErrUnsupported means that a newer release wrote the payload.
	ErrUnsupported = errors.New("unsupported envelope version")
)

// Message is a decoded record. A nil slice is null.
type Message struct {
	// Timestamp is set by the producer for a Kafka record, and by the partition for a bare value.
	Timestamp  op.Timestamp
	Key, Value []byte
	Headers    []Header
}

// Header is a header of a Kafka record. Keys may repeat.
type Header struct {
	Key   string
	Value []byte
}

// Bare returns the payload that stores a message which has only a value, and no key or headers.
func Bare(value string) op.Payload {
	if strings.HasPrefix(value, magic) {
		return op.Payload(escapedValue + value)
	}
	return op.Payload(value)
}

// Wrap returns the payload of a Kafka record. fields are its encoded key, value and headers,
// which Check has accepted.
func Wrap(timestamp op.Timestamp, fields []byte) op.Payload {
	var head [Overhead]byte
	return op.Payload(string(binary.AppendVarint(append(head[:0], kafkaRecord...), int64(timestamp))) + string(fields))
}

// HasTimestamp reports whether p is a Kafka record from Wrap, and so carries its own timestamp.
func HasTimestamp(p op.Payload) bool { return strings.HasPrefix(string(p), kafkaRecord) }

// Check validates the encoded key, value and headers of a Kafka record, without allocating.
func Check(fields []byte) (hasKey bool, err error) {
	key, _, err := parse(fields, func(_, _ []byte) {})
	return key != nil, err
}

// Unwrap converts a stored message to Kafka's encoding of a record's key, value and headers, which it
// appends to dst. It also returns the message's timestamp.
func Unwrap(dst []byte, r op.Record) (fields []byte, timestamp op.Timestamp, err error) {
	p := string(r.Payload)
	if rest, ok := strings.CutPrefix(p, kafkaRecord); ok {
		t, n := binary.Varint([]byte(rest[:min(len(rest), binary.MaxVarintLen64)]))
		if n <= 0 {
			return nil, 0, ErrMalformed
		}
		return append(dst, rest[n:]...), op.Timestamp(t), nil
	}
	value, escaped := strings.CutPrefix(p, escapedValue)
	if rest, ok := strings.CutPrefix(p, magic); ok && !escaped {
		if rest > version && !strings.HasPrefix(rest, version) {
			return nil, 0, fmt.Errorf("%w %d", ErrUnsupported, rest[0])
		}
		return nil, 0, ErrMalformed
	}
	dst = kbin.AppendVarintBytes(dst, nil)
	dst = kbin.AppendVarintString(dst, value)
	return kbin.AppendVarint(dst, 0), r.Timestamp, nil
}

// Decode returns the content of a record.
func Decode(r op.Record) (Message, error) {
	fields, timestamp, err := Unwrap(nil, r)
	if err != nil {
		return Message{}, err
	}
	m := Message{Timestamp: timestamp}
	m.Key, m.Value, err = parse(fields, func(key, value []byte) {
		m.Headers = append(m.Headers, Header{string(key), value})
	})
	return m, err
}

func parse(fields []byte, header func(key, value []byte)) (key, value []byte, err error) {
	r := kbin.Reader{Src: fields}
	key, value = r.VarintBytes(), r.VarintBytes()
	n := r.VarintArrayLen()
	for ; n > 0; n-- {
		k, v := r.VarintBytes(), r.VarintBytes()
		if k == nil {
			break
		}
		header(k, v)
	}
	if n != 0 || !r.Ok() || len(r.Src) > 0 {
		return nil, nil, ErrMalformed
	}
	return key, value, nil
}
