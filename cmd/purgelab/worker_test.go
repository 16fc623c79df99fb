package main

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io/fs"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/require"

	"purgelab/internal/output"
	"purgelab/internal/suite"
	"purgelab/linearizability/run"
)

const queuePatience = 3 * time.Minute

// child is a child process that a test has started.
type child struct {
	*exec.Cmd
	stdout, stderr lockedBuffer
}

// lockedBuffer collects what a child writes. A test can read it while the child runs.
type lockedBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *lockedBuffer) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *lockedBuffer) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// startChild runs a program in dir until it exits or the test ends.
func startChild(t testing.TB, dir string, env []string, args ...string) *child {
	ctx, cancel := context.WithTimeout(context.Background(), 3*queuePatience)
	c := &child{Cmd: exec.CommandContext(ctx, args[0], args[1:]...)}
	c.Dir, c.Env, c.Stdout, c.Stderr = dir, append(os.Environ(), env...), &c.stdout, &c.stderr
	require.NoError(t, c.Start())
	t.Cleanup(func() {
		cancel()
		c.exitCode()
	})
	return c
}

func (c *child) exitCode() int {
	_ = c.Wait()
	return c.ProcessState.ExitCode()
}

func (c *child) kill() {
	_ = c.Process.Kill()
	c.exitCode()
}

// natsProcess returns the URL of a server on loopback, and a function that starts the
// linked-in nats-server there with its data in store.
func natsProcess(t testing.TB) (url string, start func(store string) *child) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, l.Close())
	url = "nats://" + l.Addr().String()
	return url, func(store string) *child {
		config := filepath.Join(t.TempDir(), "nats.conf")
		require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, "listen: %q\njetstream { store_dir: %q }\n", l.Addr(), store), 0o644))
		c := startChild(t, "", []string{"PURGELAB_NATS_SERVER_CONFIG=" + config}, "purgelab")
		require.Eventually(t, func() bool {
			conn, err := nats.Connect(url)
			conn.Close()
			return err == nil
		}, queuePatience, 10*time.Millisecond)
		return c
	}
}

// sweepFiles returns the files below dir. The order of the lines of runs.jsonl is arbitrary, and so is its checksum.
func sweepFiles(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() == output.ChecksumsFile {
			return err
		}
		text, err := os.ReadFile(filepath.Join(dir, name))
		if files[name] = string(text); d.Name() == run.RunsFile {
			files[name] = strings.Join(slices.Sorted(strings.Lines(string(text))), "")
		}
		return err
	}))
	return files
}

// A sweep whose coordinator, server and worker are killed in turn prints and writes the
// same as a local one.
func TestQueueSurvivesKills(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	args := []string{"purgelab", "sweep", "--seeds", "1..350", "--explore", "--ops", "25", "--defect", "marker-no-dirsync", "--out", "out"}
	localDir, dir, store := t.TempDir(), t.TempDir(), t.TempDir()
	local := startChild(t, localDir, nil, args...)
	url, startServer := natsProcess(t)
	startCoordinator := func() *child { return startChild(t, dir, nil, slices.Concat(args, []string{"--queue", url})...) }
	startWorker := func(program string) *child {
		return startChild(t, "", []string{"TMPDIR=" + t.TempDir()}, program, "worker", "--queue", url, "--jobs", "1")
	}
	saved := func() int {
		var state run.Summary
		if text, err := os.ReadFile(filepath.Join(dir, "out", "sweep.json")); err == nil {
			require.NoError(t, json.Unmarshal(text, &state))
		}
		return state.Runs
	}
	awaitProgress := func() {
		before := saved()
		require.Eventually(t, func() bool { n := saved(); return n > before || n == 350 }, queuePatience, 5*time.Millisecond)
		t.Logf("%d runs are saved", saved())
	}
	natsServer, coordinator := startServer(store), startCoordinator()

	program, err := os.ReadFile(local.Path)
	require.NoError(t, err)
	other := filepath.Join(t.TempDir(), "purgelab")
	require.NoError(t, os.WriteFile(other, append(program, 0), 0o755))
	require.Eventually(t, func() bool { return exec.Command(other, "--help").Run() == nil }, queuePatience, 10*time.Millisecond, "ETXTBSY while another test forks")
	stranger := startWorker(other)
	require.Equal(t, exitUsage, stranger.exitCode())
	require.Contains(t, stranger.stderr.String(), "run the same executable everywhere")

	worker := startWorker("purgelab")
	awaitProgress()
	coordinator.kill()
	coordinator = startCoordinator()
	awaitProgress()
	natsServer.kill()
	natsServer = startServer(store)
	awaitProgress()
	natsServer.kill()
	startServer(t.TempDir()) // it has lost its data
	awaitProgress()
	worker.kill()
	worker = startWorker("purgelab")

	require.Equal(t, exitViolated, local.exitCode(), &local.stderr)
	require.Equal(t, exitViolated, coordinator.exitCode(), &coordinator.stderr)
	t.Log(&coordinator.stderr)
	require.Equal(t, local.stdout.String(), coordinator.stdout.String())
	require.Equal(t, sweepFiles(t, localDir), sweepFiles(t, dir))
	// The sweep may have ended without this worker, which handles signals only once it has started.
	require.Eventually(t, func() bool { return strings.Contains(worker.stderr.String(), "is serving queue") }, queuePatience, 5*time.Millisecond)
	require.NoError(t, worker.Process.Signal(os.Interrupt))
	require.Equal(t, exitPass, worker.exitCode(), &worker.stderr)
}

