package kafkarecord

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// BenchmarkThroughput copies records through one Kafka broker with franz-go, in turn directly and through the recorder, and
// reports the ratio of the throughputs. A record is about 1 KB of JSON. It needs .ci/install kafka-clients.
func BenchmarkThroughput(b *testing.B) {
	broker := startKafka(b, 1)[0].address
	for _, c := range []struct {
		name    string
		records int
		copy    func(testing.TB, *kgo.Client, [][]byte, int)
	}{{"stream", 200_000, stream}, {"one-by-one", 3000, oneByOne}} {
		b.Run(c.name, func(b *testing.B) {
			r, values := start(b, realPatience, broker), sampleValues()
			admin := kadm.NewClient(newClient(b, broker))
			run := func(address string) time.Duration {
				topic := fmt.Sprint("t", rand.Uint64())
				createTopic(b, admin, topic, 1, nil)
				defer admin.DeleteTopic(b.Context(), topic)
				client := newClient(b, address, kgo.DefaultProduceTopic(topic), kgo.ConsumeTopics(topic))
				defer client.Close()
				oneByOne(b, client, values, 10) // connects
				began := time.Now()
				c.copy(b, client, values, c.records)
				return time.Since(began)
			}
			run(broker) // warms up the JVM
			var direct, recorded time.Duration
			for b.Loop() {
				direct += run(broker)
				recorded += run(r.Address())
			}
			r.stopWatching()
			r.disconnect()
			_, err := r.closeHistory()
			require.NoError(b, err)
			total := float64(b.N * c.records)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(total/direct.Seconds(), "direct-records/s")
			b.ReportMetric(total/recorded.Seconds(), "recorded-records/s")
			b.ReportMetric(direct.Seconds()/recorded.Seconds(), "ratio")
			b.ReportMetric(float64(must(os.Stat(r.options.Out)).Size())/total, "history-B/record")
		})
	}
}

func sampleValues() (values [][]byte) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		value := fmt.Appendf(nil, `{"order":%d,"items":[`, random.Uint64())
		for len(value) < 1000 {
			value = fmt.Appendf(value, `{"sku":"%x","quantity":%d,"cents":%d},`, random.Uint64(), random.IntN(10), random.IntN(100_000))
		}
		values = append(values, append(value[:len(value)-1], "]}"...))
	}
	return values
}

// stream writes as fast as it can while it reads.
func stream(t testing.TB, client *kgo.Client, values [][]byte, records int) {
	var writing sync.WaitGroup
	writing.Go(func() {
		for i := range records {
			client.Produce(context.Background(), kgo.SliceRecord(values[i%len(values)]), func(_ *kgo.Record, err error) { assert.NoError(t, err) })
		}
	})
	consume(t, client, records)
	writing.Wait()
}

// oneByOne reads each record before it writes the next.
func oneByOne(t testing.TB, client *kgo.Client, values [][]byte, records int) {
	for i := range records {
		require.NoError(t, client.ProduceSync(t.Context(), kgo.SliceRecord(values[i%len(values)])).FirstErr())
		consume(t, client, 1)
	}
}

func consume(t testing.TB, client *kgo.Client, records int) {
	for records > 0 {
		fetches := client.PollFetches(t.Context())
		require.NoError(t, fetches.Err())
		records -= fetches.NumRecords()
	}
}
