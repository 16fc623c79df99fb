package session

import (
	"errors"

	"purgelab/impl/internal/codec"
	"purgelab/model/op"
)

// storedSession and storedProducer are the two encodings of an Entry. Both are CBOR arrays, and the
// decoder tells them apart by their length.
type (
	storedSession struct {
		_        struct{} `cbor:",toarray"`
		ID       op.Session
		Sequence op.Sequence
		Reply    codec.SavedReply
		LastUsed op.Number
	}
	storedProducer struct {
		_        struct{} `cbor:",toarray"`
		Producer producer
		LastUsed op.Number
	}
)

// arrayOfTwo is the CBOR header of a two-element array. It is the first byte of an encoded Kafka
// producer (storedProducer), and distinguishes that from an encoded session.
const arrayOfTwo = 0x82

// MarshalCBOR encodes e as a storedSession or, if e is a Kafka producer, as a storedProducer.
func (e *Entry) MarshalCBOR() ([]byte, error) { return e.encode(), nil }

func (e *Entry) encode() []byte {
	if e.producer != nil {
		return codec.Encode(&storedProducer{Producer: *e.producer, LastUsed: e.LastUsed})
	}
	b := codec.AppendArray(make([]byte, 0, 64), 4) // a storedSession
	b = codec.AppendUint(b, uint64(e.ID))
	b = codec.AppendUint(b, uint64(e.Sequence))
	return codec.AppendUint(codec.AppendSavedReply(b, &e.Reply, e.request), uint64(e.LastUsed))
}

// UnmarshalCBOR decodes a storedSession or a storedProducer into e.
func (e *Entry) UnmarshalCBOR(b []byte) error {
	if len(b) == 0 || b[0] != arrayOfTwo {
		var s storedSession
		err := codec.Decode(b, &s)
		*e = Entry{ID: s.ID, Sequence: s.Sequence, Reply: s.Reply.Reply, LastUsed: s.LastUsed, request: s.Reply.Request}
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

// Append appends the encoding of all the table's entries to b. Because every checkpoint calls it,
// the table caches each entry's encoding, and only entries that changed since the last call are
// encoded again.
func (t *Table) Append(b []byte) []byte {
	if t.entries == nil {
		return append(b, codec.Encode(t.entries)...)
	}
	for i := len(t.ends); i < len(t.entries); i++ {
		e := t.entries[i]
		if e.index = i; e.encoded == nil {
			e.encoded = e.encode()
		}
		t.encoded = append(t.encoded, e.encoded...)
		t.ends = append(t.ends, len(t.encoded))
	}
	return append(codec.AppendArray(b, len(t.entries)), t.encoded...)
}

// touch records that op n changed the client session e, and drops the cached encoding of that session.
func (t *Table) touch(e *Entry, n op.Number) {
	e.LastUsed = n
	if e.encoded != nil {
		e.encoded = nil
		t.invalidate(e.index)
	}
}

// invalidate truncates the cached encoding of the client session table to the sessions before index i.
func (t *Table) invalidate(i int) {
	if i < len(t.ends) {
		end := 0
		if i > 0 {
			end = t.ends[i-1]
		}
		t.encoded, t.ends = t.encoded[:end], t.ends[:i]
	}
}
