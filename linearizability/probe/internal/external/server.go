package external

import (
	"context"
	"os"
	"strconv"
	"strings"

	"al.essio.dev/pkg/shellescape"

	"purgelab/linearizability/probe/internal/cluster"
	"purgelab/linearizability/probe/internal/target"
)

// Placeholders are the names that the probe replaces in the user's --node-command, where they
// appear in braces, as in {port}.
var Placeholders = []string{"node", "data", "addr", "port", "peer-addr", "peer-port", "peers"}

// launch configures each node to run the user's --node-command. The shell execs the server, so that
// the probe sees the server's own exit, and the server ends with the probe.
func launch(_ context.Context, c *cluster.Cluster, config *target.Config) (err error) {
	if config.Addrs, err = c.Addrs(len(c.Nodes)); err != nil {
		return err
	}
	listeners, err := c.Addrs(len(c.Nodes))
	if err != nil {
		return err
	}
	dir, err := os.Getwd()
	if err != nil {
		return err
	}
	for i, n := range c.Nodes {
		peers, err := c.Network.Peers(i, listeners)
		if err != nil {
			return err
		}
		values := []string{ // in the order of Placeholders
			strconv.Itoa(i + 1), n.DataDir, config.Addrs[i], cluster.Port(config.Addrs[i]),
			listeners[i], cluster.Port(listeners[i]), strings.Join(peers, ","),
		}
		var pairs []string
		for k, name := range Placeholders {
			pairs = append(pairs, "{"+name+"}", shellescape.Quote(values[k]))
		}
		script := "cd " + shellescape.Quote(dir) + " && exec env " + strings.NewReplacer(pairs...).Replace(config.NodeCommand)
		n.Command = cluster.Command{Args: []string{"sh", "-c", script}}
	}
	return nil
}
