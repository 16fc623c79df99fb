package probe

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/verdict"
)

// exampleAdapter runs the SQLite adapter with pairs of old and new text replaced.
func exampleAdapter(t *testing.T, edits ...string) Options {
	return editedAdapter(t, "sqlite", edits...)
}

func editedAdapter(t *testing.T, name string, edits ...string) Options {
	python, err := suite.Python()
	if err != nil {
		suite.Unsupported(t, "the example adapter needs python3 with sqlite3")
	}
	source := string(readFile(t, "../../docs", name+"-adapter.py"))
	for i := 0; i < len(edits); i += 2 {
		require.Contains(t, source, edits[i])
		source = strings.Replace(source, edits[i], edits[i+1], 1)
	}
	script := filepath.Join(t.TempDir(), "adapter.py")
	require.NoError(t, os.WriteFile(script, []byte(source), 0o644))
	o := testOptions(t, "exec")
	o.Command, o.Clients = []string{python, script}, 2
	return o
}

func TestExampleAdapterPasses(t *testing.T) {
	o := exampleAdapter(t)
	log := filepath.Join(t.TempDir(), "log")
	o.FaultCommand, o.HealCommand = "echo fault >>"+log, "echo heal >>"+log
	r := mustRun(t, o)
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
	require.Equal(t, strings.Repeat("fault\nheal\n", r.Effective()["command"]), string(readFile(t, log)))
}

func TestBrokenPurgeFails(t *testing.T) {
	o := exampleAdapter(t, `db.execute("UPDATE bounds SET low = ?", [start])`, "pass")
	o.Rate = 200
	r := mustRun(t, o)
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	require.Contains(t, string(readFile(t, o.Out, ReportFile)), r.Violations[0].Promise)
	require.Less(t, r.Reduced, r.Operations)

	require.Equal(t, 1, strings.Count(string(readFile(t, o.Out, ReducedFile)), `"f":"contract"`))
	c, err := contract.Find(r.Semantics)
	require.NoError(t, err)
	reduced, err := contract.Load(foreign.Auto, filepath.Join(o.Out, ReducedFile))
	require.NoError(t, err)
	report, err := c.Judge(t.Context(), reduced, contract.Options{})
	require.NoError(t, err)
	require.Equal(t, verdict.Fail, report.Total.Verdict)
}

func TestNoAcknowledgedPurgeIsUndecided(t *testing.T) {
	suite.Integration(t)
	const secret = "hunter2-hunter2"
	o := exampleAdapter(t, `start = end if at == -1`, `raise sqlite3.OperationalError("denied for `+secret+`") #`)
	o.Login.Password = secret
	r := mustRun(t, o)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Reason, "acknowledged no purge")
	require.Contains(t, string(readFile(t, o.Out, HistoryFile)), "denied for [secret]")
	requireNotWritten(t, o.Out, secret)
}

func TestRefusalDoesNotShowPermission(t *testing.T) {
	o := exampleAdapter(t, `start = end if at == -1`, `raise sqlite3.OperationalError("denied") #`)
	o.Replay = filepath.Join(t.TempDir(), ScriptFile)
	require.NoError(t, os.WriteFile(o.Replay, []byte("purgelab script 1\nappend m1 m2\ndelete-records at=m2+5\ndelete-records at=m2\n"), 0o644))
	r := mustRun(t, o)
	require.Equal(t, verdict.Undecided, r.Verdict, r.Reason)
	require.Contains(t, r.Reason, "denied")
}

func TestFailedFaultCommandIsUndecided(t *testing.T) {
	o := exampleAdapter(t)
	o.FaultCommand = "exit 7"
	r := mustRun(t, o)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Reason, "--fault-command: exit status 7")
}

