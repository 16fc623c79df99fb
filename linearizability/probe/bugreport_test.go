package probe

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"al.essio.dev/pkg/shellescape"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/verdict"
	"purgelab/traces/tlc"
)

// secondPurge is a bug of the linked NATS server that needs small blocks and a restart, and no consumer.
const secondPurge = `set blocks=small
set payload-bytes=12000
append m1 m2 subject=a
append m3 subject=b
purge at=m2
purge subject=b
kill all
`

// ignoredNak is a bug of the linked NATS server that only the probe's own last poll shows.
const ignoredNak = `append m1
catch-up
poll strategy=next key=consumer-2 max=1
nak m1 key=consumer-2
purge keep=1
`

// wrongPending and missedTime are bugs of the linked NATS server that show in a count and in a look-up by time.
const (
	wrongPending = "append m1 subject=a\nappend m2 subject=b\npurge keep=1\n"
	missedTime   = "set blocks=small\nset payload-bytes=20000\nappend m1 m2\ndelete-message at=m2\n"
)

// reportOf replays a script that must fail, and returns the result with its bug report.
func reportOf(t *testing.T, target, steps string) (*Result, string) {
	o := Defaults(target)
	o.Out, o.Replay = t.TempDir(), filepath.Join(t.TempDir(), "script.txt")
	require.NoError(t, os.WriteFile(o.Replay, []byte("purgelab script 1\n"+steps), 0o644))
	r := mustRun(t, o)
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	return r, string(readFile(t, r.BugReport))
}

func TestBugReportHasEveryStep(t *testing.T) {
	r, report := reportOf(t, "nats", secondPurge)
	require.Regexp(t, `5\. Kill the server with SIGKILL\.\n6\. Start the server again on the same data`, report)
	require.Contains(t, report, "derives their size from `max_bytes`")
	require.NotContains(t, report, "consumer-")
	require.NotRegexp(t, `line \d`, report)
	require.Regexp(t, `(?s)<h2>Script</h2>.*--replay .*purge at=m2\npurge subject=b\nkill all`, string(readFile(t, r.Out, ReportFile)))

	_, report = reportOf(t, "nats", ignoredNak)
	require.Regexp(t, "In step \\d+: Request `\\$JS.API.CONSUMER.MSG.NEXT.test.consumer-2`", report)
	require.NotRegexp(t, "consumer-[13]", report)
}

var (
	fencedFile    = regexp.MustCompile("(?s)`(node-\\d\\.\\w+)`:\n\n```\n(.*?)```")
	fencedProgram = regexp.MustCompile("(?s)Save this as `(.*?)`.*?\n```\\w+\n(.*?)\n```")
)

// unpack writes the files of a bug report to a new directory, with a shell script for each of the given
// programs in its subdirectory bin.
func unpack(t *testing.T, report string, programs map[string]string) (dir string) {
	dir = t.TempDir()
	for _, match := range append(fencedFile.FindAllStringSubmatch(report, -1), fencedProgram.FindStringSubmatch(report)) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, match[1]), []byte(match[2]), 0o644))
	}
	require.NoError(t, os.Mkdir(filepath.Join(dir, "bin"), 0o755))
	for name, command := range programs {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "bin", name), []byte("#!/bin/sh\n"+command+"\n"), 0o755))
	}
	return dir
}

func requireReproduced(t *testing.T, dir string, args ...string) {
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "PATH="+dir+"/bin:"+os.Getenv("PATH"), "KAFKA_HOME="+dir, "TMPDIR="+t.TempDir())
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "\nreproduced: ")
}

func TestProgramOfNATSReportShowsTheBug(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles programs")
	}
	self, err := os.Executable()
	require.NoError(t, err)
	for _, steps := range []string{secondPurge, ignoredNak, wrongPending, missedTime} {
		_, report := reportOf(t, "nats", steps)
		dir := unpack(t, report, map[string]string{"nats-server": `PURGELAB_NATS_SERVER_CONFIG="$2" exec ` + shellescape.Quote(self)})
		out, err := exec.Command("go", "build", "-o", filepath.Join(dir, "repro"), filepath.Join(dir, "main.go")).CombinedOutput()
		require.NoError(t, err, "%s", out)
		requireReproduced(t, dir, "./repro")
	}
}

func TestProgramOfKafkaReportShowsTheBug(t *testing.T) {
	if !slices.Contains(strings.Fields(*brokers), "kafka") {
		t.Skip("needs -brokers kafka; make brokers runs it")
	}
	r, report := reportOf(t, "kafka", "attempts 3\nappend m1 m2\ndelete-records at=m2\nkill all\n")
	cache, err := tlc.CacheDir()
	require.NoError(t, err)
	jars := filepath.Join(cache, "kafka-"+strings.TrimPrefix(r.Version, "Apache Kafka "), "*")
	java := func(class string) string {
		return fmt.Sprintf(`exec java -Xmx512m -cp %s %s "$@"`, shellescape.Quote(jars), class)
	}
	dir := unpack(t, report, map[string]string{"kafka-storage.sh": java("kafka.tools.StorageTool"), "kafka-server-start.sh": java("kafka.Kafka")})
	requireReproduced(t, dir, "java", "-Djava.io.tmpdir="+t.TempDir(), "-cp", jars, "Repro.java")
}
