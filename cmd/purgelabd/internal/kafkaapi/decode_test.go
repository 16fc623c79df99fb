package kafkaapi

import (
	"bufio"
	"bytes"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/envelope"
	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/model/op"
)

func newLease() *listen.Lease { return listen.NewBudget(64 << 20).Lease() }

func build(t testing.TB, payloads ...op.Payload) *batchBuilder {
	var b batchBuilder
	for i, p := range payloads {
		reserved := b.size()
		_, err := b.add(op.Offset(i), op.Record{Payload: p}, func(n int) bool {
			reserved += n
			return true
		})
		require.NoError(t, err)
		require.Equal(t, reserved, b.size())
	}
	return &b
}

func TestInvalidBatches(t *testing.T) {
	for want, damage := range map[string]func(*kmsg.RecordBatch){
		"record format 1":        func(b *kmsg.RecordBatch) { b.Magic = 1 },
		"transactions":           func(b *kmsg.RecordBatch) { b.Attributes = 0x10 },
		"compression codec 5":    func(b *kmsg.RecordBatch) { b.Attributes = 5 },
		"has 0 records":          func(b *kmsg.RecordBatch) { b.NumRecords, b.LastOffsetDelta = 0, -1 },
		"last offset delta 5":    func(b *kmsg.RecordBatch) { b.LastOffsetDelta = 5 },
		"negative epoch":         func(b *kmsg.RecordBatch) { b.ProducerID = 1 },
		"do not fit":             func(b *kmsg.RecordBatch) { b.NumRecords, b.LastOffsetDelta = 1<<30, 1<<30-1 },
		"follow the last record": func(b *kmsg.RecordBatch) { b.NumRecords, b.LastOffsetDelta = 1, 0 },
		"record 1 is malformed":  func(b *kmsg.RecordBatch) { b.Records = b.Records[:len(b.Records)-1] },
		"record 0 is malformed":  func(b *kmsg.RecordBatch) { b.Records[3] = 2 }, // its offset delta
		"ahead of the server":    func(b *kmsg.RecordBatch) { b.FirstTimestamp = 1 << 60 },
	} {
		b := build(t, "a", "b").batch
		damage(&b)
		_, err := decodeBatch(sealBatch(b), false, time.Now(), newLease())
		require.ErrorContains(t, err, want)
	}
	one := build(t, "a").bytes(0)
	for _, raw := range [][]byte{nil, one[:len(one)-1], slices.Concat(one, one)} {
		_, err := decodeBatch(raw, false, time.Now(), newLease())
		require.ErrorContains(t, err, "exactly one complete batch")
	}
}

// A batch that is accepted can be fetched, and franz-go then reads the same records.
func FuzzBatch(f *testing.F) {
	plain := build(f, "a", envelope.Wrap(9, []byte("\x02k\x01\x02\x02h\x02v"))).batch
	f.Add(plain.Attributes, plain.NumRecords, plain.FirstTimestamp, plain.Records)
	for _, e := range encodings {
		f.Add(int16(e.codec), plain.NumRecords, plain.FirstTimestamp, e.compress(f, plain.Records))
	}
	f.Fuzz(func(t *testing.T, attributes int16, count int32, timestamp int64, records []byte) {
		_, _ = decodeBatch(records, false, time.Now(), newLease()) // must not panic

		b := plain
		b.Attributes, b.NumRecords, b.LastOffsetDelta, b.FirstTimestamp, b.Records = attributes, count, count-1, timestamp, records
		req, err := decodeBatch(sealBatch(b), false, time.Now(), newLease())
		if err != nil {
			return
		}
		fetched := kmsg.FetchResponseTopicPartition{RecordBatches: build(t, req.Payloads...).bytes(0)}
		got, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &fetched, kgo.DefaultDecompressor(), nil)
		require.NoError(t, got.Err)
		require.Len(t, got.Records, int(count))
		for i, r := range got.Records {
			want, err := envelope.Decode(op.Record{Payload: req.Payloads[i]})
			require.NoError(t, err)
			require.Equal(t, []any{want.Key, want.Value, len(want.Headers)}, []any{r.Key, r.Value, len(r.Headers)})
		}
	})
}

// The server's own decoder of Produce requests, readProduce, agrees with franz-go's kmsg on every
// request that it accepts.
func FuzzProduce(f *testing.F) {
	req := kmsg.ProduceRequest{Acks: 1, Topics: []kmsg.ProduceRequestTopic{{
		Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: build(f, "a").bytes(0)}, {Partition: 1}},
	}}}
	for _, req.Version = range []int16{0, 8} {
		f.Add(uint8(req.Version), req.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, version uint8, body []byte) {
		want := kmsg.ProduceRequest{Version: int16(version % 9)}
		got, err := readProduce(&frame{in: bufio.NewReader(bytes.NewReader(body)), lease: newLease(), left: len(body)}, want.Version)
		if err != nil || want.ReadFrom(body) != nil { // kmsg also refuses a null topic
			return
		}
		for _, topic := range want.Topics {
			for _, p := range topic.Partitions {
				require.Equal(t, partition{topic.Topic, p.Partition}, got.batches[0].partition)
				require.Equal(t, string(p.Records), string(got.batches[0].raw))
				got.batches = got.batches[1:]
			}
		}
		require.Empty(t, got.batches)
	})
}

// No request makes its decoder panic or keep memory.
func FuzzRequest(f *testing.F) {
	for _, key := range slices.Sorted(maps.Keys(apis)) {
		for _, version := range []int16{apis[key].minVersion, apis[key].maxVersion} {
			req := key.Request()
			req.SetVersion(version)
			f.Add(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1))
		}
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		if len(raw) > 5 && raw[4] == 0 && raw[5] == byte(kmsg.Produce) {
			return // it would need a broker; see FuzzProduce
		}
		c := &conn{Server: New(Config{Budget: listen.NewBudget(1 << 20)})}
		c.memory = c.budget.Client()
		if r, err := c.accept(bufio.NewReader(bytes.NewReader(raw))); err == nil {
			r.lease.Release()
		}
		require.Zero(t, c.budget.Used())
	})
}
