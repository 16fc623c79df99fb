package storage_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"purgelab/cmd/purgelabd/internal/storage"
	"purgelab/cmd/purgelabd/internal/storage/storagetest"
	"purgelab/internal/suite"
	"purgelab/linearizability/probe"
	"purgelab/linearizability/verdict"
)

// TestProbe probes real purgelabd processes on each storage engine while it kills them with SIGKILL.
// With a single node, no peer can repair the store, and the database server is killed too. With
// three nodes, the probe exercises state transfer. The test is not parallel, because it kills
// database servers that other tests share.
func TestProbe(t *testing.T) {
	suite.E2E(t, "purgelabd")
	binary := suite.Purgelabd(t)
	turns := map[*storagetest.Server]*sync.Mutex{} // the probes of one server take turns
	var group errgroup.Group
	for _, e := range append(storagetest.Engines(), segments) {
		var server *storagetest.Server
		if e.Server != nil {
			server = e.Server(t)
		}
		if server == nil || turns[server] == nil {
			turns[server] = new(sync.Mutex)
		}
		turn := turns[server]
		group.Go(func() error {
			turn.Lock()
			defer turn.Unlock()
			probeEngine(t, binary, e, server)
			return nil
		})
	}
	require.NoError(t, group.Wait())
}

func probeEngine(t *testing.T, binary string, e storagetest.Engine, server *storagetest.Server) {
	for _, c := range []struct {
		design string
		nodes  int
	}{{"advance", 1}, {"ordered", 3}} {
		t.Run(e.Name+"/"+c.design, func(t *testing.T) {
			o := probe.Defaults("purgelabd")
			o.ServerBin, o.Nodes, o.Server.Design = binary, c.nodes, c.design
			o.Duration, o.Clients, o.Rate = 6*time.Second, 4, 150
			o.Faults, o.FaultInterval = []string{"kill"}, 500*time.Millisecond
			if server != nil && c.nodes == 1 {
				o.Faults, o.Duration = []string{"command", "kill"}, 15*time.Second
				o.FaultCommand, o.HealCommand = killOnCommand(t, server)
			}
			// Each fault waits for an acknowledged append, so the kill of the node shows that
			// it had recovered from that of the database. A loaded machine needs longer to get there.
			var result *probe.Result
			for ; o.Duration < 3*time.Minute; o.Duration *= 3 {
				o.Out, o.Server.Storage = probeDir(t), probeURL(t, e)
				o.Server.Args = policyArgs(o.Server.Storage)
				var err error
				result, err = probe.Run(t.Context(), o)
				require.NoError(t, err)
				if result.Verdict == verdict.Fail || result.Purges > 0 && allTookEffect(result, o.Faults) {
					break
				}
			}
			fmt.Printf("probe %-10s %-7s %d node(s): %v, %d operations, %d purges, %d kills of a node, %d of the database\n",
				e.Name, c.design, c.nodes, result.Verdict, result.Operations, result.Purges, effects(result, "kill"), effects(result, "command"))
			require.Equal(t, verdict.Pass, result.Verdict, result.Reason)
			require.True(t, allTookEffect(result, o.Faults))
		})
	}
}

// probeDir returns an output directory that is kept if the test fails.
func probeDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "engines-probe")
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("the probe's output is in", dir)
		} else {
			require.NoError(t, os.RemoveAll(dir))
		}
	})
	return dir
}

// probeURL returns the --storage URL for all nodes of a probe. The nodes share one database, unless
// the engine allows only one process per database.
func probeURL(t *testing.T, e storagetest.Engine) string {
	if e.New == nil {
		return ""
	}
	url := e.New(t).URL()
	switch kind := storage.Kind(url); {
	case kind == "slatedb" && e.Server != nil:
		return strings.Replace(url, "?", "/{node}?", 1)
	case kind == "slatedb" || kind == "libsql" || kind == "turso":
		return url + "-{node}"
	}
	return url
}

func effects(r *probe.Result, fault string) (n int) {
	for _, f := range r.Faults {
		if strings.HasPrefix(f.Fault, fault) && f.Effect {
			n++
		}
	}
	return n
}

func allTookEffect(r *probe.Result, faults []string) bool {
	return !slices.ContainsFunc(faults, func(fault string) bool { return effects(r, fault) == 0 })
}

// killOnCommand returns two shell commands, which make this test process kill and restart a database
// server. Each command creates a file as its request, and waits until the test process has acted and
// removed the file.
func killOnCommand(t *testing.T, server *storagetest.Server) (kill, heal string) {
	dir := t.TempDir()
	actions := map[string]func(){"kill": server.Kill, "heal": func() { assert.NoError(t, server.Start()) }}
	ctx, stop := context.WithCancel(context.Background())
	var watcher errgroup.Group
	watcher.Go(func() error {
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			for name, action := range actions {
				if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
					action()
					assert.NoError(t, os.Remove(filepath.Join(dir, name)))
				}
			}
		}
		return server.Start()
	})
	t.Cleanup(func() {
		stop()
		require.NoError(t, watcher.Wait())
	})
	const command = `f='%s'; touch "$f"; while [ -e "$f" ]; do sleep 0.1; done`
	return fmt.Sprintf(command, filepath.Join(dir, "kill")), fmt.Sprintf(command, filepath.Join(dir, "heal"))
}
