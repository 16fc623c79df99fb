package main

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/servertest"
)

// childVariable is the environment variable that makes the test binary run as purgelabd, so that
// the tests need not build the server separately.
const childVariable = "PURGELABD_TEST_RUN_MAIN"

func init() {
	if os.Getenv(childVariable) != "" {
		main()
	}
}

// runCommand runs purgelabd with a cancelled context, so a server that starts stops at once.
func runCommand(args ...string) (code int, output string) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	var out bytes.Buffer
	return execute(ctx, args, &out, &out), out.String()
}

func TestUsageErrors(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	const peers = " --peers 127.0.0.1:1,127.0.0.1:2,127.0.0.1:3"
	for args, message := range map[string]string{
		"--data=":                             "--data must name",
		"extra":                               `unexpected argument "extra"`,
		"--dat x":                             "unknown flag",
		"--id 2":                              "need --peers",
		peers:                                 "--id must give",
		"--id 4" + peers:                      "from 1 to 3",
		"--id 1 --peers 127.0.0.1:1":          "3 or 5 nodes",
		"--id 1" + peers + ",127.0.0.1:1,x:1": "lists 127.0.0.1:1 twice",
		"--http 9480":                         `--http: "9480" is not host:port`,
		"--advertise-http 127.0.0.1:0":        "must name one host and port",
		"--design fast":                       `--design: design "fast"`,
		"--defect none":                       "--defect: unknown defect",
		"--compact-ops 10 --compact-keep 10":  "--compact-keep below it",
		"--tick 0":                            "--tick",
		"--log-level loud":                    "--log-level",
		"--boot-id-file " + dir:               "--boot-id-file: open",
		"--tls-cert x":                        "needs all of",
		"--tls-cert x --tls-key x --tls-ca x": "--tls-cert and --tls-key: open x",
	} {
		code, output := runCommand(append([]string{"--data", dir}, strings.Fields(args)...)...)
		require.Equal(t, exitUsage, code, output)
		require.Contains(t, output, message)
	}
	require.NoDirExists(t, dir)
}

func TestVersion(t *testing.T) {
	code, output := runCommand("--version")
	require.Zero(t, code)
	require.Regexp(t, `purgelabd \d+\.\d+\.\d+, revision `, output)
}

func TestStartFailures(t *testing.T) {
	running := servertest.Start(t, servertest.Options{}).Nodes[0]
	trace, existing := filepath.Join(t.TempDir(), "trace"), filepath.Join(t.TempDir(), "existing")
	require.NoError(t, os.WriteFile(existing, []byte("kept"), 0o644))
	for message, args := range map[string][]string{
		"--kafka: listen tcp " + running.Kafka: {"--kafka", running.Kafka},
		running.Dir:                            {"--data", running.Dir, "--trace", trace},
		"not a directory":                      {"--data", existing},
		"--trace: open " + existing:            {"--trace", existing},
	} {
		code, output := runCommand(append([]string{"--data", t.TempDir(), "--http", "127.0.0.1:0", "--kafka", "off"}, args...)...)
		require.Equal(t, exitFailure, code, output)
		require.Contains(t, output, message)
	}
	require.NoFileExists(t, trace)
	content, err := os.ReadFile(existing)
	require.NoError(t, err)
	require.Equal(t, "kept", string(content))
}

func TestSIGTERMStopsCleanly(t *testing.T) {
	node := servertest.New(t, servertest.Options{}).Nodes[0]
	var log bytes.Buffer
	cmd := exec.CommandContext(t.Context(), os.Args[0], node.Args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), childVariable+"=1"), &log
	require.NoError(t, cmd.Start())
	require.Eventually(t, func() bool {
		request, _ := http.NewRequest(http.MethodPut, "http://"+node.HTTP+"/v1/topics/t", nil)
		r, err := http.DefaultClient.Do(request)
		return err == nil && r.Body.Close() == nil && (r.StatusCode == http.StatusCreated || r.StatusCode == http.StatusConflict)
	}, servertest.Patience, 20*time.Millisecond)

	// A client in the middle of a request does not keep the server up.
	stalled, err := net.Dial("tcp", node.HTTP)
	require.NoError(t, err)
	defer stalled.Close()
	_, err = io.WriteString(stalled, "PUT /v1/topics/u HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n")
	require.NoError(t, err)
	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(t, cmd.Wait(), "%s", &log)
	require.Contains(t, log.String(), "stopped")

	node.Start()
	require.NoError(t, node.Broker.Sync(t.Context()))
	_, ok := node.Broker.Topic("t")
	require.True(t, ok)
}

func TestRestoreNeedsADirectory(t *testing.T) {
	code, output := runCommand("restore")
	require.Equal(t, exitUsage, code)
	require.Contains(t, output, "--data must name")
}
