package external

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"al.essio.dev/pkg/shellescape"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
)

// fixedPlaceholders are the names, besides those of listeners, that the probe replaces in the user's commands.
var fixedPlaceholders = []string{"node", "cluster", "data", "peers", "advertise-addr", "store"}

var (
	// braced matches a placeholder such as {port}, and a shell variable such as ${port}.
	braced = regexp.MustCompile(`(\$?)\{([a-z][a-z_-]*|[a-z][a-z0-9_-]*-(?:port|addrs?))\}`)
	// listenerPlaceholder matches port, admin-port and so on. The prefix names the listener, and is empty for the clients'.
	listenerPlaceholder = regexp.MustCompile(`^(.+-)?(port|addrs?)$`)
)

// placeholdersIn returns the names of a command's placeholders.
func placeholdersIn(command string) (names []string) {
	for _, match := range braced.FindAllStringSubmatch(command, -1) {
		if match[1] == "" {
			names = append(names, match[2])
		}
	}
	return names
}

// listenerOf returns the prefix of a placeholder that stands for a listener of the node. The prefix of a fixed
// placeholder names no listener, because {advertise-port} would not be the port of {advertise-addr}.
func listenerOf(name string) (prefix string, ok bool) {
	match := listenerPlaceholder.FindStringSubmatch(name)
	if match == nil || slices.Contains(fixedPlaceholders, match[1]+"addr") {
		return "", false
	}
	return match[1], true
}

// CheckCommand returns an error if a user's command has an unknown placeholder or a syntax error.
func CheckCommand(command string) error {
	for _, name := range placeholdersIn(command) {
		if _, ok := listenerOf(name); !ok && !slices.Contains(fixedPlaceholders, name) {
			return fmt.Errorf("unknown placeholder {%s}; the placeholders are %s, and port, addr and addrs with an optional prefix, as in admin-port",
				name, strings.Join(fixedPlaceholders, ", "))
		}
	}
	_, err := execLast(command)
	return err
}

// placeholders maps each name to its value for one node.
type placeholders map[string]string

// expand replaces the placeholders of a command with their quoted values.
func (p placeholders) expand(command string) string {
	return braced.ReplaceAllStringFunc(command, func(match string) string {
		if value, ok := p[strings.Trim(match, "{}")]; ok {
			return shellescape.Quote(value)
		}
		return match
	})
}

// assignPlaceholders names the cluster, reserves the ports that the user's commands need, and returns the values
// for each node.
func assignPlaceholders(c *cluster.Cluster, config *adapter.Config) (nodes []placeholders, err error) {
	listeners := map[string][]string{}
	for _, name := range placeholdersIn("{port} {peer-port} " + config.NodeCommand + " " + config.CleanupCommand) {
		if prefix, ok := listenerOf(name); ok && listeners[prefix] == nil {
			if listeners[prefix], err = c.Addrs(len(c.Nodes)); err != nil {
				return nil, err
			}
		}
	}
	peersOf, err := peerAddrs(c, listeners["peer-"], Advertises(config.NodeCommand))
	if err != nil {
		return nil, err
	}
	name := adapter.NewClusterName()
	for i, n := range c.Nodes {
		p := placeholders{
			"node": strconv.Itoa(i + 1), "cluster": name, "data": n.DataDir,
			"peers": strings.Join(peersOf[i], ","), "advertise-addr": peersOf[i][i],
		}
		if n.Store != nil {
			p["store"] = n.Store.Addr()
		}
		for prefix, addrs := range listeners {
			p[prefix+"addr"], p[prefix+"port"], p[prefix+"addrs"] = addrs[i], cluster.Port(addrs[i]), strings.Join(addrs, ",")
		}
		nodes = append(nodes, p)
	}
	return nodes, nil
}
