package kafkaapi_test

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/internal/suite"
)

// These tests run other people's programs. `make test-e2e SERVERS=kafka-clients` installs them.
var clientsDir = suite.ToolPath("kafka-clients")

var codecNames = []string{"none", "gzip", "snappy", "lz4", "zstd"}

func needClients(t *testing.T) {
	suite.E2E(t, "kafka-clients")
	suite.Installed(t, "kafka-clients")
}

func clientEnv() []string {
	return append(os.Environ(), "PYTHONPATH="+filepath.Join(clientsDir, "python"), "NODE_PATH="+filepath.Join(clientsDir, "node_modules"))
}

func java(class string, args ...string) []string {
	return append([]string{
		"java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Djava.net.preferIPv4Stack=true",
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", filepath.Join(clientsDir, "jars", "*"), class,
	}, args...)
}

// run returns the standard output of a program that must succeed.
func run(t *testing.T, input string, args []string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), servertest.Patience)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env, cmd.Stdin, cmd.Stderr = clientEnv(), strings.NewReader(input), &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%v\n%s%s", args, out, &stderr)
	require.NotContains(t, stderr.String(), "not compressing")
	return string(out)
}

func writeFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	return path
}

func TestKafkaTools(t *testing.T) {
	needClients(t)
	addr := servertest.Start(t, servertest.Options{Nodes: 3}).Nodes[1].Kafka
	tool := func(input, class string, args ...string) string {
		return run(t, input, java("org.apache.kafka.tools."+class, append([]string{"--bootstrap-server", addr}, args...)...))
	}
	offsets := func(time string) string { return tool("", "GetOffsetShell", "--topic", "orders", "--time", time) }

	require.Equal(t, "Created topic orders.\n", tool("", "TopicCommand", "--create", "--topic", "orders", "--partitions", "2"))
	for _, codec := range codecNames[1:] { // the producer is idempotent, and sends the key k to partition 0
		tool("k\t"+codec+"\n", "ConsoleProducer", "--topic", "orders", "--compression-codec", codec, "--reader-property", "parse.key=true")
	}
	require.Equal(t, "orders:0:4\norders:1:0\n", offsets("latest"))

	cutoffs := writeFile(t, `{"version": 1, "partitions": [
		{"topic": "orders", "partition": 0, "offset": 1}, {"topic": "orders", "partition": 1, "offset": 9}]}`)
	out := tool("", "DeleteRecordsCommand", "--offset-json-file", cutoffs)
	require.Contains(t, out, "partition: orders-0\tlow_watermark: 1\n")
	require.Contains(t, out, "partition: orders-1\terror: org.apache.kafka.common.errors.OffsetOutOfRangeException")
	require.Equal(t, "orders:0:1\norders:1:0\n", offsets("earliest"))
	require.Equal(t, "orders:0:1\n", offsets("1000"))

	require.Equal(t, "snappy\nlz4\nzstd\n",
		tool("", "consumer.ConsoleConsumer", "--topic", "orders", "--partition", "0", "--offset", "earliest", "--max-messages", "3"))
	require.Equal(t, "snappy\nlz4\nzstd\n", tool("", "consumer.ConsoleConsumer", "--topic", "orders", "--group", "g", "--from-beginning", "--max-messages", "3"))

	require.Regexp(t, `Topic: orders\t.*PartitionCount: 2\tReplicationFactor: 3`, tool("", "TopicCommand", "--describe", "--topic", "orders"))
	require.Contains(t, tool("", "ConfigCommand", "--describe", "--all", "--topic", "orders"), "min.insync.replicas=2")
	groups := func(args ...string) string { return tool("", "consumer.group.ConsumerGroupCommand", args...) }
	require.Equal(t, "g\n", groups("--list"))
	require.Regexp(t, `g +orders +0 +4 +4 +0 `, groups("--describe", "--group", "g"))
	require.Regexp(t, `g +orders +0 +1\s`, groups("--reset-offsets", "--group", "g", "--topic", "orders", "--to-earliest", "--execute"))
	require.Regexp(t, `g +orders +0 +1 +4 +3 `, groups("--describe", "--group", "g"))
	require.Regexp(t, `orders +0 +Successful`, groups("--delete-offsets", "--group", "g", "--topic", "orders:0"))
	require.Contains(t, groups("--delete", "--group", "g"), "was successful")
	require.Empty(t, groups("--list"))
}

func TestKcat(t *testing.T) {
	needClients(t)
	addr := servertest.Start(t, servertest.Options{}).Nodes[0].Kafka
	w := dial(t, addr)
	kcat := func(input string, args ...string) string {
		return run(t, input, append([]string{"kcat", "-b", addr}, args...))
	}
	long := strings.Repeat("compressible ", 20)
	for _, codec := range codecNames {
		w.create(codec, 1)
		kcat("a:"+long+"\nb:\n", "-P", "-t", codec, "-K:", "-Z", "-H", "h=1", "-z", codec, "-X", "enable.idempotence=true", "-d", "msg")
		require.Equal(t, "0 a h=1 "+long+"\n1 b h=1 NULL\n", kcat("", "-C", "-t", codec, "-e", "-Z", "-X", "check.crcs=true", "-f", "%o %k %h %s\n"))
	}
	require.Contains(t, kcat("", "-L"), `topic "zstd" with 1 partitions`)
	require.Equal(t, "gzip [0] offset 2\n", kcat("", "-Q", "-t", "gzip:0:-1"))

	resume := []string{"-C", "-t", "none", "-p", "0", "-o", "stored", "-X", "group.id=g", "-X", "auto.offset.reset=earliest", "-e", "-f", "%o\n"}
	require.Equal(t, "0\n1\n", kcat("", resume...))
	kcat("c\n", "-P", "-t", "none")
	require.Equal(t, "2\n", kcat("", resume...))
}
