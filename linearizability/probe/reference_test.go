package probe

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"al.essio.dev/pkg/shellescape"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"purgelab/docs"
	"purgelab/internal/doctest"
	"purgelab/internal/manual"
	"purgelab/internal/suite"
	"purgelab/linearizability/check"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
)

// The reference has an example for each class that only a probe finds, and for the reasons of an undecided probe. The
// example has the script and the output, and its comments describe the broker. This file has those brokers.

// exampleBroker returns the options that probe the broker of an example, with its bug or without.
type exampleBroker func(t *testing.T, broken bool) Options

var exampleBrokers = map[string]exampleBroker{
	"node failed":               kafkaMode("snappy-fatal"),
	"replicas diverged":         withFollower("purges late"),
	"replica stuck":             withFollower("stops after one write"),
	"topic lost":                kafkaInMemory,
	"topic not served":          natsOnEmptyDirectories,
	"other partition changed":   kafkaMode("all-partitions"),
	"record changed":            kafkaMode("straddle-keys"),
	"wrong log bounds":          kafkaMode("stale-log-start"),
	"unparsable reply":          kafkaMode("garbled-deletion"),
	"protocol difference":       kafkaMode("compact-accepted"),
	"minor protocol difference": kafkaMode("error-watermark"),
	"missing feature":           kafkaMode("correct-strict"),
	"request not answered":      kafkaSlowerThanBaseline,
	"disk space not freed":      sqliteWithoutVacuum,
	"impossible refusal":        serverWith(changingRequests(refusesAppends)),
	"deleted topic survives":    serverWith(changingRequests(ignoresPosition)),
	"session reused":            serverWith(repeatingRegistrations()),
	"retry not recognized":      serverWith(changingRequests(ignoresSessions)),
	"incomplete purge":          serverWith(listingNoPartition),

	"no purge acknowledged":    sqliteWith(`start = end if at == -1`, `raise sqlite3.OperationalError("denied") #`),
	"fault had no effect":      natsUnderKills,
	"fault may miss the state": brokerWithStateOutside,
	"request not checked":      sqliteWith(`        return {"records"`, "        if at == end:\n            return {}\n        return {\"records\""),
	"probe incomplete":         kafkaMode("correct-strict"),

	"no message read back":         sqliteWith(`"poll-offset", `, ``),
	"key compaction not seen":      kafkaWithCompactedTopic,
	"node failure not confirmed":   nodeThatStartsOnce,
	"failure may be new":           baselineThatStartsOnce,
	"required scripts not decided": sqliteWith(),
	"no script passed":             withBaseline(`"p": payload`, `"p": "x" + payload`),
	"empty shard":                  sqliteWith(),
	"too many undecided scripts":   sqliteWith(`start = end if at == -1`, `raise sqlite3.OperationalError("locked: " + path) #`),
	"feature only in the baseline": withBaseline(`"list-offsets", "delete-records"]`, `"delete-records"] + ["list-offsets"] * (build() == "old")`),
}

// examplesInWords lists the entries whose example does not run, each with the reason.
var examplesInWords = map[undecided.Name]string{
	undecided.NoPurgeEffect: "a workload makes its purges take effect; package outcome tests the name",
	undecided.NoFUSE:        "it needs a machine without FUSE",
}

// slowExamples lists the entries whose example starts dozens of brokers or scripts.
var slowExamples = []undecided.Name{undecided.FailureMayBeNew, undecided.TooManyScripts}

func TestReferenceExamples(t *testing.T) {
	m, err := manual.Read(docs.Files)
	require.NoError(t, err)
	for name := range exampleBrokers {
		require.Len(t, m.Find(name), 1, name)
	}
	for _, e := range m {
		ofProbe := e.Page == "reference/undecided-probes.md" || e.Page == "reference/violations.md" && !strings.Contains(e.Text, "$ purgelab check ")
		if e.InReference() && ofProbe {
			t.Run(e.Heading, func(t *testing.T) { testEntry(t, e) })
		}
	}
}

func testEntry(t *testing.T, e manual.Entry) {
	examples := doctest.Examples(t, e.Text)
	if examplesInWords[undecided.Name(e.Heading)] != "" {
		require.Contains(t, e.Text, "For example, ")
		require.Empty(t, examples)
		return
	}
	require.Len(t, examples, 1)
	require.Contains(t, exampleBrokers, e.Heading)
	if slices.Contains(slowExamples, undecided.Name(e.Heading)) {
		suite.Nightly(t)
	} else {
		suite.Integration(t)
	}

	wrong := doctest.ReadSession(t, examples[0].Wrong)
	r := probeExample(t, exampleBrokers[e.Heading](t, true), wrong, verdict.Pass)
	if e.Page == "reference/violations.md" {
		i := slices.IndexFunc(r.Violations, func(v check.Violation) bool { return string(v.Class) == e.Heading })
		require.NotEqual(t, -1, i, "%s: %s", r.Verdict, r.Reason)
		require.Equal(t, verdict.Fail, r.Verdict)
		require.Contains(t, r.Violations[i].Reason, wrong.Shown)
	} else {
		require.Equal(t, []any{verdict.Undecided, e.Heading}, []any{r.Verdict, string(r.ReasonName)}, r.Reason)
		require.Contains(t, r.Reason, wrong.Shown)
	}

	r = probeExample(t, exampleBrokers[e.Heading](t, false), doctest.ReadSession(t, examples[0].Right), verdict.Undecided)
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
	require.Empty(t, r.ReasonName)
}