func TestQueueWithTLSAndPassword(t *testing.T) {
	t.Parallel()
	const password = "correct-horse"
	certified := httptest.NewTLSServer(nil) // for its certificate, which is valid on loopback
	certified.Close()
	dir := t.TempDir()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certified.Certificate().Raw}), 0o644))
	s, err := server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: -1, JetStream: true, StoreDir: t.TempDir(), NoSigs: true,
		TLSConfig: certified.TLS, TLSTimeout: 60, AuthTimeout: 60, Username: "sweeper", Password: password,
	})
	require.NoError(t, err)
	s.Start()
	t.Cleanup(s.Shutdown)
	require.True(t, s.ReadyForConnections(queuePatience))
	start := func(password string, args ...string) *child {
		env := []string{"PURGELAB_USER=sweeper", "PURGELAB_PASSWORD=" + password}
		return startChild(t, dir, env, slices.Concat([]string{"purgelab"}, args, []string{"--queue", s.ClientURL() + "/nightly"})...)
	}

	untrusting, wrong := start(password, "worker"), start(password+"!", "worker", "--tls-ca", ca)
	require.Equal(t, exitUndecided, untrusting.exitCode())
	require.Contains(t, untrusting.stderr.String(), "certificate")
	require.Equal(t, exitUsage, wrong.exitCode())
	require.Contains(t, wrong.stderr.String(), "Authorization Violation")

	start(password, "worker", "--tls-ca", ca)
	sweep := start(password, "sweep", "--seeds", "1..4", "--defect", "sessions-lost-at-purge", "--faults", "all", "--tls-ca", ca)
	require.Equal(t, exitViolated, sweep.exitCode(), &sweep.stderr)
	require.NotContains(t, fmt.Sprint(sweepFiles(t, dir), &sweep.stdout, &sweep.stderr, &wrong.stderr), password)
}

// BenchmarkWorkers compares two one-core workers, a coordinator and a server with a local
// sweep of two jobs. It needs two idle cores.
func BenchmarkWorkers(b *testing.B) {
	const seeds = 1000
	url, startServer := natsProcess(b)
	startServer(b.TempDir())
	for range 2 {
		startChild(b, "", []string{"GOMAXPROCS=1"}, "purgelab", "worker", "--queue", url)
	}
	measure := func(args ...string) time.Duration {
		begun := time.Now()
		c := startChild(b, b.TempDir(), nil, append([]string{"purgelab", "sweep", "--seeds", fmt.Sprint("1..", seeds), "--faults", "all"}, args...)...)
		require.Equal(b, exitPass, c.exitCode(), &c.stderr)
		return time.Since(begun)
	}
	var local, queued time.Duration
	for b.Loop() {
		local += measure("--jobs", "2")
		queued += measure("--queue", url)
	}
	b.ReportMetric(float64(seeds*b.N)/local.Seconds(), "local-seeds/s")
	b.ReportMetric(float64(seeds*b.N)/queued.Seconds(), "queue-seeds/s")
	b.ReportMetric(local.Seconds()/queued.Seconds(), "of-local")
	b.ReportMetric(0, "ns/op")
}
