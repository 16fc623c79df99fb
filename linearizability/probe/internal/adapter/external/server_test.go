package external

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
)

func TestOnlyTheLastProgramReplacesTheShell(t *testing.T) {
	for _, want := range []string{
		"@a {port}", "@A=1 a 'x && y' >log", "a && @b", "a; b || @c # d; e", "cd x\n@b $(c; d)\n", "a & @b",
		"a | b", "a && exec b", "a & wait", "a || exit 1", "f() { a; }; f", "if a; then b; fi", "A=1", "",
	} {
		got, err := execLast(strings.ReplaceAll(want, "@", ""))
		require.NoError(t, err)
		require.Equal(t, strings.ReplaceAll(want, "@", "exec env "), got)
	}
}

func TestCheckCommand(t *testing.T) {
	require.NoError(t, CheckCommand("a {cluster} {s3-port} {admin-addrs} {advertise-addr} ${home} {a,b}"))
	require.ErrorContains(t, CheckCommand("a {node}{prot}"), "unknown placeholder {prot}")
	require.ErrorContains(t, CheckCommand("a {advertise-port}"), "unknown placeholder")
	require.ErrorContains(t, CheckCommand("a 'b"), "closing quote")
}

// startNodes returns a running cluster, and a function that waits for the words in one of its logs.
func startNodes(t *testing.T, nodes int, config adapter.Config) (*cluster.Cluster, func(name string) []string) {
	config.Logs = t.TempDir()
	c, err := cluster.New(cluster.Options{Nodes: nodes, Logs: config.Logs})
	require.NoError(t, err)
	require.NoError(t, launch(t.Context(), c, &config))
	require.NoError(t, c.StartAll())
	return c, func(name string) (words []string) {
		require.Eventually(t, func() bool {
			text, _ := os.ReadFile(filepath.Join(config.Logs, name+".log"))
			words = strings.Fields(string(text))
			return len(words) > 0
		}, time.Minute, time.Millisecond)
		return words
	}
}

func TestNodesShareANameAndNoPort(t *testing.T) {
	var names []string
	for range 2 {
		c, words := startNodes(t, 2, adapter.Config{
			NodeCommand:    `true && sh -c 'echo $$ "$@"; exec sleep 600' - {cluster} {a-addrs} {a-port} {s3-port} {port}`,
			CleanupCommand: "test -d {data} && echo {cluster}",
		})
		first, second := words("node-1"), words("node-2")
		require.Equal(t, strconv.Itoa(c.Nodes[0].PID()), first[0], "the server has replaced the shell")
		require.Equal(t, []string{first[1], "127.0.0.1:" + first[3] + ",127.0.0.1:" + second[3]}, second[1:3])
		require.Len(t, slices.Compact(slices.Sorted(slices.Values(slices.Concat(first[3:], second[3:])))), 6)
		require.NoError(t, c.Close())
		require.Equal(t, first[1:2], words("cleanup"))
		names = append(names, first[1])
	}
	require.NotEqual(t, names[0], names[1])
}

func TestFailedCleanupNamesTheClusterAndTheCause(t *testing.T) {
	quote := func(log string) string { return cluster.LastLine(log, strings.NewReplacer()) }
	c, _ := startNodes(t, 1, adapter.Config{NodeCommand: "sleep 600", CleanupCommand: "echo in use; false", Quote: quote})
	require.Regexp(t, `--cleanup-command failed for the cluster purgelab\w{12}.*in use`, c.Close())
}

func TestShellWaitsForTheShutdownOfItsServer(t *testing.T) {
	c, words := startNodes(t, 1, adapter.Config{
		NodeCommand: `if true; then sh -c 'trap "sleep 0.1; echo stopped; exit" TERM; echo up; while :; do sleep 0.05; done'; fi; :`,
	})
	defer c.Close()
	words("node-1")
	c.Stop(nil, []int{0}, syscall.SIGTERM)
	require.Contains(t, words("node-1"), "stopped")
}