// probeExample replays the script of a session. Without one, it runs a workload, and repeats it for longer while the
// verdict is tooShort.
func probeExample(t *testing.T, o Options, s doctest.Session, tooShort verdict.Verdict) *Result {
	if o.Target == "kafka" || o.Target == "nats" || o.Target == "purgelabd" {
		require.Equal(t, o.Target, s.Args[2])
	}
	o.ShrinkTimeout = 0
	if slices.Contains(s.Args, "--exhaustive") {
		return searchExample(t, o, s.Args)
	}
	if steps, ok := strings.CutPrefix(s.Files["script.txt"], "purgelab script 1\n"); ok {
		return mustRun(t, withSteps(t, o, steps))
	}
	o.Duration, o.Clients = 200*time.Millisecond, 2
	return probeUntil(t, o, func(r *Result) bool { return r.Verdict != tooShort })
}

// searchExample runs the search of a command, and returns its verdict and reason.
func searchExample(t *testing.T, o Options, args []string) *Result {
	x := &Exhaustive{Options: o}
	flags := pflag.NewFlagSet("probe", pflag.ContinueOnError)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	flags.IntVar(&x.Steps, "steps", 0, "")
	flags.DurationVar(&x.TimeLimit, "time-limit", 0, "")
	shard, faults := flags.String("shard", "0/0", ""), flags.String("faults", "", "")
	require.NoError(t, flags.Parse(args))
	_, err := fmt.Sscanf(*shard, "%d/%d", &x.Shard, &x.Shards)
	require.NoError(t, err)
	if *faults == "none" {
		x.Fixed = []string{"faults"}
	}
	r := explore(t, x)
	return &Result{Verdict: r.Verdict, Reason: r.Reason, ReasonName: r.ReasonName}
}

func kafkaMode(bug string) exampleBroker {
	return func(t *testing.T, broken bool) Options {
		if broken {
			return buildKafkaMock(t).options(t, bug, "")
		}
		return buildKafkaMock(t).options(t, "correct", "")
	}
}

func kafkaWithCompactedTopic(t *testing.T, broken bool) Options {
	o := buildKafkaMock(t).options(t, "correct-no-cleaner", "")
	o.Settings = map[string]string{"cleanup": "compact+delete"}
	if broken {
		o.Settings["cleanup"] = "compact"
	}
	return o
}

func kafkaInMemory(t *testing.T, broken bool) Options {
	o := buildKafkaMock(t).options(t, "correct", "")
	if broken {
		o.NodeCommand = strings.TrimSuffix(o.NodeCommand, " -data {data}")
	}
	return o
}

func kafkaSlowerThanBaseline(t *testing.T, broken bool) Options {
	o := kafkaMode("first-deletion-unanswered")(t, broken)
	o.Baseline, o.Timeout = buildKafkaMock(t).command("correct"), time.Second
	return o
}

func withFollower(bug string) exampleBroker {
	return func(t *testing.T, broken bool) Options {
		follower := "slow"
		if broken {
			follower = bug
		}
		o := followedMock(t, follower).Options
		o.Fixed = nil
		return o
	}
}

func natsOnEmptyDirectories(t *testing.T, broken bool) Options {
	program, err := os.Executable()
	require.NoError(t, err)
	o, store := Defaults("nats"), "$PWD"
	if broken {
		o.SettleTimeout, store = time.Second, `$(mktemp -d -p "$PWD")`
	}
	o.Out = t.TempDir()
	o.NodeCommand = "cd " + shellescape.Quote(t.TempDir()) + `; printf 'listen: %s\njetstream: true\n' {addr} >nats.conf; ` +
		"TMPDIR=" + store + " PURGELAB_NATS_SERVER_CONFIG=nats.conf exec " + shellescape.Quote(program)
	return o
}

func natsUnderKills(t *testing.T, broken bool) Options {
	o := testOptions(t, "nats")
	o.Faults, o.Rate = []string{"kill"}, 100
	if broken {
		o.Faults, o.SettleTimeout = []string{"kill-bookmark"}, time.Second
	}
	return o
}

