package probe

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/suite"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script/source"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// redisSettings holds the flags of the server for the scripts of the example adapter.
var redisSettings = map[string]string{"redis-unloadable-rdb": "--save '3600 1'", "redis-torn-entry": "--appendonly yes --appendfsync always"}

// recordedBug is a script of the track record, whose first line is "# CLASS on VERSION".
type recordedBug struct {
	source.Script
	class   broker.Class
	version string
}

func trackRecord(t *testing.T) (all []recordedBug) {
	scripts, _, err := source.Find(TrackRecord)
	require.NoError(t, err)
	for _, s := range scripts {
		first, _, _ := strings.Cut(strings.TrimPrefix(s.Text, "# "), "\n")
		class, version, _ := strings.Cut(first, " on ")
		all = append(all, recordedBug{s, broker.Class(class), version})
	}
	return all
}

// needsLuck reports whether a script depends on a race in its broker. An election is a race too.
func needsLuck(s *source.Script) bool { return s.Attempts > 1 || s.Nodes > 1 || !s.Sequential() }

// linked reports whether the bug is in the NATS server that purgelab links.
func (b *recordedBug) linked() bool { return b.version == "nats-server "+server.VERSION }

// ofPullRequest reports whether the script tests a claim about commits, and not a release. It then has no class and no version.
func (b *recordedBug) ofPullRequest() bool { return strings.HasPrefix(b.File, pullRequestScripts) }

// server returns the name with which SERVERS requests the bug's broker.
func (b *recordedBug) server() string {
	words := strings.Split(filepath.Base(b.File), "-")
	switch name := words[0]; {
	case b.ofPullRequest():
		return b.Target
	case name == "kafka" && b.Nodes > 1:
		return "kafka:3"
	case name == "nisshi" && (b.HasCallFault() || words[1] == "slatedb"):
		return name + "-" + words[1]
	case name == "nisshi" && len(b.Faults()) > 0:
		return "nisshi-sqlite"
	default:
		return name
	}
}

func (b *recordedBug) suiteName() suite.Name {
	switch {
	case needsLuck(&b.Script):
		return suite.NightlySuite
	case b.linked():
		return suite.IntegrationSuite
	}
	return suite.E2ESuite
}

func TestTrackRecordHasSuites(t *testing.T) {
	for _, b := range trackRecord(t) {
		require.NoError(t, suite.CheckServers(b.server()), "no suite can replay %s", b.File)
	}
}

// This test and the next two replay each script on the release that it names. If a newer broker passes
// a script, record that broker's version in docs/bugs/README.md.
func TestBrokersShowTheirBugs(t *testing.T) {
	replayBugs(t, suite.E2ESuite, brokerOf)
}

func TestLinkedNATSShowsItsBugs(t *testing.T) {
	suite.Integration(t)
	replayBugs(t, suite.IntegrationSuite, func(*testing.T, *recordedBug) Options { return Defaults("nats") })
}

func TestBrokersShowTheirRaces(t *testing.T) {
	suite.Nightly(t)
	replayBugs(t, suite.NightlySuite, brokerOf)
}

func replayBugs(t *testing.T, name suite.Name, options func(*testing.T, *recordedBug) Options) {
	for _, b := range trackRecord(t) {
		if b.suiteName() == name && !b.ofPullRequest() {
			t.Run(b.File, func(t *testing.T) { b.replay(t, options(t, &b)) })
		}
	}
}

func (b *recordedBug) replay(t *testing.T, o Options) {
	if fault.Needing(b.Faults(), fault.Disk) != nil && !powerfs.Available() {
		suite.Unsupported(t, powerfs.ErrUnavailable)
	}
	if o.Out, o.Replay = t.TempDir(), b.File; b.class.OfCounter() {
		o.SettleTimeout = time.Second // the probe waits so long for the counter to become right
	}
	r := mustRun(t, o)
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	require.Equal(t, b.version, r.Version)
	// What a fault of random timing breaks may vary. A snapshot only does its harm or not.
	plain := len(b.Faults()) == 0 && b.Sequential() && len(b.Settings) == 0
	if b.Attempts == 1 || plain || b.Find(fault.Snapshot) != nil {
		require.True(t, triage.Shows(triage.Classes(r.Violations), b.class), r.Reason)
	}
	if len(r.Violations[0].Shown) > 0 { // no reply shows that replicas differ
		require.Contains(t, string(readFile(t, r.BugReport)), "In step ")
	}
}

// Each file is the history.jsonl of a replay of the racy script with its name.
func TestStoredHistoriesShowTheirBugs(t *testing.T) {
	const extension = ".jsonl.zst"
	files, err := filepath.Glob("testdata/racy/*" + extension)
	require.NoError(t, err)
	require.NotEmpty(t, files)
	scripts, _, err := source.Find(TrackRecord)
	require.NoError(t, err)
	for _, file := range files {
		i := slices.IndexFunc(scripts, func(s source.Script) bool { return filepath.Base(s.File)+extension == filepath.Base(file) })
		require.GreaterOrEqual(t, i, 0, file)
		class, _, _ := strings.Cut(strings.TrimPrefix(scripts[i].Text, "# "), " on ")
		h, err := contract.Load(foreign.Purgelab, file)
		require.NoError(t, err)
		c, err := contract.Declared(h.Declared)
		require.NoError(t, err)
		shown := triage.Classes(runner.Check(t.Context(), runner.Observations{Contract: &c, History: h}).Violations)
		assert.True(t, triage.Shows(shown, broker.Class(class)), "%s shows %v", file, shown)
	}
}

// brokerOf returns the options for the release of a bug's broker. A server without a package is located
// by a variable with its name, such as PURGELAB_NISSHI_POSTGRES.
func brokerOf(t *testing.T, b *recordedBug) Options {
	name := b.server()
	suite.E2E(t, name)
	o, variable := Defaults(b.Target), "PURGELAB_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	switch name {
	case "nats":
		o.ServerBin = natsRelease(t, strings.TrimPrefix(b.version, "nats-server "))
	case "redis", "valkey":
		o = editedAdapter(t, "redis")
		o.NodeCommand = redisCommand(t, name, redisSettings[b.File])
	case "iggy":
		o.ServerBin = locatedIggy(t, b.version)
	case "kfake", "nisshi-sqlite":
		o.NodeCommand = located(t, variable)
	case "nisshi-postgres", "nisshi-s3":
		o.NodeCommand, o.Store = located(t, variable), located(t, variable+"_STORE")
	case "nisshi", "nisshi-slatedb":
		o.Addrs = strings.Fields(located(t, variable))
	}
	if strings.HasPrefix(name, "nisshi") {
		o.Allow = []string{"empty-beyond-end"}
	}
	return o
}

// located returns the value of a variable that locates a requested server.
func located(t *testing.T, variable string) string {
	value := os.Getenv(variable)
	require.NotEmpty(t, value, "a requested server is missing: set %s, as brokerOf reads it", variable)
	return value
}
