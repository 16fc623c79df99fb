package main

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/doctest"
	"purgelab/internal/suite"
)

// serverGuidePrelude defines the scripts of Kafka's distribution, and ends each output of curl with a newline.
const serverGuidePrelude = `
kafka() { java -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -cp "$KAFKA_JARS/*" "org.apache.kafka.tools.$@"; }
kafka-topics.sh() { kafka TopicCommand "$@"; }
kafka-delete-records.sh() { kafka DeleteRecordsCommand "$@"; }
kafka-get-offsets.sh() { kafka GetOffsetShell "$@"; }
curl() { command curl --silent --show-error "$@" && echo; }
`

// TestServerGuide runs the commands of docs/operations.md in one shell. They must print the replies that the
// page shows in comments, in that order, and no error that it does not show.
func TestServerGuide(t *testing.T) {
	suite.E2E(t, "kafka-clients")
	// The guide uses the default ports. The test must not send a purge to a server that it has not started.
	for _, port := range []int{9092, 9093, 9094, 9480, 9481, 9482, 9581, 9582, 9583} {
		listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			suite.Unsupported(t, err)
		}
		require.NoError(t, listener.Close())
	}
	t.Setenv("KAFKA_JARS", suite.Installed(t, "kafka-clients", "jars"))
	suite.SetPath(t, filepath.Dir(suite.Purgelabd(t)))
	t.Setenv("TURSO_GO_CACHE_DIR", t.TempDir())
	var script string
	for _, step := range doctest.ReadGuide(t, "../../docs/operations.md") {
		script += step.Text
	}

	out := runWithServers(t, serverGuidePrelude+script)

	timestamp := regexp.MustCompile(`"timestamp":\d+`)
	rest := timestamp.ReplaceAllString(out, "")
	for _, shown := range regexp.MustCompile(`(?m)^# (.*)`).FindAllStringSubmatch(script, -1) {
		_, after, found := strings.Cut(rest, timestamp.ReplaceAllString(shown[1], ""))
		require.True(t, found, "%s is missing in:\n%s", shown[1], out)
		rest = after
	}
	for _, code := range regexp.MustCompile(`"code":"[^"]*"`).FindAllString(out, -1) {
		require.True(t, strings.Contains(script, code), "%s is unexpected in:\n%s", code, out)
	}
}

// runWithServers returns the output of a script that must succeed, and kills the servers that it leaves behind.
func runWithServers(t *testing.T, script string) string {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	var out, errs strings.Builder
	cmd := exec.CommandContext(ctx, "bash", "-exc", script)
	cmd.Dir, cmd.Stdout, cmd.Stderr = t.TempDir(), &out, &errs
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = time.Second
	require.NoError(t, cmd.Start())
	defer syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	require.NoError(t, cmd.Wait(), "%s\n%s", &out, &errs)
	return out.String()
}
