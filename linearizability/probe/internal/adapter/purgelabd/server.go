// Package purgelabd probes this project's own server through its HTTP API. It checks the
// strict contracts, restart and continue, without any allowance. It also uses sessions, purges
// of the whole topic, and deletes and creates the topic.
package purgelabd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/internal/spelling"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
)

// Target probes purgelabd, on one node or on a cluster.
var Target = adapter.Target{Name: "purgelabd", Nodes: []int{1, 3, 5}, Settings: settings, CheckServer: checkServer, Search: search, Launch: launch, Open: open}

var search = adapter.Search{
	Topics: 240, ClusterTopics: 120,
	Shapes: []adapter.Settings{
		{"design": "advance"},
		{"file-kib": "1", "compact-ops": "4", "payload-bytes": "300"},
	},
	OneNodeShapes: []adapter.Settings{{"design": "reset-record"}}, // its replicas diverge by design
}

var settings = []adapter.Setting{
	{Name: "design", Help: "purge design of the topic, as --design", Values: []string{"default", "advance"}, Undrawn: []string{"ordered", "reset-record"}},
	{Name: "file-kib", Help: "size at which journal and segment files roll", Values: []string{"0", "1", "16"}, Min: 1, Max: 1 << 20, Server: true},
	{Name: "compact-ops", Help: "ops after which a journal is compacted", Values: []string{"0", "4", "100"}, Min: 1, Max: 1 << 20, Server: true},
	{Name: "partitions", Help: "partitions of the topic; the history is that of the last", Values: []string{"0", "2", "4"}, Min: 2, Max: 16},
}

// compaction holds flags that make purgelabd compact its journal so often that a node which misses a
// moment of traffic needs a state transfer.
var compaction = []string{"--compact-ops", strconv.Itoa(compactOps), "--file-kib", strconv.Itoa(fileKiB)}

const compactOps, fileKiB = 16, 2

// quickElections shortens the election timeout to 300 ms, so that a short fault replaces a leader. Unlike
// --election-timeout, it stays valid if the user's arguments set a longer tick.
var quickElections = []string{"--tick", "10ms"}

func checkServer(s *adapter.Server) error {
	if _, err := defect.Parse(s.Defect); err != nil {
		return fmt.Errorf("%w%s", err, spelling.Hint(s.Defect, defect.Names()))
	}
	if s.Design == "" {
		return nil
	}
	_, err := replica.ParseDesign(s.Design)
	return err
}

func launch(_ context.Context, c *cluster.Cluster, config *adapter.Config) (err error) {
	program := config.ServerBin
	if program == "" {
		if program, err = findProgram(); err != nil {
			return adapter.Setup(err)
		}
	}
	if config.Addrs, err = c.Addrs(len(c.Nodes)); err != nil {
		return err
	}
	listeners, err := c.Addrs(len(c.Nodes))
	if err != nil {
		return err
	}
	server, run := config.Server, adapter.NewClusterName()
	for i, n := range c.Nodes {
		id := strconv.Itoa(i + 1)
		args := []string{
			program, "--data", n.DataDir, "--http", config.Addrs[i], "--kafka", "off", "--boot-id-file", n.BootIDFile,
			"--defect", server.Defect,
		}
		if config.Faults {
			args = slices.Concat(args, compaction, quickElections)
		}
		for _, s := range settings {
			if value, ok := config.Settings[s.Name]; ok && s.Server {
				args = append(args, "--"+s.Name, value)
			}
		}
		if len(c.Nodes) > 1 {
			peers, err := c.Network.Peers(i, listeners)
			if err != nil {
				return err
			}
			args = append(args, "--id", id, "--peers", strings.Join(peers, ","))
		}
		store := ""
		if n.Store != nil {
			store = n.Store.Addr()
		}
		placeholders := strings.NewReplacer("{node}", id, "{data}", n.DataDir, "{run}", run, "{store}", store)
		for _, arg := range server.Args {
			args = append(args, placeholders.Replace(arg))
		}
		// The variable is set even if it is empty, so that a node never inherits the user's own.
		n.Command = cluster.Command{Args: args, Env: []string{"PURGELABD_STORAGE=" + placeholders.Replace(server.Storage)}}
	}
	return nil
}

// findProgram looks for the purgelabd binary beside the running program, and then on PATH.
func findProgram() (string, error) {
	if self, err := os.Executable(); err == nil {
		if path, err := exec.LookPath(filepath.Join(filepath.Dir(self), "purgelabd")); err == nil {
			return path, nil
		}
	}
	if path, err := exec.LookPath("purgelabd"); err == nil {
		return path, nil
	}
	return "", errors.New("purgelabd is neither beside this program nor on PATH: run make server, or pass --server-bin")
}
