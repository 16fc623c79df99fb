package kafkaapi_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/servertest"
)

// batchTap is a proxy that keeps the headers of the batches that pass it. They show what a client really sends, for it
// may silently fall back to no compression.
type batchTap struct {
	mu      sync.Mutex
	byTopic map[string][]kmsg.RecordBatch
}

func (p *batchTap) serve(l net.Listener, server string) {
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		go p.forward(client, server)
	}
}

func (p *batchTap) forward(client net.Conn, server string) {
	defer client.Close()
	conn, err := net.Dial("tcp", server)
	if err != nil {
		return
	}
	defer conn.Close()
	go func() {
		defer client.Close()
		_, _ = io.Copy(client, conn) // the client reports a broken connection
	}()
	var size int32
	for binary.Read(client, binary.BigEndian, &size) == nil {
		request := make([]byte, size)
		if _, err := io.ReadFull(client, request); err != nil {
			return
		}
		p.record(request)
		if _, err := conn.Write(kbin.AppendBytes(nil, request)); err != nil {
			return
		}
	}
}

func (p *batchTap) record(request []byte) {
	in := kbin.Reader{Src: request}
	key, req := kmsg.Key(in.Int16()), kmsg.ProduceRequest{Version: in.Int16()}
	in.Int32()          // the correlation ID
	in.NullableString() // the client ID
	if key != kmsg.Produce || req.ReadFrom(in.Src) != nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range req.Topics {
		var b kmsg.RecordBatch
		if b.ReadFrom(t.Partitions[0].Records) == nil {
			p.byTopic[t.Topic] = append(p.byTopic[t.Topic], b)
		}
	}
}

// fullBatch returns the first offset and the header of the topic's first batch with at least 1,000 records.
func (p *batchTap) fullBatch(t *testing.T, topic string) (offset int, b kmsg.RecordBatch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, b = range p.byTopic[topic] {
		if b.NumRecords >= 1000 {
			return offset, b
		}
		offset += int(b.NumRecords)
	}
	t.Fatalf("none of the %d batches is full", len(p.byTopic[topic]))
	return offset, b
}

// orders returns about 1.5 MB of records, as lines of a header, a key and a value. All have the same header,
// because kcat can send no others.
func orders() (lines []string) {
	r := rand.New(rand.NewPCG(1, 1))
	for i := range 10_000 {
		lines = append(lines, fmt.Sprintf("source:checkout\tcustomer-%d\t"+`{"order":%d,"status":%q,"cents":%d,"currency":"EUR","note":"deliver to the front door"}`+"\n",
			r.IntN(500), i, []string{"new", "paid", "shipped"}[r.IntN(3)], r.IntN(20_000)))
	}
	return lines
}

// batchClient is a program that writes the lines of orders to a topic, and prints a topic's first records in that form.
type batchClient struct {
	codecs []string
	write  func(t *testing.T, topic, codec, lines string)
	read   func(topic, count string) []string
}

func batchClients(addr string) map[string]batchClient {
	script := func(codecs []string, command ...string) batchClient {
		return batchClient{codecs, func(t *testing.T, topic, codec, lines string) {
			run(t, lines, slices.Concat(command, []string{"write", addr, topic, codec}))
		}, func(topic, count string) []string {
			return slices.Concat(command, []string{"read", addr, topic, count})
		}}
	}
	goClients := filepath.Join(clientsDir, "go-clients")
	return map[string]batchClient{
		"confluent-kafka": script(codecNames, "python3", "testdata/clients/batches.py", "confluent-kafka"),
		"kafka-python":    script(codecNames, "python3", "testdata/clients/batches.py", "kafka-python"),
		"kafkajs":         script([]string{"none", "gzip"}, "node", "testdata/clients/batches.js"),
		"sarama":          script(codecNames, goClients, "batches", "sarama"),
		"kafka-go":        script(codecNames, goClients, "batches", "kafka-go"),
		"kcat": {codecNames, func(t *testing.T, topic, codec, lines string) {
			run(t, strings.ReplaceAll(lines, "source:checkout\t", ""),
				[]string{"kcat", "-b", addr, "-P", "-t", topic, "-K", "\t", "-H", "source=checkout", "-z", codec, "-X", "linger.ms=1000"})
		}, func(topic, count string) []string {
			return []string{"kcat", "-b", addr, "-C", "-t", topic, "-c", count, "-f", "%h\t%k\t%s\n"}
		}},
		"java": {codecNames, func(t *testing.T, topic, codec, lines string) {
			run(t, lines, java("org.apache.kafka.tools.ConsoleProducer", "--bootstrap-server", addr, "--topic", topic, "--compression-codec", codec,
				"--reader-property", "parse.key=true", "--reader-property", "parse.headers=true",
				"--command-property", "batch.size=1000000", "--command-property", "linger.ms=30000", "--command-property", "request.timeout.ms=60000"))
		}, func(topic, count string) []string {
			return java("org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", addr, "--topic", topic, "--partition", "0",
				"--offset", "earliest", "--max-messages", count, "--formatter-property", "print.key=true", "--formatter-property", "print.headers=true")
		}},
	}
}

// Each client writes full batches in each of its codecs, and reads what a deletion inside a batch has left.
func TestClientsSendFullBatches(t *testing.T) {
	needClients(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	server := servertest.Start(t, servertest.Options{Args: func(int) []string { return []string{"--advertise-kafka", l.Addr().String()} }}).Nodes[0].Kafka
	tap, lines := &batchTap{byTopic: map[string][]kmsg.RecordBatch{}}, orders()
	go tap.serve(l, server)
	for name, client := range batchClients(l.Addr().String()) {
		for _, codec := range client.codecs {
			t.Run(name+"/"+codec, func(t *testing.T) {
				w, topic := dial(t, server), name+"-"+codec
				w.create(topic, 1)
				client.write(t, topic, codec, strings.Join(lines, ""))
				require.EqualValues(t, len(lines), w.listOffset(topic, 0, -1).Offset)
				first, batch := tap.fullBatch(t, topic)
				require.Equal(t, codec, codecNames[batch.Attributes&7])

				cutoff := first + int(batch.NumRecords)/3
				require.EqualValues(t, cutoff, w.deleteRecords(topic, int64(cutoff)).LowWatermark)
				out := run(t, "", client.read(topic, strconv.Itoa(len(lines)-cutoff)))
				got := slices.Collect(strings.Lines(strings.ReplaceAll(out, "source=", "source:"))) // kcat's form of a header
				require.Equal(t, len(lines)-cutoff, len(got))
				for i, line := range got {
					require.Equal(t, lines[cutoff+i], line)
				}
			})
		}
	}
}
