package iggy

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
)

// versionTimeout limits how long "iggy-server --version" may run.
const versionTimeout = 10 * time.Second

func launch(ctx context.Context, c *cluster.Cluster, config *adapter.Config) error {
	if config.ServerBin == "" {
		return adapter.Setup(errors.New("there is no Iggy server package to fetch: pass iggy-server as --server-bin, or use --addr"))
	}
	size := len(c.Nodes)
	addrs, err := c.Addrs(3 * size)
	if err != nil {
		return err
	}
	web, tcp, replica := addrs[:size], addrs[size:2*size], addrs[2*size:]
	config.Addrs, config.Login = web, adapter.Login{User: "purgelab", Password: rand.Text()}
	system, secret := systemPrefix(printedVersion(ctx, config.ServerBin)), rand.Text()+rand.Text()
	for i, n := range c.Nodes {
		n.Command = cluster.Command{Args: []string{config.ServerBin}, Env: []string{
			system + "PATH=" + n.DataDir,
			system + "LOGGING_FILE_ENABLED=false",
			system + "SHARDING_CPU_ALLOCATION=1",
			system + "SHARDING_PIN_CORES=false",
			"IGGY_HTTP_ADDRESS=" + web[i],
			"IGGY_TCP_ADDRESS=" + tcp[i],
			"IGGY_QUIC_ENABLED=false",
			"IGGY_WEBSOCKET_ENABLED=false",
			"IGGY_TELEMETRY_ENABLED=false",
			"IGGY_ROOT_USERNAME=" + config.Login.User,
			"IGGY_ROOT_PASSWORD=" + config.Login.Password,
			"NO_COLOR=1",
		}}
		if size == 1 {
			break
		}
		peers, err := c.Network.Peers(i, replica)
		if err != nil {
			return err
		}
		n.Command.Args = append(n.Command.Args, "--replica-id", strconv.Itoa(i))
		n.Command.Env = append(n.Command.Env, clusterEnv(secret, web, tcp, peers)...)
		if config.Settings[timers.Name] == "" {
			n.Command.Env = append(n.Command.Env, shortTimers...)
		}
	}
	return nil
}

// shortTimers makes a cluster start sooner.
var shortTimers = []string{
	// With the default, which is 5 s in the edge releases, the first write waits for a view change.
	"IGGY_MESSAGE_BUS_RECONNECT_PERIOD=100ms",
	// After a restart of all nodes, each asks five times for the current view before it calls an election.
	"IGGY_CLUSTER_REQUEST_START_VIEW_RETRANSMIT_INTERVAL=200ms",
}

// clusterEnv returns the variables that make a node a member of a cluster with the given listeners.
func clusterEnv(secret string, web, tcp, peers []string) []string {
	env := []string{
		"IGGY_CLUSTER_ENABLED=true",
		"IGGY_CLUSTER_NAME=purgelab",
		// Without a secret, a backup does not forward a purge.
		"IGGY_CLUSTER_AUTH_ENABLED=true",
		"IGGY_CLUSTER_AUTH_SHARED_SECRET=" + secret,
	}
	for i := range peers {
		node := fmt.Sprintf("IGGY_CLUSTER_NODES_%d_", i)
		env = append(env, node+"NAME="+cluster.NodeName(i), node+"IP=127.0.0.1", node+"REPLICA_ID="+strconv.Itoa(i),
			node+"PORTS_HTTP="+cluster.Port(web[i]), node+"PORTS_TCP="+cluster.Port(tcp[i]), node+"PORTS_TCP_REPLICA="+cluster.Port(peers[i]))
	}
	return env
}

func printedVersion(ctx context.Context, server string) string {
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	command := exec.CommandContext(ctx, server, "--version")
	command.WaitDelay = time.Second
	text, _ := command.Output() // starting the server reports a program that does not run
	return string(text)
}

var versionPattern = regexp.MustCompile(`\b(\d+)\.(\d+)\.(\d+)(?:-edge\.(\d+))?`)

// systemPrefix returns the prefix of the environment variables for the settings that Iggy kept
// under [system] before 0.9.0-edge.7. The probe cannot set both forms: a server refuses to start
// with a variable that has moved, and a debug build refuses one that it does not know.
func systemPrefix(version string) string {
	m := versionPattern.FindStringSubmatch(version)
	if m == nil {
		return "IGGY_SYSTEM_"
	}
	minor, _ := strconv.Atoi(m[2])
	edge, notEdge := strconv.Atoi(m[4])
	if m[1] == "0" && (minor < 9 || minor == 9 && m[3] == "0" && notEdge == nil && edge < 7) {
		return "IGGY_SYSTEM_"
	}
	return "IGGY_"
}
