package probe

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

var (
	runs = flag.Int("runs", 4, "fault-free probes per broker")
	rate = flag.Int("rate", 1000, "requests per second of those probes")
	kept = flag.String("out", "", "directory that keeps the output of the probes")
)

// iggyRaces lists the kinds of request that meet a bug of docs/bugs/README.md if they overlap Iggy's purge: an
// auto-commit crosses the purge, and a valid bookmark is refused.
var iggyRaces = []string{"auto-commit", "bookmarks"}

// TestBrokers starts each broker once and requires fault-free probes with 1 to 16 clients
// to pass. PURGELAB_IGGY names the Iggy server.
func TestBrokers(t *testing.T) {
	names := []string{"nats", "kafka", "rabbitmq", "pulsar", "purgelabd", "iggy"}
	for _, name := range suite.Servers() {
		if strings.Contains(name, ":") {
			names = append(names, name)
		}
	}
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			if strings.HasPrefix(name, "nats") {
				suite.Nightly(t) // its consumers race with the purges of a random workload
			}
			suite.E2E(t, name)
			o := startBroker(t, brokerOptions(t, name))
			if o.Target == "nats" { // the wait for the consumers reads the counter that nats-pending-after-keep leaves wrong
				o.Without = append(slices.Clone(o.Without), string(operation.FeaturePurgeKeep))
			}
			out := o.Out
			for i := range *runs {
				o.Seed, o.Clients = uint64(i+1), []int{8, 1, 16, 2, 4}[i%5]
				o.Out = filepath.Join(out, fmt.Sprint("seed-", o.Seed))
				o := o
				if o.Target == "iggy" && o.Clients > 1 {
					o.Without = iggyRaces
				}
				r := mustRun(t, o)
				t.Logf("%s, %d clients: %s, %d operations, %d purges", r.Version, r.Clients, r.Verdict, r.Operations, r.Purges)
				if r.Verdict != verdict.Pass || len(r.Warnings) > 0 {
					t.Errorf("%s: %s %v", o.Out, r.Reason, r.Warnings)
				}
			}
		})
	}
}

// keep writes a history to the directory of -out, if that is given.
func keep(t *testing.T, history []byte, name string) {
	if *kept != "" {
		require.NoError(t, os.MkdirAll(*kept, 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(*kept, name+".jsonl"), history, 0o644))
	}
}

// brokerOptions returns the options that probe the named broker. The name may include a cluster
// size, as in "nats:3".
func brokerOptions(t *testing.T, name string) Options {
	kind, size, _ := strings.Cut(name, ":")
	o := Defaults(kind)
	o.Out, o.Force, o.Duration, o.Rate = t.TempDir(), true, 3*time.Second, *rate
	if *kept != "" {
		o.Out = filepath.Join(*kept, strings.ReplaceAll(name, ":", "-"))
	}
	if n, err := strconv.Atoi(size); err == nil {
		o.Nodes = n
	}
	switch kind {
	case "nats":
		o.Without = natsBugs
	case "iggy":
		o.ServerBin = located(t, "PURGELAB_IGGY")
	case "purgelabd":
		o.ServerBin = suite.Purgelabd(t)
	}
	return o
}

// startBroker starts a broker that runs until the test ends, and returns the options that probe it.
func startBroker(t *testing.T, o Options) Options {
	valid, err := config.New(o)
	require.NoError(t, err)
	c := adapter.Config{Topic: "ready", Replicas: o.Nodes, Local: true, ServerBin: valid.ServerBin, Progress: os.Stderr}
	launch(t, valid.Adapter, o.Out, &c)
	o.Addrs, o.Login, o.ServerBin = c.Addrs, c.Login, ""
	return o
}

// launch starts a broker that runs until the test ends, and creates a topic.
func launch(t testing.TB, target adapter.Target, logs string, c *adapter.Config) (*cluster.Cluster, adapter.Broker) {
	require.NoError(t, os.MkdirAll(logs, 0o755))
	nodes, err := cluster.New(cluster.Options{Nodes: c.Replicas, Logs: logs})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, nodes.Close()) })
	require.NoError(t, target.Launch(t.Context(), nodes, c))
	require.NoError(t, nodes.StartAll())
	b, err := target.Open(*c)
	require.NoError(t, err)
	require.EventuallyWithT(t, func(attempt *assert.CollectT) {
		ctx, cancel := context.WithTimeout(t.Context(), live.AttemptTimeout)
		defer cancel()
		_, err := b.Create(ctx)
		require.NoError(attempt, err)
	}, live.StartTimeout, 100*time.Millisecond)
	return nodes, b
}

func TestBrokersRecreateAKafkaTopicWhileANodeIsDown(t *testing.T) {
	suite.E2E(t, "kafka:3")
	o := Defaults("kafka")
	o.Out, o.Replay = t.TempDir(), filepath.Join(t.TempDir(), "script.txt")
	const text = "purgelab script 1\nnodes 3\nset topic=recreated\n\nappend m1\nkill follower\nread\nrecreate-topic\nheal\nelect\n"
	require.NoError(t, os.WriteFile(o.Replay, []byte(text), 0o644))
	r := mustRun(t, o)
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
}
