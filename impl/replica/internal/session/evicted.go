package session

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/internal/codec"
	"purgelab/model/op"
)

// Kafka lets an unknown producer begin at any sequence number, so the retry of an evicted producer would
// be appended again. The table therefore keeps a record of each producer that it evicts.
//
// These records decide nothing when an op is applied. Only a leader consults them, before it proposes
// a batch. Replicas thus agree on the log even if some have no records, as during an upgrade.

// Retention bounds the records of evicted producers. Ages are in milliseconds since the eviction.
type Retention struct {
	// New producers are refused while this many records are younger than MinAge.
	Producers int
	// A record is dropped at MaxAge, or after MinAge if its room is needed.
	MinAge, MaxAge op.Timestamp
}

// record is what the table remembers of an evicted producer. If the producer returns, its record
// stays, and holds the batches that precede those of its new entry.
type record struct {
	_        struct{} `cbor:",toarray"`
	Producer producer
	Evicted  op.Timestamp

	encoded []byte // cached encoding
}

// records holds the evicted producers.
type records struct {
	Retention
	now  op.Timestamp // of the op that is being applied
	list []*record    // in order of eviction
	byID map[int64]*record
}

// SetTime gives the table the time at which the next op was proposed.
func (t *Table) SetTime(now op.Timestamp) {
	r := &t.evicted
	r.now = now
	for len(r.list) > 0 && now-r.list[0].Evicted >= r.MaxAge {
		r.dropOldest()
	}
}

// remember keeps a record of the evicted producer p. The limit leaves room for every producer that is
// in the table when new ones begin to be refused.
func (t *Table) remember(p producer) {
	r := &t.evicted
	if old := r.byID[p.ID]; old != nil {
		if old.Producer.Epoch == p.Epoch {
			all := slices.Concat(old.Producer.Batches, p.Batches)
			p.Batches = slices.Clone(all[max(0, len(all)-window):])
		}
		i := slices.Index(r.list, old)
		r.list = slices.Delete(r.list, i, i+1)
	}
	r.add(&record{Producer: p, Evicted: r.now})
	for len(r.list) > r.Producers+t.limit {
		r.dropOldest()
	}
}

func (r *records) add(x *record) {
	if r.byID == nil {
		r.byID = map[int64]*record{}
	}
	r.list, r.byID[x.Producer.ID] = append(r.list, x), x
}

func (r *records) dropOldest() {
	delete(r.byID, r.list[0].Producer.ID)
	r.list[0], r.list = nil, r.list[1:]
}

// MayEvict reports whether the table has evicted an entry, or can do so within the next ops.
func (t *Table) MayEvict(ops int) bool { return len(t.entries)+ops >= t.limit }

// Recall is Check for an idempotent producer's batch, but also uses the producer's record.
func (t *Table) Recall(req *op.Request) (Status, op.Reply) {
	e, x := t.byProducer[req.Batch.Producer], t.evicted.byID[req.Batch.Producer]
	if x == nil {
		return t.checkBatch(req)
	}
	status, reply := x.Producer.check(req)
	if e == nil || status == Retry && e.producer.Epoch == x.Producer.Epoch {
		return status, reply
	}
	return t.checkBatch(req)
}

// HasRecord reports whether the table has a record of the producer's eviction.
func (t *Table) HasRecord(producer int64) bool { return t.evicted.byID[producer] != nil }

// HasRoom reports whether the table can take a producer at the time now, after as many as ahead other
// new ones, without dropping a record that is younger than MinAge.
func (t *Table) HasRoom(producer int64, ahead int, now op.Timestamp) bool {
	r := &t.evicted
	young := func(x *record) bool { return x != nil && now-x.Evicted < r.MinAge }
	if t.byProducer[producer] != nil || young(r.byID[producer]) {
		return true
	}
	room := r.Producers - ahead
	return room > len(r.list) || room > 0 && !young(r.list[len(r.list)-room])
}

// In a checkpoint, the records precede the table's entries, unless there are none:
//
//	+0  version  3     codec.Version3, so that a release without records refuses the checkpoint
//	+3  length   u32   of the records, little endian
//	+7  records        a CBOR array, oldest first

// AppendEvicted appends the encoding of the records to b.
func (t *Table) AppendEvicted(b []byte) []byte {
	list := t.evicted.list
	if len(list) == 0 {
		return b
	}
	b = append(append(b, codec.Version3...), 0, 0, 0, 0)
	begin := len(b)
	b = codec.AppendArray(b, len(list))
	for _, x := range list {
		if x.encoded == nil {
			x.encoded = codec.Encode(x)
		}
		b = append(b, x.encoded...)
	}
	binary.LittleEndian.PutUint32(b[begin-4:], uint32(len(b)-begin))
	return b
}

// CutEvicted splits b into the encoded records with which it begins, if any, and the rest.
func CutEvicted(b []byte) (evicted, rest []byte, err error) {
	b, found := codec.CutVersion3(b)
	if !found {
		return nil, b, nil
	}
	if len(b) < 4 || uint64(binary.LittleEndian.Uint32(b)) > uint64(len(b)-4) {
		return nil, nil, errors.New("the list of evicted producers is incomplete")
	}
	end := 4 + int(binary.LittleEndian.Uint32(b))
	return b[4:end], b[end:], nil
}

// RestoreEvicted gives a new table its retention, and the records that CutEvicted has returned.
func (t *Table) RestoreEvicted(evicted []byte, keep Retention) error {
	t.evicted.Retention = keep
	if evicted == nil {
		return nil
	}
	var list []*record
	if err := codec.Decode(evicted, &list); err != nil {
		return fmt.Errorf("evicted producers: %w", err)
	}
	for i, x := range list {
		if x == nil || len(x.Producer.Batches) == 0 || t.HasRecord(x.Producer.ID) {
			return fmt.Errorf("evicted producers: record %d is empty or repeated", i)
		}
		t.evicted.add(x)
	}
	return nil
}
