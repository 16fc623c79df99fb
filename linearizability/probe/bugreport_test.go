package probe

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"al.essio.dev/pkg/shellescape"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script/source"
	"purgelab/linearizability/verdict"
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

// ignoredNak is a bug of NATS 2.15.3 that only the probe's own last poll shows.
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
	return reportWith(t, Defaults(target), steps)
}

func reportWith(t *testing.T, o Options, steps string) (*Result, string) {
	o.Out, o.Replay = t.TempDir(), filepath.Join(t.TempDir(), "script.txt")
	require.NoError(t, os.WriteFile(o.Replay, []byte("purgelab script 1\n"+steps), 0o644))
	r := mustRun(t, o)
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	return r, string(readFile(t, r.BugReport))
}

func TestBugReportHasEveryStep(t *testing.T) {
	r, report := reportOf(t, "nats", secondPurge)
	require.Regexp(t, `\| 5 \| Kill the server with SIGKILL\..*\n\| 6 \| Start the server again on the same data`, report)
	require.Contains(t, report, "derives their size from `max_bytes`")
	require.Regexp(t, `(?s)\A# [^\n]+\n\nIn step [^\n]+\n\n## Steps.*## Program.*## Configuration`, report)
	require.Contains(t, report, `store_dir: "./node-1/data"`)
	require.NotContains(t, report, "consumer-")
	require.NotRegexp(t, `line \d`, report)
	require.Regexp(t, `(?s)<h2>Script</h2>.*--replay .*purge at=m2\npurge subject=b\nkill all`, string(readFile(t, r.Out, ReportFile)))
}

func TestBugReportHasTheProbesLastPoll(t *testing.T) {
	suite.E2E(t, "nats")
	o := Defaults("nats")
	o.ServerBin = natsRelease(t, "2.15.3")
	_, report := reportWith(t, o, ignoredNak)
	require.Regexp(t, "\\*\\* \\| Request `\\$JS.API.CONSUMER.MSG.NEXT.test.consumer-2`.* \\| `1=m1.*` \\|\n", report)
	require.NotRegexp(t, "consumer-[13]", report)
	runOn := natsProgram(t, report)
	for range 2 {
		require.Contains(t, runOn(o.ServerBin), "\nreproduced: ")
	}
}

var (
	fencedFile    = regexp.MustCompile("(?s)`(node-\\d\\.\\w+)`:\n\n```\n(.*?)```")
	fencedProgram = regexp.MustCompile("(?s)Save this as `(.*?)`.*?\n```\\w+\n(.*?)\n```")
)

// unpack writes the files of a bug report to a new directory, with a shell script for each of the given
// programs in its subdirectory bin.
func unpack(t *testing.T, report string, programs map[string]string) (dir string) {
	require.Regexp(t, fencedProgram, report)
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
	require.Contains(t, runProgram(t, dir, args...), "\nreproduced: ")
}

func runProgram(t *testing.T, dir string, args ...string) string {
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "PATH="+dir+"/bin:"+os.Getenv("PATH"), "TMPDIR="+t.TempDir())
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

func TestProgramOfNATSReportShowsTheBug(t *testing.T) {
	suite.Integration(t)
	for _, steps := range []string{secondPurge, wrongPending, missedTime} {
		_, report := reportOf(t, "nats", steps)
		runOn := natsProgram(t, report)
		for range 2 {
			require.Contains(t, runOn(""), "\nreproduced: ")
		}
	}
}

// natsProgram compiles the program of a report. The result runs it on a server, or on the linked one for "".
func natsProgram(t *testing.T, report string) func(serverBin string) string {
	program := filepath.Join(t.TempDir(), "repro")
	out, err := exec.Command("go", "build", "-o", program, filepath.Join(unpack(t, report, nil), "main.go")).CombinedOutput()
	require.NoError(t, err, "%s", out)
	self, err := os.Executable()
	require.NoError(t, err)
	return func(serverBin string) string {
		command := "exec " + shellescape.Quote(serverBin) + ` "$@"`
		if serverBin == "" {
			command = `PURGELAB_NATS_SERVER_CONFIG="$2" exec ` + shellescape.Quote(self)
		}
		return runProgram(t, unpack(t, report, map[string]string{"nats-server": command}), program)
	}
}

var fixedNATSBug = regexp.MustCompile(`(?s)\A# [^\n]* on nats-server ([\d.]+).*\n# fixed in nats-server ([\d.]+)`)

func TestBrokersProgramsTellFixedReleasesApart(t *testing.T) {
	suite.E2E(t, "nats")
	scripts, _, err := source.Find(TrackRecord)
	require.NoError(t, err)
	for _, s := range scripts {
		versions := fixedNATSBug.FindStringSubmatch(s.Text)
		if versions == nil || fault.Needing(s.Faults(), fault.Disk) != nil { // that program asks its user to cut the power
			continue
		}
		t.Run(s.File, func(t *testing.T) {
			if s.File != "nats-4853" && s.File != "nats-first-sequence" { // most others need a further build
				suite.Nightly(t)
			}
			o := Defaults("nats")
			if o.Out, o.Replay, o.ServerBin = t.TempDir(), s.File, natsRelease(t, versions[1]); s.Nodes == 1 {
				o.SettleTimeout = 3 * time.Second
			}
			r := mustRun(t, o)
			require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
			require.Equal(t, len(r.Violations[0].Shown) > 0, r.Check != "", "only a check that fails is suggested")
			runOn := natsProgram(t, string(readFile(t, r.BugReport)))
			require.Contains(t, runOn(o.ServerBin), "\nreproduced: ")
			require.Contains(t, runOn(natsRelease(t, versions[2])), "\nnot reproduced: ")
		})
	}
}

// fetchedKafkaCommand matches the command with which a report runs its program on the fetched jars.
var fetchedKafkaCommand = regexp.MustCompile("or `(java -cp .*? Repro.java)` with the Kafka that purgelab has fetched")

func requireKafkaProgramReproduces(t *testing.T, steps string) {
	_, report := reportOf(t, "kafka", steps)
	requireKafkaReportReproduces(t, report)
}

func requireKafkaReportReproduces(t *testing.T, report string) {
	command := fetchedKafkaCommand.FindStringSubmatch(report)
	require.NotNil(t, command, report)
	t.Setenv("JDK_JAVA_OPTIONS", "-XX:TieredStopAtLevel=1 -Djava.io.tmpdir="+t.TempDir())
	requireReproduced(t, unpack(t, report, nil), "sh", "-c", command[1])
}

// This is the README's report.
func TestProgramOfKafkaReportRunsWithTheFetchedJars(t *testing.T) {
	suite.E2E(t, "kafka")
	_, steps, _ := strings.Cut(string(readFile(t, "../../docs/bugs/kafka-lookup-after-deletion.txt")), "purgelab script 1\n")
	requireKafkaProgramReproduces(t, steps)
}

func TestProgramOfKafkaReportShowsTheBug(t *testing.T) {
	suite.Nightly(t) // the kill must come before the next checkpoint
	suite.E2E(t, "kafka")
	requireKafkaProgramReproduces(t, "set checkpoint-ms=60000\nattempts 3\nappend m1 m2\ndelete-records at=m2\nkill all\n")
}
