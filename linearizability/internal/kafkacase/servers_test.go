package kafkacase

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	_ "purgelab/internal/seeds"
	"purgelab/internal/suite"
)

var rewrite = flag.Bool("rewrite", false, "record the answers of Apache Kafka")

const kafkaProperties = `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://%[1]s,CONTROLLER://%[2]s
controller.listener.names=CONTROLLER
controller.quorum.voters=1@%[2]s
log.dirs=%[3]s
log.retention.ms=-1
log.cleaner.dedupe.buffer.size=4194304
auto.create.topics.enable=false
offsets.topic.num.partitions=1
offsets.topic.replication.factor=1
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
group.initial.rebalance.delay.ms=0
`

// TestCasesOnKafka checks that the expected answers are those of Apache Kafka. With -rewrite it records them.
func TestCasesOnKafka(t *testing.T) {
	suite.E2E(t, "kafka-clients")
	jars := suite.Installed(t, "kafka-clients", "jars")
	java := []string{"-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", filepath.Join(jars, "*")}
	addrs, config := freeAddrs(t), filepath.Join(t.TempDir(), "kafka.properties")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, kafkaProperties, addrs[0], addrs[1], t.TempDir()), 0o644))
	out, err := exec.Command("java", append(java, "kafka.tools.StorageTool", "format", "--cluster-id", "cHVyZ2VsYWItY2x1c3Rlcg", "--config", config)...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	runFiles(t, serve(t, addrs[0], "java", append(java, "kafka.Kafka", config)...), *rewrite)
}

func TestCasesOnPurgelabd(t *testing.T) {
	suite.Integration(t)
	program, addrs := suite.Purgelabd(t), freeAddrs(t)
	server := serve(t, addrs[0], program, "--data", t.TempDir(), "--kafka", addrs[0], "--http", addrs[1])
	runFiles(t, server, false, "transactions", "incremental-alter-configs", "retention-bytes", "segment-bytes", "delete-retention")
}

func freeAddrs(t *testing.T) (addrs [2]string) {
	for i := range addrs {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer l.Close()
		addrs[i] = l.Addr().String()
	}
	return addrs
}

// serve runs a server until the test ends, and waits until it serves at addr.
func serve(t *testing.T, addr, program string, args ...string) Server {
	var log bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stdout, cmd.Stderr = &log, &log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		if err := cmd.Wait(); t.Failed() {
			t.Logf("the server ended with %v:\n%s", err, &log)
		}
	})
	server := Server{Options: []kgo.Opt{kgo.SeedBrokers(addr), kgo.ClientID("test"), kgo.DisableClientMetrics()}, Replicas: 1, Timeout: time.Minute}
	client, err := kgo.NewClient(server.Options...)
	require.NoError(t, err)
	defer client.Close()
	require.Eventually(t, func() bool {
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client)
		return err == nil && len(resp.Brokers) == 1
	}, 3*time.Minute, 100*time.Millisecond)
	return server
}

// runFiles runs the probe's cases as it does, and those in testdata with their own names and times. The
// server must lack exactly the given features.
func runFiles(t *testing.T, server Server, record bool, lacks ...string) {
	further, err := filepath.Glob("testdata/*.txt")
	require.NoError(t, err)
	for _, file := range append([]string{"features.txt", "cases.txt"}, further...) {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var all []string
		for _, c := range mustParse(string(text)) {
			if slices.ContainsFunc(c.Needs, func(need string) bool { return slices.Contains(lacks, need) }) {
				continue
			}
			server := server
			if !slices.Contains(further, file) {
				server.Prefix, server.Epoch = file+"-"+c.Name+"-", time.Now().Add(-time.Minute).UnixMilli()
			}
			t.Run(file+"/"+c.Name, func(t *testing.T) {
				answers := runCase(t, server, c)
				if file == "features.txt" && slices.Contains(lacks, c.Name) {
					require.NotEmpty(t, Refusal(answers))
					return
				}
				for i := 0; i < len(answers) && !record; i++ {
					require.Equal(t, c.Steps[i].Answer, answers[i], "step %d: %s", i+1, c.Steps[i].Request())
				}
				require.Len(t, answers, len(c.Steps))
				all = append(all, answers...)
			})
		}
		if record && !t.Failed() {
			require.NoError(t, os.WriteFile(file, []byte(withAnswers(string(text), all)), 0o644))
		}
	}
}

// runCase runs a case, which may also use the commands that the probe does not need.
func runCase(t *testing.T, server Server, c *Case) []string {
	s, err := NewSession(server)
	require.NoError(t, err)
	defer s.Close()
	s.commands = map[string]func(*command){
		"create-topics": (*command).createTopics, "delete-topics": (*command).deleteTopics, "configs": (*command).configs, "cluster": (*command).cluster,
	}
	maps.Copy(s.commands, commands)
	members := map[string]*member{}
	for name, run := range map[string]func(groupCommand){
		"join": groupCommand.join, "sync": groupCommand.sync, "await": groupCommand.await, "heartbeat": groupCommand.heartbeat,
		"leave": groupCommand.leave, "commit": groupCommand.commit, "describe": groupCommand.describe, "list-groups": groupCommand.listGroups,
		"delete-group": groupCommand.deleteGroup, "delete-offset": groupCommand.deleteOffset,
	} {
		s.commands[name] = func(c *command) { run(groupCommand{c, members}) }
	}
	answers, err := s.Run(t.Context(), c)
	for _, m := range members {
		m.conn.Close()
	}
	require.NoError(t, err)
	return answers
}

// withAnswers replaces the answers of a file's steps.
func withAnswers(text string, answers []string) string {
	blocks := strings.Split(strings.TrimSpace(text), "\n\n")
	for i, block := range blocks {
		if request, _, isStep := strings.Cut(block, separator); isStep {
			blocks[i], answers = strings.TrimSpace(request+separator+"\n"+answers[0]), answers[1:]
		}
	}
	return strings.Join(blocks, "\n\n") + "\n"
}
