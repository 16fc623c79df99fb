package session

import (
	"encoding/hex"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/internal/codec"
	"purgelab/model/op"
)

// partition is a test stand-in that applies producer batches as a replica does. Before each batch
// it restores its session table, as after a restart.
type partition struct {
	t     *testing.T
	table *Table
	ops   op.Number
	end   op.Offset
}

func (p *partition) produce(id int64, epoch int16, sequence int32, count int) op.Reply {
	var entries []*Entry
	err := codec.Decode(codec.Encode(p.table.Entries()), &entries)
	require.NoError(p.t, err)
	p.table, err = Restore(entries, p.table.limit)
	require.NoError(p.t, err)

	p.ops++
	req := &op.Request{Kind: op.Append, Payloads: make([]op.Payload, count), Batch: &op.Batch{Producer: id, Epoch: epoch, Sequence: sequence}}
	status, reply := p.table.Check(req)
	if status == Fresh {
		reply.Position.Offset = p.end
		p.end += op.Offset(count)
		p.table.Record(p.ops, req, reply)
	}
	return reply
}

func TestRetryOfABatchWithoutAKnownOffsetGetsNone(t *testing.T) {
	p := &partition{t: t, table: NewTable(2)}
	p.table.Record(1, &op.Request{Kind: op.Append, Payloads: make([]op.Payload, 2), Batch: &op.Batch{Producer: 7}}, op.Reply{Code: op.StaleSequence})
	require.Equal(t, op.Reply{Code: op.StaleSequence}, p.produce(7, 0, 0, 2))
	require.Zero(t, p.end, "another replica has stored the batch")
	require.Equal(t, op.OK, p.produce(7, 0, 2, 1).Code)
}

func TestProducer(t *testing.T) {
	p := &partition{t: t, table: NewTable(2)}
	for _, c := range []struct {
		name     string
		id       int64
		epoch    int16
		sequence int32
		count    int
		code     op.Code
		offset   op.Offset
	}{
		{"second batch before the first", 0, 0, 2, 1, op.SessionExpired, 0},
		{"first", 0, 0, 0, 2, op.OK, 0},
		{"gap", 0, 0, 3, 1, op.Mismatch, 0},
		{"second", 0, 0, 2, 1, op.OK, 2},
		{"third", 0, 0, 3, 1, op.OK, 3},
		{"fourth", 0, 0, 4, 1, op.OK, 4},
		{"fifth", 0, 0, 5, 1, op.OK, 5},
		{"retry of the first", 0, 0, 0, 2, op.OK, 0},
		{"old sequence with more records", 0, 0, 5, 2, op.Mismatch, 0},
		{"sixth", 0, 0, 6, 1, op.OK, 6},
		{"retry beyond the window", 0, 0, 0, 2, op.Mismatch, 0},
		{"new epoch that does not start at 0", 0, 1, 7, 1, op.Mismatch, 0},
		{"new epoch", 0, 1, 0, 2, op.OK, 7},
		{"sequence that the old epoch used", 0, 1, 2, 1, op.OK, 9},
		{"old epoch", 0, 0, 7, 1, op.StaleSequence, 0},
		{"no producer", -1, -1, -1, 1, op.OK, 10},
		{"no producer again", -1, -1, -1, 1, op.OK, 11},
		{"second producer", 1, 0, 0, 1, op.OK, 12},
		{"first producer is used", 0, 1, 3, 1, op.OK, 13},
		{"third producer", 2, 0, 0, 1, op.OK, 14},
		{"second producer was evicted", 1, 0, 1, 1, op.SessionExpired, 0},
		{"first producer was not", 0, 1, 3, 1, op.OK, 13},
	} {
		reply := p.produce(c.id, c.epoch, c.sequence, c.count)
		require.Equal(t, c.code, reply.Code, c.name)
		require.Equal(t, c.offset, reply.Position.Offset, c.name)
	}
}

func TestSequenceWraps(t *testing.T) {
	p := &partition{t: t, table: NewTable(1)}
	p.produce(1, 0, 0, 1)
	p.table.byProducer[1].producer.Batches[0].Sequence = math.MaxInt32 - 2
	require.Equal(t, op.OK, p.produce(1, 0, math.MaxInt32-1, 3).Code)
	require.Equal(t, op.Mismatch, p.produce(1, 0, 0, 1).Code)
	require.Equal(t, op.OK, p.produce(1, 0, 1, 1).Code)
}

// A producer's batches are appended exactly once and in order, although those in flight arrive in
// any order and any number of times, and replies get lost.
func TestEachBatchIsStoredOnceInOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	p := &partition{t: t, table: NewTable(1)}
	const size = 3
	for acknowledged := 0; acknowledged < 100; {
		i := acknowledged + random.IntN(window)
		if reply := p.produce(7, 0, int32(i*size), size); reply.Code == op.OK {
			require.EqualValues(t, i*size, reply.Position.Offset)
			require.Greater(t, p.end, reply.Position.Offset)
			if i == acknowledged && random.IntN(2) == 0 {
				acknowledged++
			}
		} else {
			require.Greater(t, op.Offset(i*size), p.end, "only a gap is refused")
		}
	}
}

func TestEncoding(t *testing.T) {
	p := &partition{t: t, table: NewTable(2), ops: 2}
	p.table.Register(1, 2)
	p.produce(9, 1, 0, 4)
	const session, producer = "840200a202a30100020003000aa301000200030002", "8283090181840004a30100020003000003"
	require.Equal(t, "82"+session+producer, hex.EncodeToString(codec.Encode(p.table.Entries())))

	withoutBatches := codec.Encode(&storedProducer{})
	require.ErrorContains(t, codec.Decode(withoutBatches, new(Entry)), "no batches")
}
