package probe

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	natsclient "github.com/nats-io/nats.go"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault/cluster"
)

const (
	benchClients = 16
	benchTopic   = "bench"
	benchPath    = "/v1/topics/" + benchTopic + "/partitions/0/"
	// The servers take turns of this length, so that other load on the machine hits them alike.
	benchTurn = 250 * time.Millisecond
	// warmUpTurns are not measured. They give the JVM time to compile.
	warmUpTurns = 20
)

var benchPayload = strings.Repeat("x", 100)

// benchServer is a running broker with one topic. It fsyncs before it acknowledges.
type benchServer struct {
	*cluster.Cluster
	broker adapter.Broker
	addrs  []string
}

// startBenchServer starts a target. Only purgelabd takes a program and a design.
func startBenchServer(b *testing.B, name, program, design string, nodes int) benchServer {
	target, err := config.FindTarget(name)
	require.NoError(b, err)
	c := adapter.Config{Topic: benchTopic, Replicas: nodes, Local: true, Power: true, ServerBin: program, Progress: os.Stderr, Warn: b.Logf}
	if program != "" {
		c.Server = Server{Design: design, Args: []string{"--kafka=127.0.0.1:0"}}
	}
	started, broker := launch(b, target, b.TempDir(), &c)
	return benchServer{started, broker, c.Addrs}
}

// leader waits for a leader and returns its client address.
func (s benchServer) leader(b *testing.B) string {
	node := 0
	require.Eventually(b, func() bool {
		var err error
		if len(s.addrs) > 1 {
			node, err = s.broker.(adapter.Replicated).Leader(b.Context())
		}
		return err == nil
	}, time.Minute, 50*time.Millisecond)
	return s.addrs[node]
}

// peakMemory returns the highest resident size of any node in MiB, or 0 without /proc.
func (s benchServer) peakMemory() (mib float64) {
	for _, n := range s.Nodes {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
		_, rest, _ := strings.Cut(string(status), "VmHWM:")
		var kib float64
		_, _ = fmt.Sscan(rest, &kib)
		mib = max(mib, kib/1024)
	}
	return mib
}

// A producer opens a connection, and returns a function that appends one message and waits
// for its acknowledgement.
type producer func(b *testing.B, addr string) func() error

func natsProducer(b *testing.B, addr string) func() error {
	conn, err := natsclient.Connect("nats://" + addr)
	require.NoError(b, err)
	b.Cleanup(conn.Close)
	js, err := conn.JetStream()
	require.NoError(b, err)
	return func() error {
		_, err := js.Publish(benchTopic+".b", []byte(benchPayload))
		return err
	}
}

// kafkaAddr returns the Kafka address of the purgelabd node with an HTTP address.
func kafkaAddr(b *testing.B, addr string) string {
	var status struct {
		Nodes []struct{ HTTP, Kafka string }
	}
	h := adapter.NewHTTP(addr, nil)
	defer h.Close()
	require.NoError(b, h.Call(b.Context(), http.MethodGet, "/v1/status", "", nil, &status))
	self := slices.IndexFunc(status.Nodes, func(n struct{ HTTP, Kafka string }) bool { return n.HTTP == addr })
	return status.Nodes[self].Kafka
}

func kafkaClient(b *testing.B, addr string) *kgo.Client {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(benchTopic),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(b, err)
	b.Cleanup(client.Close)
	return client
}

func kafkaProducer(b *testing.B, addr string) func() error {
	client := kafkaClient(b, addr)
	return func() error {
		return client.ProduceSync(context.Background(), kgo.StringRecord(benchPayload)).FirstErr()
	}
}

func httpProducer(b *testing.B, addr string) func() error {
	post := httpPoster(b, addr)
	return func() error { return post("append", `{"payloads":["`+benchPayload+`"]}`) }
}

// httpPoster returns a function that posts an operation to purgelabd's HTTP API, and repeats it for
// up to a minute while the status is 503.
func httpPoster(b *testing.B, addr string) func(operation, body string) error {
	client := &http.Client{Transport: &http.Transport{}}
	b.Cleanup(client.CloseIdleConnections)
	return func(operation, body string) error {
		for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
			r, err := client.Post("http://"+addr+benchPath+operation, "application/json", strings.NewReader(body))
			if err != nil {
				return err
			}
			text, err := io.ReadAll(r.Body)
			r.Body.Close()
			if err != nil || r.StatusCode == http.StatusOK {
				return err
			}
			if r.StatusCode != http.StatusServiceUnavailable || time.Now().After(end) {
				return fmt.Errorf("%s: %s", r.Status, text)
			}
		}
	}
}

// contender is one of the servers that a benchmark compares, with its clients and their timings.
type contender struct {
	name      string
	server    benchServer
	clients   []func() error
	elapsed   time.Duration
	latencies []time.Duration
}

func (c *contender) turn(b *testing.B) {
	var mu sync.Mutex
	var group sync.WaitGroup
	begin := time.Now()
	for _, send := range c.clients {
		group.Go(func() {
			var own []time.Duration
			for call := time.Now(); call.Sub(begin) < benchTurn; call = time.Now() {
				if err := send(); err != nil {
					b.Errorf("%s: %v", c.name, err)
					return
				}
				own = append(own, time.Since(call))
			}
			mu.Lock()
			defer mu.Unlock()
			c.latencies = append(c.latencies, own...)
		})
	}
	group.Wait()
	c.elapsed += time.Since(begin)
}

func (c *contender) rate() float64 { return float64(len(c.latencies)) / c.elapsed.Seconds() }

