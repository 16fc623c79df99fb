package kafkarecord

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"purgelab/internal/suite"
)

// node is a server that runs until its test ends.
type node struct {
	t       testing.TB
	address string
	args    []string
	process *exec.Cmd
}

func freeAddresses(t testing.TB, n int) (addresses []string) {
	// A process that a parallel test starts meanwhile would keep the sockets listening until its exec.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer l.Close()
		addresses = append(addresses, l.Addr().String())
	}
	return addresses
}

func (n *node) start() {
	t := n.t
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer log.Close()
	process := exec.Command(n.args[0], n.args[1:]...)
	process.Stdout, process.Stderr = log, log
	require.NoError(t, process.Start())
	n.process = process
	t.Cleanup(func() {
		kill(process)
		if text, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("the log of %s ends with:\n%s", n.address, text[max(len(text)-2000, 0):])
		}
	})
}

// kill may be called again for a process.
func kill(process *exec.Cmd) {
	_ = process.Process.Kill()
	_ = process.Wait()
}

func (n *node) awaitListening(t testing.TB) {
	require.Eventually(t, func() bool {
		conn, err := net.Dial("tcp", n.address)
		return err == nil && conn.Close() == nil
	}, 3*time.Minute, 10*time.Millisecond)
}

// startMock starts the Kafka mock, with a limit on its memory and processor time.
func startMock(t testing.TB, mode string) *node {
	const limits = `ulimit -d 1048576; ulimit -t 60; exec "$0" "$@"`
	n := &node{t: t, address: freeAddresses(t, 1)[0]}
	_, port, _ := net.SplitHostPort(n.address)
	n.args = []string{"sh", "-c", limits, mockProgram(t), "-mode", mode, "-port", port, "-data", t.TempDir()}
	n.start()
	n.awaitListening(t)
	return n
}

func mockProgram(t testing.TB) string {
	return suite.Program(t, "purgelab/linearizability/internal/kafkacase/testdata/mock")
}

func startPurgelabd(t testing.TB, size int) (nodes []*node) {
	addresses := freeAddresses(t, 3*size)
	for i := range size {
		n := &node{t: t, address: addresses[i], args: []string{suite.Purgelabd(t), "--data", t.TempDir(), "--kafka", addresses[i], "--http", addresses[size+i]}}
		if size > 1 {
			n.args = append(n.args, "--id", fmt.Sprint(i+1), "--peers", strings.Join(addresses[2*size:], ","))
		}
		nodes = append(nodes, n)
	}
	return startCluster(t, nodes)
}

// kafkaProperties keeps Kafka's defaults, except to save time and memory. A topic that a client creates by
// accident has the partitions and replicas of the workloads.
const kafkaProperties = `process.roles=broker,controller
node.id=%[1]d
listeners=PLAINTEXT://%[2]s,CONTROLLER://%[3]s
controller.listener.names=CONTROLLER
controller.quorum.voters=%[4]s
log.dirs=%[5]s
num.partitions=3
default.replication.factor=%[6]d
offsets.topic.replication.factor=%[6]d
transaction.state.log.replication.factor=%[6]d
min.insync.replicas=%[7]d
transaction.state.log.min.isr=%[7]d
offsets.topic.num.partitions=%[6]d
transaction.state.log.num.partitions=1
group.initial.rebalance.delay.ms=0
log.cleaner.backoff.ms=100
log.cleaner.dedupe.buffer.size=4194304
log.index.size.max.bytes=262144
log.initial.task.delay.ms=200
log.retention.check.interval.ms=200
offsets.retention.check.interval.ms=200
transaction.abort.timed.out.transaction.cleanup.interval.ms=200
`

// authorizerProperties suit one node. Several controllers would need a super user to elect their leader.
const authorizerProperties = `authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
allow.everyone.if.no.acl.found=true
`

// java returns the command that runs a class of Kafka's broker or client.
func java(t testing.TB, args ...string) []string {
	jars := filepath.Join(suite.Installed(t, "kafka-clients", "jars"), "*")
	return append([]string{"java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", jars}, args...)
}

func startKafka(t testing.TB, size int) (nodes []*node) {
	addresses := freeAddresses(t, 2*size)
	var voters []string
	for i := range size {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, addresses[size+i]))
	}
	var formatting sync.WaitGroup
	for i := range size {
		config := filepath.Join(t.TempDir(), "kafka.properties")
		text := fmt.Appendf(nil, kafkaProperties, i+1, addresses[i], addresses[size+i], strings.Join(voters, ","), t.TempDir(), size, size/2+1)
		if size == 1 {
			text = append(text, authorizerProperties...)
		}
		require.NoError(t, os.WriteFile(config, text, 0o644))
		format := java(t, "kafka.tools.StorageTool", "format", "--cluster-id", "cHVyZ2VsYWItY2x1c3Rlcg", "--config", config)
		formatting.Go(func() {
			out, err := exec.Command(format[0], format[1:]...).CombinedOutput()
			assert.NoError(t, err, "%s", out)
		})
		nodes = append(nodes, &node{t: t, address: addresses[i], args: java(t, "kafka.Kafka", config)})
	}
	formatting.Wait()
	return startCluster(t, nodes)
}

func startCluster(t testing.TB, nodes []*node) []*node {
	for _, n := range nodes {
		n.start()
	}
	awaitCluster(t, nodes)
	return nodes
}

// awaitCluster waits until each node lists all.
func awaitCluster(t testing.TB, nodes []*node) {
	for _, n := range nodes {
		n.awaitListening(t)
		admin := kadm.NewClient(newClient(t, n.address))
		require.Eventually(t, func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			brokers, err := admin.ListBrokers(ctx)
			return err == nil && len(brokers) == len(nodes)
		}, 3*time.Minute, 100*time.Millisecond)
		admin.Close()
	}
}

// leaderOf returns the node that leads partition 0 of a topic.
func leaderOf(t testing.TB, nodes []*node, topic string) (leader *node) {
	admin := kadm.NewClient(newClient(t, nodes[0].address))
	defer admin.Close()
	metadata, err := admin.Metadata(t.Context(), topic)
	require.NoError(t, err)
	b := metadata.Brokers[slices.IndexFunc(metadata.Brokers, func(b kadm.BrokerDetail) bool { return b.NodeID == metadata.Topics[topic].Partitions[0].Leader })]
	return nodes[slices.IndexFunc(nodes, func(n *node) bool { return strings.HasSuffix(n.address, fmt.Sprint(":", b.Port)) })]
}