func TestInvalidResponsesAreUsageErrors(t *testing.T) {
	suite.Integration(t)
	for message, edit := range map[string][]string{
		`unknown feature "poll"`:             {`"poll-offset"`, `"poll"`},
		`"kafak"`:                            {`"continue"`, `"kafak"`},
		"is not a JSON object":               {`    if f == "append":`, "    if f == \"append\":\n        print(\"debug\")"},
		"adapter to append":                  {`return {"position": end}`, `return {"position": "the end"}`},
		"only the contract redis has opaque": {`return {"position": end}`, `return {"position": f"{end}-0"}`},
		"declares delete-records, which the contract nats does not define": {`"continue"`, `"nats"`},
		"which ends with: KeyError: 'at'":                                  {`"delete-records"],`, `"delete-records", "purge"],`},
	} {
		t.Run(message, func(t *testing.T) {
			var log strings.Builder
			o := exampleAdapter(t, edit...)
			o.Log, o.ShareLogs = &log, true
			_, err := Run(t.Context(), o)
			require.NotContains(t, log.String(), "running the workload")
			require.ErrorIs(t, err, ErrUsage)
			require.ErrorContains(t, err, message)
		})
	}
}

func TestFailedStartNamesItsLikelyCauses(t *testing.T) {
	suite.Integration(t)
	t.Run("the adapter exits at its first request", func(t *testing.T) {
		var terminal strings.Builder
		o := exampleAdapter(t, "databases = {}", `os.environ["PURGELAB_ADDR"]`)
		o.Log, o.Terminal = &terminal, true
		r := mustRun(t, o)
		require.Equal(t, verdict.Undecided, r.Verdict)
		require.Contains(t, terminal.String(), "adapter.log ends with: KeyError: 'PURGELAB_ADDR'")
		require.NotContains(t, r.Reason, "KeyError")
		require.Contains(t, r.Reason, "'purgelab vectors run' has another protocol")
		require.Contains(t, r.Reason, "neither --node-command nor --addr was given")
	})
	t.Run("the node exits", func(t *testing.T) {
		o := testOptions(t, "nats")
		server := filepath.Join(t.TempDir(), "server.sh")
		require.NoError(t, os.WriteFile(server, []byte("echo cannot listen on $1; exit 1"), 0o644))
		o.NodeCommand, o.ShareLogs = "sh "+server+" {port}", true
		require.Contains(t, mustRun(t, o).Reason, "see the log node-1.log, which ends with: cannot listen on ")
	})
}

func TestWrongFirstRepliesEndTheProbe(t *testing.T) {
	o := exampleAdapter(t, `return {"position": end}`, `return {"position": 2 * end}`)
	o.Duration = time.Minute
	r := mustRun(t, o)
	require.Equal(t, verdict.Fail, r.Verdict)
	require.Equal(t, []string{live.ErrEarlyViolation.Error()}, r.Warnings)
}

func TestDoubtfulResponsesGetAWarningAtOnce(t *testing.T) {
	suite.Integration(t)
	for message, edit := range map[string][]string{
		"response to poll, ignored fields: received":   {`{"records":`, `{"received":`},
		`response to append has the unknown field "x"`: {`{"type": "ok"}`, `{"type": "ok", "x": 1}`},
	} {
		t.Run(message, func(t *testing.T) {
			var log strings.Builder
			o := exampleAdapter(t, edit...)
			o.Log, o.Clients, o.Duration = &log, 1, time.Millisecond
			r := mustRun(t, o)
			recording, _, _ := strings.Cut(log.String(), "checking")
			require.Equal(t, 1, strings.Count(recording, message), recording)
			require.Contains(t, strings.Join(r.Warnings, "\n"), message)
		})
	}
}

// Go's omitempty does this to an adapter, which would then hide every loss.
func TestEmptyPollWithoutRecordsRulesOutAPass(t *testing.T) {
	suite.Integration(t)
	o := exampleAdapter(t, `return {"records":`, `return {} if at == end else {"records":`)
	o.Replay = workload(t, "append m1\ndelete-records at=-1\n")
	r := mustRun(t, o)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Reason, "response to poll has no records")
}

func TestMaxPurgeDelayNeedsALatePurge(t *testing.T) {
	o := exampleAdapter(t)
	o.MaxPurgeDelay = time.Second
	_, err := Run(t.Context(), o)
	require.ErrorIs(t, err, ErrUsage)
	require.ErrorContains(t, err, "under continue a purge applies before its reply")
}

