package kafkarecord

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// script is a recording without sockets, and without a final read. Its topic is t.
type script struct {
	*testing.T
	*Recorder
	// The connections a, a2 and recorder go to one broker, and b to another.
	a, a2, recorder, b scriptedBroker
}

// scriptedBroker is a connection whose replies the test gives.
type scriptedBroker struct {
	*testing.T
	*connection
}

func newScript(t *testing.T, brokers int) *script {
	r := &Recorder{began: time.Now(), cluster: newCluster(), decompressor: kgo.DefaultDecompressor()}
	r.options.Out = filepath.Join(t.TempDir(), "history.jsonl")
	var err error
	r.history, err = createHistory(r.options.Out, false)
	require.NoError(t, err)
	connect := func(broker string) scriptedBroker {
		r.accepted++
		return scriptedBroker{t, &connection{Recorder: r, broker: broker, number: r.accepted, lanes: map[*partition][]lane{}}}
	}
	s := &script{t, r, connect("a"), connect("a"), connect("a"), connect("b")}
	s.recorder.own = true
	s.a.exchange(kmsg.NewPtrMetadataRequest(), &kmsg.MetadataResponse{Brokers: make([]kmsg.MetadataResponseBroker, brokers)})
	return s
}

func (s *script) end() outcome {
	summary, err := s.closeHistory()
	require.NoError(s.T, err)
	return judge(s.T, s.options.Out, summary)
}

// send returns the function that gives the reply.
func (b scriptedBroker) send(req kmsg.Request) func(kmsg.Response) {
	complete, err := rules[kmsg.Key(req.Key())](b.connection, req)
	require.NoError(b.T, err)
	return func(resp kmsg.Response) {
		if complete != nil {
			require.NoError(b.T, complete(resp))
		}
	}
}

func (b scriptedBroker) exchange(req kmsg.Request, resp kmsg.Response) { b.send(req)(resp) }

func produced(partition int32, offset, appendTime int64) *kmsg.ProduceResponse {
	return &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{
		{Topic: "t", Partitions: []kmsg.ProduceResponseTopicPartition{{Partition: partition, BaseOffset: offset, LogAppendTime: appendTime}}},
	}}
}

func (b scriptedBroker) write(acks int16, offset int64, letters string, changes ...func(*kmsg.RecordBatch)) {
	b.exchange(produceRequest("t", 0, acks, batchAt(offset, letters, changes...)), produced(0, offset, -1))
}

type fetched = kmsg.FetchResponseTopicPartition

func holding(end int64, batches ...[]byte) fetched {
	p := kmsg.NewFetchResponseTopicPartition()
	p.HighWatermark, p.LastStableOffset, p.LogStartOffset = end, end, 0
	for _, b := range batches {
		p.RecordBatches = append(p.RecordBatches, b...)
	}
	return p
}

func fetchResponse(partitions ...fetched) *kmsg.FetchResponse {
	for i := range partitions {
		partitions[i].Partition = int32(i)
	}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Topic: "t", Partitions: partitions}}}
}

func (b scriptedBroker) read(offset int64, reply fetched) {
	b.exchange(fetchRequest("t", offset), fetchResponse(reply))
}

func offsetIs(offset int64) *kmsg.ListOffsetsResponse {
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{
		{Topic: "t", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: offset, Timestamp: -1}}},
	}}
}

func (b scriptedBroker) create(configs ...kmsg.CreateTopicsResponseTopicConfig) {
	b.exchange(createRequest("t", 1), &kmsg.CreateTopicsResponse{Topics: []kmsg.CreateTopicsResponseTopic{{Topic: "t", Configs: configs}}})
}

func (b scriptedBroker) delete() {
	b.exchange(deleteRequest("t"), &kmsg.DeleteTopicsResponse{Topics: []kmsg.DeleteTopicsResponseTopic{{Topic: new("t")}}})
}

func setting(name, value string) kmsg.CreateTopicsResponseTopicConfig {
	return kmsg.CreateTopicsResponseTopicConfig{Name: name, Value: &value}
}

func (b scriptedBroker) commit(offset int64) {
	b.exchange(commitRequest("t", 0, offset), committed())
}

func offsetFetchRequest(stable bool) kmsg.Request {
	return &kmsg.OffsetFetchRequest{Version: 7, Group: "g", RequireStable: stable, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
}

func (b scriptedBroker) readCommit(stable bool, offset int64) {
	b.exchange(offsetFetchRequest(stable),
		&kmsg.OffsetFetchResponse{Topics: []kmsg.OffsetFetchResponseTopic{{Topic: "t", Partitions: []kmsg.OffsetFetchResponseTopicPartition{{Offset: offset}}}}})
}

// bothWays plays a script with a correct broker and with a broken one, and returns the outcome of the former.
func bothWays(t *testing.T, brokers int, play func(s *script, broken bool), allow ...string) outcome {
	t.Helper()
	o := failsIfBroken(t, brokers, play)
	o.requirePass(t, allow...)
	return o
}

// failsIfBroken is bothWays for a correct broker that may not pass.
func failsIfBroken(t *testing.T, brokers int, play func(s *script, broken bool)) outcome {
	t.Helper()
	correct, broken := newScript(t, brokers), newScript(t, brokers)
	play(correct, false)
	play(broken, true)
	broken.end().requireFail(t, "")
	return correct.end()
}

// either returns what a correct broker gives, or what a broken one does.
func either[T any](broken bool, right, wrong T) T {
	if broken {
		return wrong
	}
	return right
}
