package kafkarecord

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
)

// Every recording of a correct broker must pass. The end-to-end suite samples the clients on one broker, and the nightly
// suite has all of them on one and on three.

const realPatience = 30 * time.Second

// workload runs a client against a topic that does not exist yet.
type workload func(t *testing.T, address, topic string, replicas int)

// lives is the number of times that a workload creates its topic.
func lives() int {
	if suite.Exhaustive() {
		return 4
	}
	return 2
}

func program(args func(t *testing.T) []string) workload {
	return func(t *testing.T, address, topic string, replicas int) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		command := append(args(t), address, topic, fmt.Sprint(replicas), fmt.Sprint(lives()))
		client := exec.CommandContext(ctx, command[0], command[1:]...)
		client.Env = append(os.Environ(), "PYTHONPATH="+suite.Installed(t, "kafka-clients", "python"))
		out, err := client.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
}

func python(client string) workload {
	return program(func(*testing.T) []string { return []string{"python3", "testdata/workload.py", client} })
}

func javaClient(protocol string) workload {
	return program(func(t *testing.T) []string { return java(t, "testdata/Workload.java", protocol) })
}

// traffic keeps a producer and a member of a group of franz-go busy until stop is called.
type traffic struct {
	read atomic.Int64
	stop func()
}

func startTraffic(t *testing.T, address, topic string, options ...kgo.Opt) *traffic {
	ctx, cancel := context.WithCancel(t.Context())
	x, running := &traffic{}, new(sync.WaitGroup)
	client := newClient(t, address, append(options, kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), kgo.DefaultProduceTopic(topic))...)
	running.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			client.Produce(ctx, kgo.KeyStringRecord(fmt.Sprint(i), "value"), nil)
			time.Sleep(5 * time.Millisecond)
		}
	})
	running.Go(func() {
		for ctx.Err() == nil {
			x.read.Add(int64(client.PollFetches(ctx).NumRecords()))
			_ = client.CommitUncommittedOffsets(ctx) // the recorder judges the reply
		}
	})
	x.stop = func() {
		cancel()
		running.Wait()
		client.Close()
	}
	return x
}

// awaitReads waits until the consumer has read some further records.
func (x *traffic) awaitReads(t *testing.T) {
	before := x.read.Load()
	require.Eventually(t, func() bool { return x.read.Load() >= before+50 }, 2*time.Minute, 10*time.Millisecond)
}

func createTopic(t testing.TB, admin *kadm.Client, topic string, replicas int, configs map[string]*string) {
	_, err := admin.CreateTopic(t.Context(), 3, int16(replicas), configs, topic)
	require.NoError(t, err)
}

// cutTopic deletes some records of one partition, and all of another.
func cutTopic(t *testing.T, admin *kadm.Client, topic string) {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, 5, -1)
	offsets.AddOffset(topic, 1, -1, -1)
	_, _ = admin.DeleteRecords(t.Context(), offsets) // the recorder judges the reply
}

// franzGo deletes records, and the topic, while its clients write and read.
func franzGo(options ...kgo.Opt) workload {
	return func(t *testing.T, address, topic string, replicas int) {
		admin := kadm.NewClient(newClient(t, address))
		defer admin.Close()
		for life := range lives() {
			createTopic(t, admin, topic, replicas, nil)
			x := startTraffic(t, address, topic, options...)
			x.awaitReads(t)
			cutTopic(t, admin, topic)
			x.awaitReads(t)
			if life+1 < lives() {
				_, err := admin.DeleteTopic(t.Context(), topic)
				require.NoError(t, err)
			}
			x.stop()
		}
	}
}

// transactions copies records from one topic to another, and aborts every third transaction.
func transactions(t *testing.T, address, topic string, replicas int) {
	admin := kadm.NewClient(newClient(t, address))
	defer admin.Close()
	createTopic(t, admin, topic, replicas, nil)
	createTopic(t, admin, topic+"-copy", replicas, map[string]*string{"message.timestamp.type": new("LogAppendTime")})
	source := startTraffic(t, address, topic)
	defer source.stop()
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(address), kgo.DisableClientMetrics(), kgo.TransactionalID(topic), kgo.ConsumerGroup(topic+"-copier"), kgo.ConsumeTopics(topic))
	require.NoError(t, err)
	defer session.Close()
	reader := newClient(t, address, kgo.ConsumeTopics(topic+"-copy"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer reader.Close()
	for i := range 9 {
		records := session.PollFetches(t.Context()).Records()
		require.NoError(t, session.Begin())
		for _, r := range records {
			session.Produce(t.Context(), &kgo.Record{Topic: topic + "-copy", Key: r.Key, Value: r.Value}, nil)
		}
		require.NoError(t, session.Client().Flush(t.Context()))
		if i == 5 {
			cutTopic(t, admin, topic+"-copy")
		}
		_, err := session.End(t.Context(), i%3 != 2)
		require.NoError(t, err)
	}
	require.NotEmpty(t, reader.PollFetches(t.Context()).Records())
}

// weakAcks returns the options of a producer that does not wait for the followers.
func weakAcks(acks kgo.Acks) []kgo.Opt {
	return []kgo.Opt{kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite()}
}

type clientCase struct {
	name string
	run  workload
	// mayNeedHoles is set if the timing decides whether the recording needs that allowance.
	mayNeedHoles, needsHoles bool
	sampled, onlyKafka       bool
}

var clientCases = []clientCase{
	{name: "franz-go", run: franzGo(), sampled: true},
	{name: "librdkafka", run: python("confluent-kafka"), sampled: true},
	{name: "kafka-python", run: python("kafka-python")},
	{name: "java", run: javaClient("classic")},
	{name: "java-kip-848", run: javaClient("consumer"), onlyKafka: true},
	{name: "versions-of-2.1", run: franzGo(kgo.MaxVersions(kversion.V2_1_0()), kgo.ProducerBatchCompression(kgo.GzipCompression()))},
	{name: "acks-1", run: franzGo(weakAcks(kgo.LeaderAck())...), mayNeedHoles: true},
	{name: "acks-0", run: franzGo(weakAcks(kgo.NoAck())...), mayNeedHoles: true, sampled: true},
	{name: "transactions", run: transactions, needsHoles: true, sampled: true, onlyKafka: true},
}

func recordClients(t *testing.T, nodes []*node, isKafka bool) {
	for _, c := range clientCases {
		if c.onlyKafka && !isKafka || !c.sampled && !suite.Exhaustive() {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			r := start(t, realPatience, nodes[0].address)
			c.run(t, r.Address(), c.name, len(nodes))
			o := finish(t, r)
			var allow []string
			if c.needsHoles || c.mayNeedHoles && (o.omits("acks=0") || o.omits("expect no reply")) {
				allow = append(allow, "holes")
			}
			if len(nodes) > 1 && slices.Contains(o.allow, "undone-cuts") { // a new topic has new leaders
				allow = append(allow, "undone-cuts")
			}
			o.requirePass(t, allow...)
			require.Positive(t, o.Evidence.Messages)
			require.Positive(t, o.Evidence.PurgesSeen)
		})
	}
}

