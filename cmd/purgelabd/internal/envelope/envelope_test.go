package envelope

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/model/op"
)

func TestKafkaRecord(t *testing.T) {
	r := kmsg.Record{Key: []byte{}, Headers: []kmsg.Header{{Key: "a"}, {Key: "a", Value: []byte("1")}}}
	fields := r.AppendTo(nil)[4:] // after the length, the attributes and both deltas
	hasKey, err := Check(fields)
	require.NoError(t, err)
	require.True(t, hasKey)

	payload := Wrap(300, fields)
	require.Equal(t, op.Payload("\xffPLE\x01\x01\xd8\x04\x00\x01\x04\x02a\x01\x02a\x021"), payload)
	m, err := Decode(op.Record{Payload: payload, Timestamp: 900})
	require.NoError(t, err)
	require.Equal(t, Message{Timestamp: 300, Key: []byte{}, Headers: []Header{{"a", nil}, {"a", []byte("1")}}}, m)

	for i := range payload[len(magic):] {
		_, err := Decode(op.Record{Payload: payload[:len(magic)+i]})
		require.ErrorIs(t, err, ErrMalformed, "cut at %d", i)
	}
	_, err = Decode(op.Record{Payload: payload + "x"})
	require.ErrorIs(t, err, ErrMalformed)
	_, err = Decode(op.Record{Payload: magic + "\x02\x01"})
	require.EqualError(t, err, "unsupported envelope version 2")
}

// Any bytes survive as a bare value, and what Check accepts survives as a Kafka record.
func FuzzEnvelope(f *testing.F) {
	for _, seed := range []string{"", "text", magic, escapedValue, kafkaRecord + "\x00\x01\x01\x00", "\x01\x02v\x02\x02k\x01"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, s string) {
		m, err := Decode(op.Record{Payload: Bare(s), Timestamp: 5})
		require.NoError(t, err)
		require.Equal(t, Message{Timestamp: 5, Value: []byte(s)}, m)

		_, _ = Decode(op.Record{Payload: op.Payload(s)}) // must not panic

		if _, err := Check([]byte(s)); err == nil {
			fields, timestamp, err := Unwrap(nil, op.Record{Payload: Wrap(-1, []byte(s))})
			require.NoError(t, err)
			require.Equal(t, s, string(fields))
			require.EqualValues(t, -1, timestamp)
		}
	})
}
