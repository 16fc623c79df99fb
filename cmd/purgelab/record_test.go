package main

import (
	"bufio"
	"encoding/json"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"purgelab/internal/doctest"
	"purgelab/internal/suite"
)

// Package kafkarecord tests what is recorded. These tests cover the command line, the signals and the output.

func unusedAddress(t *testing.T) (address, port string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	_, port, _ = net.SplitHostPort(l.Addr().String())
	return l.Addr().String(), port
}

// startKafkaServer runs a broker until the test ends.
func startKafkaServer(t *testing.T, address, program string, args ...string) {
	server := exec.CommandContext(t.Context(), program, args...)
	require.NoError(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() }) // it is killed
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DisableClientMetrics())
	require.NoError(t, err)
	defer client.Close()
	require.Eventually(t, func() bool {
		brokers, err := kadm.NewClient(client).ListBrokers(t.Context())
		return err == nil && len(brokers) > 0
	}, time.Minute, 10*time.Millisecond)
}

func startKafkaMock(t *testing.T, mode string) string {
	suite.Integration(t)
	address, port := unusedAddress(t)
	startKafkaServer(t, address, suite.Program(t, "purgelab/linearizability/internal/kafkacase/testdata/mock"), "-mode", mode, "-port", port)
	return address
}

// writeAndDelete writes three records, and deletes the first.
func writeAndDelete(t *testing.T, address string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DisableClientMetrics(), kgo.DefaultProduceTopic("orders"))
	require.NoError(t, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	_, err = admin.CreateTopic(t.Context(), 1, 1, nil, "orders")
	require.NoError(t, err)
	require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord("a"), kgo.StringRecord("b"), kgo.StringRecord("c")).FirstErr())
	var cut kadm.Offsets
	cut.AddOffset("orders", 0, 1, -1)
	_, err = admin.DeleteRecords(t.Context(), cut)
	require.NoError(t, err)
}

func TestRecordEndsWithAnInterrupt(t *testing.T) {
	for mode, want := range map[string]int{"correct": exitPass, "start-not-stored": exitViolated} {
		history := filepath.Join(t.TempDir(), "history.jsonl")
		record := exec.CommandContext(t.Context(), "purgelab", "record", "kafka", "--json", "--bootstrap", startKafkaMock(t, mode), "--out", history)
		stdout, err := record.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, record.Start())
		var first, last struct{ Address, Verdict string }
		results := json.NewDecoder(stdout)
		require.NoError(t, results.Decode(&first))
		writeAndDelete(t, first.Address)
		require.NoError(t, record.Process.Signal(os.Interrupt))
		require.NoError(t, results.Decode(&last))
		_ = record.Wait() // the exit code follows
		require.Equal(t, want, record.ProcessState.ExitCode(), mode)
		require.Equal(t, want == exitPass, last.Verdict == "pass")
		doctest.Step{Text: "purgelab check history.jsonl", Exit: want}.Follow(t, filepath.Dir(history))
	}
}

func TestRecordRunsACommand(t *testing.T) {
	for exit, want := range map[string]string{"0": "pass Linearizable", "7": "undecided Linearizable(?s).*error: the command sh failed: exit status 7"} {
		broker := startKafkaMock(t, "correct")
		script := `echo "$KAFKA_BOOTSTRAP_SERVERS $BROKERS $1 $2"; read done; exit ` + exit
		record := exec.CommandContext(t.Context(), "purgelab", "record", "kafka", "--bootstrap", broker, "--out", "history.jsonl", "--", "sh", "-c", script, "sh", broker, "{addr}")
		record.Dir, record.Env = t.TempDir(), append(os.Environ(), "BROKERS="+broker)
		stdin, err := record.StdinPipe()
		require.NoError(t, err)
		stdout, err := record.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, record.Start())
		out := bufio.NewReader(stdout)
		line, err := out.ReadString('\n')
		require.NoError(t, err)
		address := strings.Fields(line)[0]
		require.NotEqual(t, broker, address)
		require.Equal(t, []string{address, address, address, address}, strings.Fields(line))
		writeAndDelete(t, address)
		require.NoError(t, stdin.Close())
		verdict, _ := out.ReadString(0) // until the end
		require.Regexp(t, want, verdict)
		require.Equal(t, exit == "0", record.Wait() == nil)
		require.Contains(t, verdict, "records: 3 acknowledged, 3 read back, 0 removed")
		doctest.Step{Text: "purgelab check history.jsonl", Exit: record.ProcessState.ExitCode()}.Follow(t, record.Dir)
	}
}

func TestRecordRefusesBadUsage(t *testing.T) {
	closed, _ := unusedAddress(t)
	valid := "--bootstrap " + closed + " --out " + filepath.Join(t.TempDir(), "history.jsonl")
	for args, want := range map[string]string{
		"--out history.jsonl":               "--bootstrap: required",
		"--bootstrap " + closed:             "--out: required",
		valid + " --bootstrap broker":       `--bootstrap "broker": expected HOST:PORT`,
		valid + " --bootstrap a:b@c:1":      "must not contain a login",
		valid + " --listen 9092":            "expected HOST:PORT",
		valid + " --listen " + closed:       "the recorder's own address",
		valid + " --allow prefetch":         "kafka has no allowance",
		valid + " --max-purge-delay -1s":    "--max-purge-delay",
		valid + " make":                     "a command must follow --",
		valid + " -- no-such-program-is-it": "executable file not found",
		valid:                               "connection refused",
	} {
		var out, errs strings.Builder
		require.Equal(t, exitUsage, execute(t.Context(), strings.Fields("record kafka "+args), &out, &errs), args)
		require.Contains(t, errs.String(), want)
	}
}

func TestRecordWithoutRequestsIsUndecided(t *testing.T) {
	code, _, errs := doctest.Step{Text: "purgelab record kafka --out history.jsonl --bootstrap " + startKafkaMock(t, "correct") + " -- true"}.Run(t, t.TempDir())
	require.Equal(t, exitUndecided, code)
	require.Contains(t, errs, "no request to a partition was recorded")
}

// recordInGuide is in the step of the broker guide that needs a running broker.
const recordInGuide = "purgelab record kafka"

func TestRecordGuide(t *testing.T) {
	suite.E2E(t, "kafka-clients")
	address, _ := unusedAddress(t)
	http, _ := unusedAddress(t)
	startKafkaServer(t, address, suite.Purgelabd(t), "--data", t.TempDir(), "--kafka", address, "--http", http, "--kafka-auto-create")
	followed := 0
	for _, step := range doctest.ReadGuide(t, "../../docs/brokers.md") {
		if strings.Contains(step.Text, recordInGuide) {
			require.Contains(t, step.Text, "localhost:9092")
			step.Text = strings.ReplaceAll(step.Text, "localhost:9092", address)
			step.Follow(t, t.TempDir())
			followed++
		}
	}
	require.Equal(t, 1, followed)
}
