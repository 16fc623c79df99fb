package session

import (
	"errors"

	"purgelab/impl/internal/codec"
	"purgelab/model/op"
)

// An entry is stored as a CBOR array, whose length tells a session from a producer.
type (
	storedSession struct {
		_        struct{} `cbor:",toarray"`
		ID       op.Session
		Sequence op.Sequence
		Reply    op.Reply
		LastUsed op.Number
	}
	storedProducer struct {
		_        struct{} `cbor:",toarray"`
		Producer producer
		LastUsed op.Number
	}
)

// arrayOfTwo is the first byte of an encoded storedProducer.
const arrayOfTwo = 0x82

// MarshalCBOR implements cbor.Marshaler.
func (e *Entry) MarshalCBOR() ([]byte, error) {
	if e.producer != nil {
		return codec.Encode(&storedProducer{Producer: *e.producer, LastUsed: e.LastUsed}), nil
	}
	return codec.Encode(&storedSession{ID: e.ID, Sequence: e.Sequence, Reply: e.Reply, LastUsed: e.LastUsed}), nil
}

// UnmarshalCBOR implements cbor.Unmarshaler.
func (e *Entry) UnmarshalCBOR(b []byte) error {
	if len(b) == 0 || b[0] != arrayOfTwo {
		var s storedSession
		err := codec.Decode(b, &s)
		*e = Entry{ID: s.ID, Sequence: s.Sequence, Reply: s.Reply, LastUsed: s.LastUsed}
		return err
	}
	var p storedProducer
	if err := codec.Decode(b, &p); err != nil {
		return err
	}
	if len(p.Producer.Batches) == 0 {
		return errors.New("session table: a producer has no batches")
	}
	*e = Entry{producer: &p.Producer, LastUsed: p.LastUsed}
	return nil
}
