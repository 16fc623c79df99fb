package kafkaapi_test

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/internal/suite"
)

// spawn starts a program and calls line for each line of its output. The returned functions stop
// and kill both wait until the program has exited.
func spawn(t *testing.T, line func(string), args ...string) (stop, kill func()) {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = clientEnv()
	var stdout, stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	var running sync.WaitGroup
	running.Go(func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			fmt.Fprintln(&stdout, lines.Text())
			line(lines.Text())
		}
		fmt.Fprintln(&stdout, "ended with", cmd.Wait())
	})
	end := func(signal syscall.Signal) {
		assert.NoError(t, cmd.Process.Signal(signal), "%v has ended by itself", args)
		running.Wait()
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended
		running.Wait()
		if t.Failed() {
			t.Logf("%v:\n%s%s", args, &stdout, &stderr)
		}
	})
	return func() { end(syscall.SIGTERM) }, func() { end(syscall.SIGKILL) }
}

// program returns a Kafka client that runs as a child process. args builds its command line.
func program(name string, args func(brokers, topic, reset string) []string) consumerClient {
	return consumerClient{name: name, start: func(t *testing.T, addrs []string, topic, reset string, seen func(string)) (stop, kill func()) {
		return spawn(t, seen, args(strings.Join(addrs, ","), topic, reset)...)
	}}
}

func withArguments(name string, command ...string) consumerClient {
	return program(name, func(brokers, topic, reset string) []string {
		return slices.Concat(command, []string{brokers, topic, reset})
	})
}

// TestClients gives each client only its brokers, its group and its reset policy. The nodes are
// processes, so that the coordinator can be killed.
func TestClients(t *testing.T) {
	needClients(t)
	c, binary := servertest.New(t, servertest.Options{Nodes: 3}), suite.Purgelabd(t)
	var kills []func()
	for _, n := range c.Nodes {
		_, kill := spawn(t, func(string) {}, append([]string{binary}, n.Args...)...)
		kills = append(kills, kill)
	}
	for _, addr := range c.KafkaAddrs() {
		eventually(t, "a node", func() bool {
			conn, err := net.Dial("tcp", addr)
			return err == nil && conn.Close() == nil &&
				dial(t, addr).do(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}).(*kmsg.FindCoordinatorResponse).ErrorCode == 0
		})
	}
	goClients := filepath.Join(clientsDir, "go-clients")
	kafkaGo := withArguments("kafka-go", goClients, "kafka-go")
	kafkaGo.onlyEarliest = true
	testConsumerGroups(t, c.KafkaAddrs(), func(id int) { kills[id-1]() },
		program("java", func(brokers, topic, reset string) []string {
			return java("org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", brokers, "--topic", topic, "--group", topic,
				"--command-property", "auto.offset.reset="+reset)
		}),
		program("kcat", func(brokers, topic, reset string) []string {
			return []string{"kcat", "-u", "-b", brokers, "-X", "auto.offset.reset=" + reset, "-G", topic, topic}
		}),
		withArguments("confluent-kafka", "python3", "testdata/clients/consume.py", "confluent-kafka"),
		withArguments("kafka-python", "python3", "testdata/clients/consume.py", "kafka-python"),
		withArguments("kafkajs", "node", "testdata/clients/consume.js"),
		withArguments("sarama", goClients, "sarama"),
		kafkaGo,
	)
}

func TestSaramaListsTopics(t *testing.T) {
	needClients(t)
	addr := servertest.Start(t, servertest.Options{}).Nodes[0].Kafka
	dial(t, addr).create("t", 2)
	require.Equal(t, "t 2\n", run(t, "", []string{filepath.Join(clientsDir, "go-clients"), "sarama-topics", addr}))
}

func TestProbeOfKafkaPasses(t *testing.T) {
	needClients(t)
	addrs := strings.Join(servertest.Start(t, servertest.Options{Nodes: 3}).KafkaAddrs(), ",")
	out := run(t, "", []string{suite.Purgelab(t), "probe", "kafka", "--addr", addrs, "--duration", "5s", "--out", t.TempDir()})
	require.Regexp(t, `verdict +pass`, out)
}