// recordChangeOfLeader ends the leader of a partition with a signal while clients use it, and starts it again.
func recordChangeOfLeader(t *testing.T, nodes []*node, signal os.Signal) {
	topic := "leader-" + signal.String()
	r := start(t, realPatience, nodes[0].address, nodes[1].address)
	admin := kadm.NewClient(newClient(t, r.Address()))
	createTopic(t, admin, topic, len(nodes), nil)
	createTopic(t, admin, topic+"-acks-1", len(nodes), nil)
	both := []*traffic{startTraffic(t, r.Address(), topic), startTraffic(t, r.Address(), topic+"-acks-1", weakAcks(kgo.LeaderAck())...)}
	var cutoff int64
	progress := func() {
		for _, x := range both {
			x.awaitReads(t)
		}
		// On a new leader, a cut at -1 has a known bug.
		var offsets kadm.Offsets
		cutoff += 3
		offsets.AddOffset(topic, 0, cutoff, -1)
		_, _ = admin.DeleteRecords(t.Context(), offsets) // the recorder judges the reply
	}
	progress()
	leader := leaderOf(t, nodes, topic)
	require.NoError(t, leader.process.Process.Signal(signal))
	_ = leader.process.Wait() // it reports the signal
	require.Eventually(t, func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.topics[topic].partitions[0].moved
	}, 2*time.Minute, 10*time.Millisecond)
	progress()
	leader.start()
	awaitCluster(t, nodes)
	progress()
	for _, x := range both {
		x.stop()
	}
	admin.Close()
	o := finish(t, r)
	require.Subset(t, []string{"holes", "undone-cuts"}, o.allow)
	if o.Total.Verdict == verdict.Undecided { // the old leader may take a write with acks=1 with it
		require.Empty(t, o.Errors)
		for _, p := range o.Partitions {
			if p.Verdict != verdict.Pass {
				require.Contains(t, p.Name, "-acks-1")
				require.Contains(t, p.Reason, "was acknowledged and not read back")
			}
		}
		o.requireUndecided(t, "-acks-1")
		return
	}
	o.requirePass(t, o.allow...)
}

func TestClientsOfOneBroker(t *testing.T) {
	suite.E2E(t, "kafka-clients")
	t.Run("kafka", func(t *testing.T) {
		nodes := startKafka(t, 1)
		recordClients(t, nodes, true)
		t.Run("expiries", func(t *testing.T) { recordExpiries(t, nodes[0].address) })
		t.Run("cleaner", func(t *testing.T) { recordCleaner(t, nodes[0].address) })
		recordRemovalsOfEvidence(t, func(*testing.T) string { return nodes[0].address }, true)
	})
	t.Run("purgelabd", func(t *testing.T) { recordClients(t, startPurgelabd(t, 1), false) })
}

func TestClientsOfThreeBrokers(t *testing.T) {
	suite.E2E(t, "kafka-clients")
	suite.Nightly(t)
	for name, startNodes := range map[string]func(testing.TB, int) []*node{"kafka": startKafka, "purgelabd": startPurgelabd} {
		t.Run(name, func(t *testing.T) {
			nodes := startNodes(t, 3)
			recordClients(t, nodes, name == "kafka")
			t.Run("shutdown", func(t *testing.T) { recordChangeOfLeader(t, nodes, syscall.SIGTERM) })
			t.Run("kill", func(t *testing.T) { recordChangeOfLeader(t, nodes, os.Kill) })
		})
	}
}

func TestChangeOfLeader(t *testing.T) {
	suite.E2E(t, "purgelabd")
	recordChangeOfLeader(t, startPurgelabd(t, 3), os.Kill)
}
