package probe

import (
	"bytes"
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
	"github.com/stretchr/testify/require"

	"purgelab/docs"
	"purgelab/internal/doctest"
	"purgelab/internal/manual"
	"purgelab/internal/suite"
	"purgelab/linearizability/check"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
)

// The reference has an example for each class that only a probe finds, and for some reasons of an undecided probe. The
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
}

// examplesInWords lists the entries whose example does not run, each with the reason.
var examplesInWords = map[undecided.Name]string{
	undecided.NoMessageRead:     "a broker that returns nothing fails first; package outcome tests the name",
	undecided.NoPurgeEffect:     "a workload makes its purges take effect; package outcome tests the name",
	undecided.CompactionNotSeen: "it waits for a cleaner; package outcome tests the name",
	undecided.RequiredScripts:   "its pass needs a whole search; package outcome tests the name",
	undecided.NoScriptPassed:    "its pass needs a whole search; package outcome tests the name",
	undecided.EmptyShard:        "its pass needs a whole search",
	undecided.TooManyScripts:    "its pass needs a whole search",
	undecided.FeatureMissing:    "its pass needs a whole search",
	undecided.NoFUSE:            "it needs a machine without FUSE",
	undecided.NodeFailureDoubt:  "it needs a failure that happens by chance",
	undecided.FailureMayBeNew:   "it needs a failure that happens by chance",
}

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
	suite.Integration(t)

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
	if steps, ok := strings.CutPrefix(s.Files["script.txt"], "purgelab script 1\n"); ok {
		return mustRun(t, withSteps(t, o, steps))
	}
	o.Duration, o.Clients = 200*time.Millisecond, 2
	return probeUntil(t, o, func(r *Result) bool { return r.Verdict != tooShort })
}

func kafkaMode(bug string) exampleBroker {
	return func(t *testing.T, broken bool) Options {
		if broken {
			return buildKafkaMock(t).options(t, bug, "")
		}
		return buildKafkaMock(t).options(t, "correct", "")
	}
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