// With --node-command the probe starts the nodes and can inject faults. Here the nodes only log
// their placeholders, and the example adapter keeps its own database.
func TestNodeCommandStartsNodesForFaults(t *testing.T) {
	suite.Integration(t)
	o := exampleAdapter(t)
	spaced := filepath.Join(t.TempDir(), "it's data")
	require.NoError(t, os.Mkdir(spaced, 0o755))
	t.Setenv("TMPDIR", spaced)
	o.NodeCommand = `N={node} sh -c 'test -d "$0" -a -f exec_test.go && echo $N "$@" && exec sleep 1000' {data} {addr} {port} {peer-addr} {peer-port} {peers}`
	o.Nodes, o.Faults, o.Clients, o.Rate = 2, []string{"kill-all"}, 1, 100
	r := probeUntil(t, o, func(r *Result) bool { return len(r.Faults) > 1 })
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
	starts := strings.Split(string(readFile(t, r.Logs, "node-2.log")), "\n")
	require.Greater(t, len(starts), 2)
	words := strings.Fields(starts[0])
	require.Equal(t, []string{"2", "127.0.0.1:" + words[2], words[2], "127.0.0.1:" + words[4], words[4]}, words[:5])
	require.Regexp(t, `^127.0.0.1:\d+,`+words[3]+"$", words[5])
}

func TestAdapterThatKeepsCrashingIsUndecided(t *testing.T) {
	o := exampleAdapter(t, "for line in sys.stdin:\n", "for n, line in enumerate(sys.stdin):\n    if n == 40:\n        sys.exit('out of luck')\n")
	o.ShareLogs = true
	r := mustRun(t, o)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Regexp(t, "keeps crashing.*out of luck", r.Reason)
}

func TestSecondResponseIsNotBookedOnTheNextRequest(t *testing.T) {
	o := exampleAdapter(t, "print(json.dumps(response), flush=True)", `os.write(1, (json.dumps(response) + "\n").encode() * (2 if request["f"] == "append" else 1))`)
	_, err := Run(t.Context(), o)
	require.ErrorIs(t, err, ErrUsage)
	require.ErrorContains(t, err, "write exactly one line for each request")
}

func TestStartOfAdapterIsNotPartOfTimeout(t *testing.T) {
	suite.Integration(t)
	o := exampleAdapter(t, "databases = {}", "import time\ntime.sleep(1.5)\ndatabases = {}")
	o.Timeout, o.Clients, o.Duration = time.Second, 1, time.Millisecond
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r, err := Run(ctx, o)
	require.NoError(t, err)
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
	require.Zero(t, r.Failed+r.Unknown)
}

// Each node logs its view of the cluster, and keeps sending to its peers from a child process.
func TestPartitionWithAdvertisedAddresses(t *testing.T) {
	if !cluster.CanFindDialers() {
		suite.Unsupported(t, "needs /proc")
	}
	o := exampleAdapter(t)
	t.Setenv("TMPDIR", t.TempDir()) // for the database, which no request deletes
	node := filepath.Join(t.TempDir(), "node.py")
	require.NoError(t, os.WriteFile(node, []byte(`
import os, socket, sys, time
port, own, peers = sys.argv[1:]
print(own, peers, flush=True)
listener = socket.create_server(("127.0.0.1", int(port)))
if os.fork():
    os.wait()
sockets = {}
while True:
    for peer in set(peers.split(",")) - {own}:
        try:
            sockets[peer] = sockets.get(peer) or socket.create_connection(peer.split(":"))
            sockets[peer].send(b".")
        except OSError:
            sockets[peer] = None
    time.sleep(0.005)
`), 0o644))
	o.NodeCommand = o.Command[0] + " " + node + " {peer-port} {advertise-addr} {peers}"
	o.Nodes, o.Faults, o.Clients, o.Rate, o.Duration = 3, []string{"partition"}, 1, 100, time.Millisecond
	r := mustRun(t, o)
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
	_, peers, _ := strings.Cut(string(readFile(t, r.Logs, "node-1.log")), " ")
	for i, own := range strings.Split(strings.TrimSpace(peers), ",") {
		require.Equal(t, own+" "+peers, string(readFile(t, r.Logs, cluster.NodeName(i)+".log")))
	}
}
