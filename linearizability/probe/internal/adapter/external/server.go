package external

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
)

// cleanupTimeout is how long the user's --cleanup-command may take.
const cleanupTimeout = time.Minute

// Advertises reports whether a node's command announces its own address to its peers. All nodes then get
// the same {peers}.
func Advertises(nodeCommand string) bool { return strings.Contains(nodeCommand, "{advertise-addr}") }

// launch configures each node to run the user's --node-command, and the cluster to end with the --cleanup-command.
func launch(_ context.Context, c *cluster.Cluster, config *adapter.Config) error {
	values, err := assignPlaceholders(c, config)
	if err != nil {
		return err
	}
	config.Addrs = strings.Split(values[0]["addrs"], ",")
	for i, n := range c.Nodes {
		if n.Command, err = shellCommand(values[i].expand(config.NodeCommand)); err != nil {
			return err
		}
	}
	if command, log := config.CleanupCommand, filepath.Join(config.Logs, "cleanup.log"); command != "" {
		c.OnClose(func() error { return cleanUp(command, values[0], log, config.Quote) })
	}
	return nil
}

// cleanUp runs the user's --cleanup-command. It takes no context, because an interrupted probe must clean up too.
func cleanUp(command string, values placeholders, log string, quote cluster.Quote) error {
	shell, err := shellCommand(values.expand(command))
	if err != nil {
		return err
	}
	p, err := cluster.StartProcess(shell, "", log)
	if err != nil {
		return err
	}
	defer p.Kill()
	select {
	case <-p.Done():
	case <-time.After(cleanupTimeout):
		return fmt.Errorf("--cleanup-command did not end within %s for the cluster %s", cleanupTimeout, values["cluster"])
	}
	if !p.Succeeded() {
		return fmt.Errorf("--cleanup-command failed for the cluster %s; %s", values["cluster"], quote.See(log))
	}
	return nil
}

// peerAddrs returns, for each node, the addresses at which it dials all nodes. If shared is set, they are
// the same for all nodes, and a proxy has to find out who dialed it.
func peerAddrs(c *cluster.Cluster, listeners []string, shared bool) (peersOf [][]string, err error) {
	peersOf, advertised := make([][]string, len(listeners)), make([]string, len(listeners))
	for i, addr := range listeners {
		if shared {
			peersOf[i] = advertised
			advertised[i], err = c.Network.Proxy(c.Dialer, i, addr)
		} else {
			peersOf[i], err = c.Network.Peers(i, listeners)
		}
		if err != nil {
			return nil, err
		}
	}
	return peersOf, nil
}