func brokerWithStateOutside(t *testing.T, broken bool) Options {
	if broken {
		return splitBroker(t, "messages")
	}
	return splitBroker(t, "nothing")
}

// sqliteWith returns the example adapter, whose bug is the given edits.
func sqliteWith(edits ...string) exampleBroker {
	return func(t *testing.T, broken bool) Options {
		if broken {
			return exampleAdapter(t, edits...)
		}
		return exampleAdapter(t)
	}
}

func nodeThatStartsOnce(t *testing.T, broken bool) Options {
	o := exampleAdapter(t, "tempfile.gettempdir()", "os.path.dirname(__file__)")
	o.NodeCommand = "sh -c 'exec sleep 1000' {port}"
	if broken {
		o.NodeCommand = "sh -c 'mkdir $0/lock && exec sleep 1000' {data} {port}"
	}
	return o
}

// withBaseline returns the example adapter on two builds of a broker. Its bug is the given edits.
func withBaseline(edits ...string) exampleBroker {
	return func(t *testing.T, broken bool) Options {
		if broken {
			return namedBuilds(t, edits...)
		}
		return namedBuilds(t)
	}
}

// namedBuilds returns the example adapter with a node and a baseline that only tell their names. The edits can ask for that
// name with build().
func namedBuilds(t *testing.T, edits ...string) Options {
	const node = `import socket, sys
server = socket.create_server(("127.0.0.1", int(sys.argv[2])))
while True:
    server.accept()[0].send(sys.argv[1].encode())
`
	const build = `def build():
    return socket.create_connection(os.environ["PURGELAB_ADDR"].split(":")).recv(3).decode()


def handle(`
	o := exampleAdapter(t, slices.Concat(edits, []string{
		"import sys", "import socket, sys", "def handle(", build, "tempfile.gettempdir()", "os.path.dirname(__file__)",
	})...)
	start := shellescape.QuoteCommand([]string{o.Command[0], "-c", node})
	o.NodeCommand, o.Baseline = start+" new {port}", start+" old {port}"
	return o
}

func baselineThatStartsOnce(t *testing.T, broken bool) Options {
	o := namedBuilds(t, `db.execute("UPDATE bounds SET low = ?", [start])`, "pass")
	if broken {
		o.Baseline = "mkdir " + shellescape.Quote(o.Command[1]+".started") + " && exec " + o.Baseline
	}
	return o
}

func sqliteWithoutVacuum(t *testing.T, broken bool) Options {
	if broken {
		o := adapterWithData(t)
		o.MaxFreeDelay = 100 * time.Millisecond
		return o
	}
	o := adapterWithData(t, "timeout=3)", "timeout=3)\n        databases[topic].execute(\"PRAGMA auto_vacuum = FULL\")")
	o.MaxFreeDelay = time.Minute
	return o
}

// serverWith returns purgelabd, whose bug is in a proxy.
func serverWith(bug proxyHandler) exampleBroker {
	return func(t *testing.T, broken bool) Options {
		program := suite.Purgelabd(t)
		o := testOptions(t, "purgelabd")
		o.ServerBin, o.Server, o.Rate = program, Server{Design: "advance"}, 300
		if broken {
			return throughProxy(t, startBroker(t, o), bug)
		}
		return startBroker(t, o)
	}
}

func refusesAppends(operation string, _ fields) (int, string) {
	if operation == "append" {
		return http.StatusNotFound, `{"code":"unknown-partition","effect":"none"}`
	}
	return 0, ""
}

func ignoresSessions(operation string, f fields) (int, string) {
	if operation == "append" && f["incarnation"] != nil {
		delete(f, "session")
		delete(f, "sequence")
	}
	return 0, ""
}

// repeatingRegistrations answers each registration with a partition as the server has answered the topic's first.
func repeatingRegistrations() proxyHandler {
	var replies sync.Map
	return func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if path.Base(r.URL.Path) != "register" {
			server.ServeHTTP(w, r)
			return
		}
		reply := httptest.NewRecorder()
		server.ServeHTTP(reply, r)
		if reply.Code == http.StatusOK {
			first, _ := replies.LoadOrStore(r.URL.Path, reply)
			reply = first.(*httptest.ResponseRecorder)
		}
		w.WriteHeader(reply.Code)
		_, _ = w.Write(reply.Body.Bytes())
	}
}

// listingNoPartition hides the partitions in the reply to a purge.
func listingNoPartition(w http.ResponseWriter, r *http.Request, server http.Handler) {
	reply := httptest.NewRecorder()
	server.ServeHTTP(reply, r)
	body := reply.Body.Bytes()
	if path.Base(r.URL.Path) == "purge" {
		body = bytes.Replace(body, []byte(`"partitions"`), []byte(`"hidden"`), 1)
	}
	w.WriteHeader(reply.Code)
	_, _ = w.Write(body)
}
