// Package nats probes NATS JetStream through its request-reply API, which reports purge
// counts and the status of a pull.
package nats

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
)

// Target probes NATS JetStream, on one node or on a cluster.
var Target = adapter.Target{Name: "nats", Nodes: []int{1, 3, 5}, Settings: settings, Check: check, Search: search, Launch: launch, Open: open, Pool: newPool}

// configVariable names the configuration file of a child process that is to be a server.
const configVariable = "PURGELAB_NATS_SERVER_CONFIG"

// encryptionKey encrypts the files of a probe, which hold no secret.
const encryptionKey = "purgelab"

// init turns the process into the linked nats-server if the probe started it as a node.
// This works in every program that imports the probe, tests included.
func init() {
	config := os.Getenv(configVariable)
	if config == "" {
		return
	}
	if err := serve(config); err != nil {
		fmt.Fprintln(os.Stderr, "nats-server:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func serve(config string) error {
	options, err := server.ProcessConfigFile(config)
	if err != nil {
		return err
	}
	s, err := server.NewServer(options)
	if err != nil {
		return err
	}
	s.ConfigureLogger()
	s.Start()
	s.WaitForShutdown()
	return nil
}

func launch(_ context.Context, c *cluster.Cluster, config *adapter.Config) (err error) {
	if config.Addrs, err = c.Addrs(len(c.Nodes)); err != nil {
		return err
	}
	routes, err := c.Addrs(len(c.Nodes))
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	for i, n := range c.Nodes {
		options := ""
		if config.SyncsAlways() {
			options = ", sync_interval: always"
		} else if interval := config.Settings.Millis("sync-interval-ms"); interval > 0 {
			options = fmt.Sprintf(", sync_interval: %q", interval)
		}
		if cipher := config.Settings["encryption"]; cipher != "" {
			options += fmt.Sprintf(", cipher: %s, key: %q", cipher, encryptionKey)
		}
		text := fmt.Sprintf("server_name: %s\nlisten: %q\njetstream { store_dir: %q%s }\n", n.Name, config.Addrs[i], n.DataDir, options)
		if len(c.Nodes) > 1 {
			block, err := clusterBlock(c.Network, i, routes)
			if err != nil {
				return err
			}
			text += block
		}
		path, err := c.WriteConfig(n, ".conf", text)
		if err != nil {
			return err
		}
		n.Command = cluster.Command{Args: []string{self}, Env: []string{configVariable + "=" + path}}
		if config.ServerBin != "" {
			n.Command = cluster.Command{Args: []string{config.ServerBin, "-c", path}}
		}
	}
	return nil
}

// clusterBlock returns the cluster section of one node's configuration. If network is not nil, the
// node reaches each peer through a proxy. It then advertises an address that closes every
// connection, so that peers cannot bypass the proxies.
func clusterBlock(network *cluster.Network, node int, routes []string) (string, error) {
	var b strings.Builder
	fmt.Fprintf(&b, "cluster {\n  name: purgelab\n  listen: %q\n", routes[node])
	fmt.Fprintf(&b, "  permissions { import { deny: %q }, export { deny: %[1]q } }\n", directGet+">")
	if network != nil {
		deadEnd, err := network.DeadEnd()
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&b, "  advertise: %q\n", deadEnd)
	}
	b.WriteString("  routes: [\n")
	for peer, addr := range routes {
		if peer == node {
			continue
		}
		addr, err := network.Proxy(cluster.From(node), peer, addr)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&b, "    %q\n", "nats://"+addr)
	}
	b.WriteString("  ]\n}\n")
	return b.String(), nil
}
