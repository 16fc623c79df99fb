package probe

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/adapter/nats"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/model/operation"
)

// BenchmarkRecording compares the rate of 8 recorded clients with that of a bare loop,
// which sends the same requests without choosing or recording them. Both get a new stream
// on the same NATS server.
func BenchmarkRecording(b *testing.B) {
	const clients = 8
	s, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, JetStream: true, StoreDir: b.TempDir()})
	require.NoError(b, err)
	s.Start()
	defer s.Shutdown()
	require.True(b, s.ReadyForConnections(time.Minute))
	broker, err := nats.Target.Open(adapter.Config{Addrs: []string{s.Addr().String()}, Topic: "bench", Replicas: 1})
	require.NoError(b, err)
	create := func() adapter.Profile {
		require.NoError(b, broker.Delete(b.Context()))
		profile, err := broker.Create(b.Context())
		require.NoError(b, err)
		// An ack depends on its delivery, so the bare loop could not repeat it.
		profile.Features = slices.DeleteFunc(profile.Features, func(f operation.Feature) bool { return f == operation.FeaturePollNext })
		return profile
	}
	var recorded, bare time.Duration
	operations := 0
	for b.Loop() {
		path := filepath.Join(b.TempDir(), HistoryFile)
		recorded += recordFor(b, broker, create(), clients, path)
		history, err := new(foreign.Reader).ReadFiles([]string{path}, foreign.Purgelab)
		require.NoError(b, err)
		operations += len(history.Ops)
		create()
		bare += replayBare(b, broker, clients, history.Ops)
	}
	b.ReportMetric(float64(operations)/recorded.Seconds(), "ops/s")
	b.ReportMetric(bare.Seconds()/recorded.Seconds(), "of-bare")
}

func recordFor(b *testing.B, broker adapter.Broker, profile adapter.Profile, clients int, path string) time.Duration {
	f, err := os.Create(path)
	require.NoError(b, err)
	defer f.Close()
	recorder := traffic.NewRecorder(f, strings.NewReplacer())
	t := traffic.New(broker, &profile, recorder, traffic.Options{Clients: clients, Timeout: time.Minute, Seed: 1})
	defer t.Close()
	stop, cancel := context.WithTimeout(b.Context(), time.Second)
	defer cancel()
	begin := time.Now()
	t.Run(b.Context(), stop)
	require.NoError(b, recorder.Flush())
	return time.Since(begin)
}

func replayBare(b *testing.B, broker adapter.Broker, clients int, ops []operation.Op) time.Duration {
	queue := make(chan *operation.Op, len(ops))
	for i := range ops {
		queue <- &ops[i]
	}
	close(queue)
	begin := time.Now()
	var group sync.WaitGroup
	for range clients {
		c, err := broker.Connect(b.Context(), 0)
		require.NoError(b, err)
		group.Go(func() {
			defer c.Close()
			for o := range queue {
				if _, err := c.Do(b.Context(), o); err != nil {
					b.Error(err)
				}
			}
		})
	}
	group.Wait()
	return time.Since(begin)
}

// BenchmarkExhaustive measures the scripts per second of an exhaustive probe of one node, with its kills and
// restarts. Its peer replays one short script alone, on a new broker each time.
func BenchmarkExhaustive(b *testing.B) {
	const limit = 30 * time.Second
	for _, name := range append([]string{"nats"}, strings.Fields(*brokers)...) {
		b.Run(name, func(b *testing.B) {
			o := Defaults(name)
			o.Out, o.Force = b.TempDir(), true
			scripts := 0
			for b.Loop() {
				r, err := (&Exhaustive{Options: o, TimeLimit: limit}).Run(b.Context())
				require.NoError(b, err)
				scripts += r.Probes
			}
			shared := float64(scripts) / b.Elapsed().Seconds()

			o.Out, o.Replay = b.TempDir(), filepath.Join(b.TempDir(), ScriptFile)
			require.NoError(b, os.WriteFile(o.Replay, []byte("purgelab script 1\nappend m1\nkill all\nrestart all\n"), 0o644))
			replays, begin := 0, time.Now()
			for ; time.Since(begin) < limit/10; replays++ {
				_, err := Run(b.Context(), o)
				require.NoError(b, err)
			}
			b.ReportMetric(shared, "scripts/s")
			b.ReportMetric(shared*time.Since(begin).Seconds()/float64(replays), "x-alone")
		})
	}
}

var brokers = flag.String("brokers", "", "further brokers of BenchmarkRecording, each with an optional cluster size: kafka kafka:3 iggy")

var kafkaPeer = flag.String("kafka-peer", "", "shell command that plays scripts on the Kafka at {port} and prints N scripts/s, as the peer of BenchmarkKafkaSearch")

// BenchmarkKafkaSearch measures the scripts per second of an exhaustive probe of Apache Kafka without faults, from
// its first result on. The peer gets a broker of its own, and its highest rate counts.
func BenchmarkKafkaSearch(b *testing.B) {
	o := Defaults("kafka")
	o.Out, o.Force, o.Fixed = b.TempDir(), true, []string{"faults"}
	var rate float64
	for b.Loop() {
		var began time.Time
		var before int
		search := &Exhaustive{Options: o, TimeLimit: time.Minute, Known: []string{TrackRecord}, Updated: func(r *SweepResult) {
			if before == 0 {
				began, before = time.Now(), r.Probes
			}
		}}
		r, err := search.Run(b.Context())
		require.NoError(b, err)
		rate = float64(r.Probes-before) / time.Since(began).Seconds()
	}
	b.ReportMetric(rate, "scripts/s")
	if *kafkaPeer != "" {
		b.ReportMetric(rate/rateOfKafkaPeer(b), "x-peer")
	}
}

func rateOfKafkaPeer(b *testing.B) (highest float64) {
	target, err := config.FindTarget("kafka")
	require.NoError(b, err)
	c := adapter.Config{Topic: benchTopic, Replicas: 1, Local: true, Progress: os.Stderr, Warn: b.Logf}
	launch(b, target, b.TempDir(), &c)
	_, port, _ := strings.Cut(c.Addrs[0], ":")
	output, err := exec.Command("sh", "-c", strings.ReplaceAll(*kafkaPeer, "{port}", port)).CombinedOutput()
	require.NoError(b, err, "%s", output)
	b.Logf("%s", output)
	for _, match := range regexp.MustCompile(`([\d.]+) scripts/s`).FindAllStringSubmatch(string(output), -1) {
		rate, err := strconv.ParseFloat(match[1], 64)
		require.NoError(b, err)
		highest = max(highest, rate)
	}
	require.Positive(b, highest, "the peer has printed no rate")
	return highest
}
