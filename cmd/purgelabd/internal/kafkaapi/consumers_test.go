package kafkaapi_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"purgelab/cmd/purgelabd/internal/servertest"
)

// consumerClient is a client library. Its consumer subscribes to a topic, in the group of the
// same name, and passes the value of each record to seen.
type consumerClient struct {
	name string
	// onlyEarliest marks a client that moves to the start whatever its reset policy is.
	onlyEarliest bool
	start        func(t *testing.T, addrs []string, topic, reset string, seen func(string)) (stop, kill func())
}

// consumer is a running member of a consumer group. The value of each record that it reads names that
// record's partition and offset.
type consumer struct {
	stop, kill func()
	mu         sync.Mutex
	offsets    [2][]int64
}

func (c *consumer) seen(partition int) []int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.offsets[partition])
}

// groupTest holds the topic and the consumer group with which one client library is tested.
type groupTest struct {
	consumerClient
	t        *testing.T
	addrs    []string
	producer *kgo.Client
	admin    *kadm.Client
	end      int64 // of both partitions
	members  []*consumer
	from     int64 // the end when the members started
}

func (g *groupTest) join(reset string) *consumer {
	c := &consumer{}
	c.stop, c.kill = g.start(g.t, g.addrs, g.name, reset, func(value string) {
		var partition, offset int
		if _, err := fmt.Sscanf(value, "%d:%d", &partition, &offset); err == nil {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.offsets[partition] = append(c.offsets[partition], int64(offset))
		}
	})
	g.members = append(g.members, c)
	return c
}

// produce fills both partitions up to an offset.
func (g *groupTest) produce(end int64) {
	var records []*kgo.Record
	for ; g.end < end; g.end++ {
		for p := range int32(2) {
			records = append(records, &kgo.Record{Topic: g.name, Partition: p, Value: fmt.Appendf(nil, "%d:%d", p, g.end)})
		}
	}
	require.NoError(g.t, g.producer.ProduceSync(g.t.Context(), records...).FirstErr())
}

func (g *groupTest) deleteRecords(cutoff int64) {
	var offsets kadm.Offsets
	offsets.AddOffset(g.name, 0, cutoff, -1)
	offsets.AddOffset(g.name, 1, cutoff, -1)
	deleted, err := g.admin.DeleteRecords(g.t.Context(), offsets)
	require.NoError(g.t, errors.Join(err, deleted.Error()))
}

// await waits until done returns true, polling slowly enough to leave the clients some CPU time.
func (g *groupTest) await(what string, done func() bool) {
	g.t.Helper()
	eventually(g.t, g.name+": "+what, func() bool {
		time.Sleep(pace)
		return done()
	})
}

func (g *groupTest) awaitCommits() {
	g.await("commits at the end", func() bool {
		offsets, err := g.admin.FetchOffsets(g.t.Context(), g.name)
		if err != nil { // for this request, franz-go keeps a coordinator that it cannot reach
			_, client := newClient(g.t, g.addrs)
			g.admin.Close()
			g.admin = kadm.NewClient(client)
		}
		return err == nil && offsets[g.name][0].At == g.end && offsets[g.name][1].At == g.end
	})
}

// awaitMembers waits until n members share the partitions evenly.
func (g *groupTest) awaitMembers(n int) {
	g.await(fmt.Sprint(n, " members"), func() bool {
		groups, err := g.admin.DescribeGroups(g.t.Context(), g.name)
		described := groups[g.name]
		return err == nil && described.State == "Stable" && len(described.Members) == n &&
			!slices.ContainsFunc(described.Members, func(m kadm.DescribedGroupMember) bool {
				a, ok := m.Assigned.AsConsumer()
				return !ok || len(a.Topics) != 1 || len(a.Topics[0].Partitions) != 2/n
			})
	})
}

// readsFrom requires a member to read exactly the records from an offset on, and to commit them.
func (g *groupTest) readsFrom(c *consumer, from int64) {
	want := between(from, g.end)
	g.await("records", func() bool { return slices.Contains(c.seen(0), g.end-1) && slices.Contains(c.seen(1), g.end-1) })
	require.Equal(g.t, [][]int64{want, want}, [][]int64{c.seen(0), c.seen(1)}, g.name)
	g.awaitCommits()
}

