// Package kafka probes Apache Kafka and compatible brokers. It sends raw protocol requests
// with franz-go to one broker at a time, which bypasses the client's retries.
package kafka

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/adapter/maven"
	"purgelab/linearizability/probe/internal/fault/cluster"
)

// Target is Apache Kafka in KRaft mode, with each node both broker and controller.
var Target = adapter.Target{
	Name: "kafka", Nodes: []int{1, 3}, SlowStart: true, ManyServers: true, Settings: settings, Check: check, Search: search, Launch: launch, Open: open,
	ServerKey: func(c *adapter.Config) string {
		return fmt.Sprint(c.SyncsAlways(), needsCleanup(c.Settings), checkpointInterval(c.Settings))
	},
}

const version = "4.4.0"

// checkpointInterval returns how often a node writes its log start offsets to disk. A crash of all replicas undoes the
// deletions since then. Kafka's default is a minute.
func checkpointInterval(s adapter.Settings) time.Duration {
	return cmp.Or(s.Millis("checkpoint-ms"), 500*time.Millisecond)
}

const clusterID = "cHVyZ2VsYWItY2x1c3Rlcg"

var distribution = maven.Server{
	Name:      "kafka-" + version,
	Artifacts: []string{"org.apache.kafka:kafka_2.13:" + version, "org.slf4j:slf4j-simple:1.7.36"},
	Heap:      "512m",
}

// properties holds the Kafka settings common to all nodes. Short sessions make a failover take
// seconds, and small indexes and buffers keep a node's disk and heap small.
const properties = `process.roles=broker,controller
controller.listener.names=CONTROLLER
inter.broker.listener.name=INTERNAL
listener.security.protocol.map=CLIENT:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
auto.create.topics.enable=false
offsets.topic.num.partitions=1
transaction.state.log.num.partitions=1
log.initial.task.delay.ms=0
broker.heartbeat.interval.ms=500
broker.session.timeout.ms=3000
replica.lag.time.max.ms=4000
log.index.size.max.bytes=262144
log.cleaner.dedupe.buffer.size=4194304
`

func launch(ctx context.Context, c *cluster.Cluster, config *adapter.Config) error {
	java, err := distribution.Command(ctx, config.ServerBin, config.Progress)
	if err != nil {
		return err
	}
	size := len(c.Nodes)
	addrs, err := c.Addrs(3 * size)
	if err != nil {
		return err
	}
	clients, peers := addrs[:size], addrs[size:] // peers: all internal, then all controller listeners
	advertised := make([]string, len(peers))
	for i, addr := range peers {
		if advertised[i], err = c.Network.Proxy(sourceNode, i%size, addr); err != nil {
			return err
		}
	}
	var voters []string
	for i := range size {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, advertised[size+i]))
	}
	for i, n := range c.Nodes {
		const listeners = "CLIENT://%s,INTERNAL://%s,CONTROLLER://%s\n"
		text := properties + fmt.Sprintf("node.id=%d\nlog.dirs=%s\n", i+1, n.DataDir) +
			fmt.Sprintf("listeners="+listeners, clients[i], peers[i], peers[size+i]) +
			fmt.Sprintf("advertised.listeners="+listeners, clients[i], advertised[i], advertised[size+i]) +
			fmt.Sprintf("controller.quorum.voters=%s\n", strings.Join(voters, ",")) +
			fmt.Sprintf("offsets.topic.replication.factor=%d\nmin.insync.replicas=%d\n", size, size/2+1) +
			fmt.Sprintf("transaction.state.log.replication.factor=%d\ntransaction.state.log.min.isr=%d\n", size, size/2+1) +
			fmt.Sprintf("log.flush.start.offset.checkpoint.interval.ms=%d\n", checkpointInterval(config.Settings).Milliseconds())
		if config.SyncsAlways() {
			text += "log.flush.interval.messages=1\n"
		}
		if needsCleanup(config.Settings) {
			text += promptCleanup
		}
		path, err := c.WriteConfig(n, ".properties", text)
		if err != nil {
			return err
		}
		if err := format(ctx, java, n, path); err != nil {
			return err
		}
		n.Command.Args = slices.Concat(java, []string{"kafka.Kafka", path})
	}
	config.Addrs = clients
	return nil
}

// format prepares the data directory of a node.
func format(ctx context.Context, java []string, n *cluster.Node, config string) error {
	log := strings.TrimSuffix(config, filepath.Ext(config)) + ".log"
	args := slices.Concat(java, []string{"kafka.tools.StorageTool", "format", "--cluster-id", clusterID, "--config", config})
	p, err := cluster.StartProcess(cluster.Command{Args: args}, n.Dir, log)
	if err != nil {
		return err
	}
	defer p.Kill()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-p.Done():
	}
	if !p.Succeeded() {
		return fmt.Errorf("formatting the storage of %s failed; see the log %s", n.Name, filepath.Base(log))
	}
	return nil
}

var firstNumber = regexp.MustCompile(`\d+`)

// sourceNode finds the sender of a connection's first request. All peers use one advertised
// address, but each puts its node id in the client id: 1, raft-client-1, broker-1-fetcher-0.
func sourceNode(_ net.Conn, r *bufio.Reader) (int, error) {
	const header = 14 // size, API key, version, correlation id, length of the client id
	b, err := r.Peek(header)
	if err != nil {
		return 0, err
	}
	if b, err = r.Peek(header + int(binary.BigEndian.Uint16(b[header-2:]))); err != nil {
		return 0, err
	}
	id, err := strconv.Atoi(string(firstNumber.Find(b[header:])))
	return id - 1, err
}