func percentileMillis(d []time.Duration, percent int) float64 {
	slices.Sort(d)
	return d[len(d)*percent/100].Seconds() * 1000
}

// BenchmarkServerAppend compares purgelabd's two APIs with NATS JetStream and Apache Kafka. Each
// client appends one message at a time. An iteration is one turn for each server.
func BenchmarkServerAppend(b *testing.B) {
	program := suite.Purgelabd(b)
	for _, nodes := range []int{1, 3} {
		b.Run(fmt.Sprintf("nodes=%d", nodes), func(b *testing.B) {
			var all []*contender
			add := func(name, target, program string, connect producer) {
				c := &contender{name: name, server: startBenchServer(b, target, program, "advance", nodes)}
				addr := c.server.leader(b)
				for range benchClients {
					send := connect(b, addr)
					require.NoError(b, send())
					c.clients = append(c.clients, send)
				}
				all = append(all, c)
			}
			add("nats", "nats", "", natsProducer)
			add("apache", "kafka", "", kafkaProducer)
			add("kafka", "purgelabd", program, func(b *testing.B, addr string) func() error { return kafkaProducer(b, kafkaAddr(b, addr)) })
			add("http", "purgelabd", program, httpProducer)
			for range warmUpTurns {
				for _, c := range all {
					c.turn(b)
					c.elapsed, c.latencies = 0, nil
				}
			}
			for b.Loop() {
				for _, c := range all {
					c.turn(b)
				}
			}
			b.ReportMetric(0, "ns/op")
			for i, c := range all {
				require.NotEmpty(b, c.latencies)
				b.ReportMetric(c.rate(), c.name+"-appends/s")
				b.ReportMetric(percentileMillis(c.latencies, 99), c.name+"-p99-ms")
				b.ReportMetric(c.server.peakMemory(), c.name+"-MiB")
				if i > 0 {
					b.ReportMetric(c.rate()/all[0].rate(), c.name+"/nats")
				}
			}
			b.ReportMetric(all[2].rate()/all[1].rate(), "kafka/apache")
		})
	}
}

// BenchmarkServerDeleteRecords compares the latency of DeleteRecords with that of Apache Kafka.
// In an iteration, each server appends 1,000 messages and deletes them. Unlike purgelabd, Kafka
// answers before the new start is on disk.
func BenchmarkServerDeleteRecords(b *testing.B) {
	const messages = 1000
	program := suite.Purgelabd(b)
	for _, nodes := range []int{1, 3} {
		b.Run(fmt.Sprintf("nodes=%d", nodes), func(b *testing.B) {
			servers := [2]benchServer{startBenchServer(b, "kafka", "", "", nodes), startBenchServer(b, "purgelabd", program, "advance", nodes)}
			clients := [2]*kgo.Client{kafkaClient(b, servers[0].leader(b)), kafkaClient(b, kafkaAddr(b, servers[1].leader(b)))}
			var times [2][]time.Duration
			round := func() {
				for i, client := range clients {
					records := make([]*kgo.Record, messages)
					for j := range records {
						records[j] = kgo.StringRecord(benchPayload)
					}
					require.NoError(b, client.ProduceSync(b.Context(), records...).FirstErr())
					var cutoffs kadm.Offsets
					end := records[messages-1].Offset + 1
					cutoffs.AddOffset(benchTopic, 0, end, -1)
					begin := time.Now()
					deleted, err := kadm.NewClient(client).DeleteRecords(b.Context(), cutoffs)
					times[i] = append(times[i], time.Since(begin))
					require.NoError(b, err)
					require.Equal(b, end, deleted[benchTopic][0].LowWatermark)
				}
			}
			for range warmUpTurns {
				round()
			}
			times = [2][]time.Duration{}
			for b.Loop() {
				round()
			}
			b.ReportMetric(0, "ns/op")
			for i, name := range []string{"apache", "kafka"} {
				b.ReportMetric(percentileMillis(times[i], 50), name+"-p50-ms")
				b.ReportMetric(percentileMillis(times[i], 99), name+"-p99-ms")
				b.ReportMetric(servers[i].peakMemory(), name+"-MiB")
			}
			b.ReportMetric(percentileMillis(times[1], 50)/percentileMillis(times[0], 50), "kafka/apache")
		})
	}
}

// BenchmarkServerPurge compares the median time of a purge of 10 million messages with that
// of 10,000, on one node. Each purge directly follows the appends that filled the partition.
func BenchmarkServerPurge(b *testing.B) {
	const batch = 10_000
	body := `{"payloads":[` + strings.Repeat(`"0123456789",`, batch-1) + `"0123456789"]}`
	program := suite.Purgelabd(b)
	for _, design := range []string{"ordered", "advance"} {
		b.Run(design, func(b *testing.B) {
			sizes := [2]int{batch, 10_000_000}
			var posters [2]func(operation, body string) error
			var times [2][]time.Duration
			for i := range posters {
				posters[i] = httpPoster(b, startBenchServer(b, "purgelabd", program, design, 1).addrs[0])
			}
			for b.Loop() {
				for i, post := range posters {
					for range sizes[i] / batch {
						require.NoError(b, post("append", body))
					}
					begin := time.Now()
					require.NoError(b, post("purge", "{}"))
					times[i] = append(times[i], time.Since(begin))
					time.Sleep(time.Second) // the removal of files must not slow the other server
				}
			}
			small, large := percentileMillis(times[0], 50), percentileMillis(times[1], 50)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(small, "10k-ms")
			b.ReportMetric(large, "10M-ms")
			b.ReportMetric(large/small, "ratio")
		})
	}
}