func (g *groupTest) resumes() {
	g.produce(10)
	c := g.join("earliest")
	g.readsFrom(c, 0)
	c.stop()

	// The deletion stays below the commit.
	g.produce(20)
	g.deleteRecords(5)
	c = g.join("earliest")
	g.readsFrom(c, 10)
	c.stop()

	// The deletions pass the commit.
	g.produce(30)
	g.deleteRecords(25)
	c = g.join("earliest")
	g.readsFrom(c, 25)
	c.stop()

	g.produce(40)
	g.deleteRecords(35)
	c = g.join("latest")
	if g.onlyEarliest {
		g.readsFrom(c, 35)
	} else {
		g.await("new records", func() bool {
			g.produce(g.end + 1)
			return len(c.seen(0)) > 0 && len(c.seen(1)) > 0
		})
		require.GreaterOrEqual(g.t, min(c.seen(0)[0], c.seen(1)[0]), int64(40), g.name)
		g.awaitCommits()
	}
	c.stop()
}

// testConsumerGroups tests the consumer groups of all client libraries concurrently, on one cluster
// of three nodes. All clients finish each phase of the test before the next begins.
func testConsumerGroups(t *testing.T, addrs []string, killNode func(id int), clients ...consumerClient) {
	var groups []*groupTest
	for _, client := range clients {
		_, producer := newClient(t, addrs, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
		_, admin := newClient(t, addrs)
		g := &groupTest{consumerClient: client, t: t, addrs: addrs, producer: producer, admin: kadm.NewClient(admin)}
		_, err := g.admin.CreateTopic(t.Context(), 2, 3, nil, g.name)
		require.NoError(t, err)
		groups = append(groups, g)
	}
	phase := func(f func(*groupTest)) {
		var running sync.WaitGroup
		for _, g := range groups {
			running.Go(func() { f(g) })
		}
		running.Wait()
		if t.Failed() {
			t.FailNow()
		}
	}
	phase((*groupTest).resumes)

	phase(func(g *groupTest) {
		g.members, g.from = nil, g.end
		g.join("latest") // with this policy, a lost commit would skip records
		g.join("latest")
		g.awaitMembers(2)
		g.produce(g.end + 10)
	})
	coordinator := groups[0].admin.FindGroupCoordinators(t.Context(), "any")["any"]
	require.NoError(t, coordinator.Err)
	killNode(int(coordinator.NodeID))
	phase(func(g *groupTest) {
		g.produce(g.end + 10)
		g.awaitCommits()
		g.awaitMembers(2)
		g.produce(g.end + 10)
		g.members[0].kill()
		g.produce(g.end + 10)
		g.awaitMembers(1)
		g.produce(g.end + 10)
		g.awaitCommits()
		g.members[1].stop()
		for p := range 2 {
			require.Subset(t, slices.Concat(g.members[0].seen(p), g.members[1].seen(p)), between(g.from, g.end), "%s, partition %d", g.name, p)
		}
	})
}

func between(from, to int64) (offsets []int64) {
	for o := from; o < to; o++ {
		offsets = append(offsets, o)
	}
	return offsets
}

const pace = 100 * time.Millisecond

// quickGroup shortens the waits of franz-go's consumer.
var quickGroup = []kgo.Opt{kgo.SessionTimeout(6 * time.Second), kgo.HeartbeatInterval(pace), kgo.AutoCommitInterval(pace)}

// startFranz runs franz-go's consumer. Killing it cuts its connections.
func startFranz(t *testing.T, addrs []string, topic, reset string, seen func(string)) (stop, kill func()) {
	alive, kill := context.WithCancel(t.Context())
	dialer := func(_ context.Context, network, addr string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(alive, network, addr)
		if err == nil {
			context.AfterFunc(alive, func() { c.Close() })
		}
		return c, err
	}
	policy := map[string]kgo.Offset{"earliest": kgo.NewOffset().AtStart(), "latest": kgo.NewOffset().AtEnd()}[reset]
	_, client := newClient(t, addrs, slices.Concat(quickGroup, []kgo.Opt{
		kgo.WithContext(alive), kgo.Dialer(dialer), kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(policy), kgo.FetchMaxWait(pace),
	})...)
	go func() {
		for fetches := (kgo.Fetches{}); alive.Err() == nil && !fetches.IsClientClosed(); {
			fetches = client.PollFetches(alive)
			fetches.EachRecord(func(r *kgo.Record) { seen(string(r.Value)) })
		}
	}()
	return client.Close, kill
}

func TestConsumerGroup(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, servertest.Options{Nodes: 3})
	testConsumerGroups(t, c.KafkaAddrs(), func(id int) { c.Nodes[id-1].Stop() }, consumerClient{name: "franz-go", start: startFranz})
}
