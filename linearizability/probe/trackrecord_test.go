package probe

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/docs/bugs"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/longtest"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/powerfs"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script/source"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

var valkey = flag.String("valkey", "", "valkey-server, to replay its scripts of the track record")

// redisSettings holds the flags of the server for the scripts of the example adapter.
var redisSettings = map[string]string{"redis-unloadable-rdb": "--save '3600 1'", "redis-torn-entry": "--appendonly yes --appendfsync always"}

// TestBrokersShowTheirBugs replays every script of the track record on the release that its first line names, as
// in "# CLASS on VERSION". make brokers and make redis provide the servers that are not part of the module. If a
// newer broker passes a script, record that broker's version in docs/bugs/README.md.
func TestBrokersShowTheirBugs(t *testing.T) {
	longtest.Mark(t)
	scripts, _, err := source.Find(TrackRecord)
	require.NoError(t, err)
	manual := string(readFile(t, "../../docs/bugs/README.md"))
	for _, s := range scripts {
		t.Run(s.File, func(t *testing.T) {
			before, _, listed := strings.Cut(manual, "("+s.File+source.Extension+")")
			require.True(t, listed || strings.HasPrefix(s.File, "variants/"), "docs/bugs/README.md does not list the script")
			if section := before[strings.LastIndex(before, "\n## "):]; listed && strings.HasPrefix(section, "\n## Fixed") {
				require.Contains(t, s.Text, "\n# fixed in ")
			} else if listed && strings.HasPrefix(section, "\n## Only on the FUSE disk") {
				require.Contains(t, s.Text, "\n# only on the FUSE disk\n")
			}
			first, _, _ := strings.Cut(strings.TrimPrefix(s.Text, "# "), "\n")
			class, version, _ := strings.Cut(first, " on ")
			switch {
			case fault.Needing(s.Faults(), fault.Disk) != nil && !powerfs.Available():
				t.Skip(powerfs.ErrUnavailable)
			case s.Attempts > 1 || s.Nodes > 1 || !s.Sequential(): // an election is a race too
				longtest.MarkRacy(t)
			}
			o := brokerOf(t, &s, version)
			if o.Replay = s.File; broker.Class(class).OfCounter() {
				o.SettleTimeout = time.Second // the probe waits so long for the counter to become right
			}
			r := mustRun(t, o)
			require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
			require.Equal(t, version, r.Version)
			// What a fault of random timing breaks may vary. A snapshot only does its harm or not.
			plain := len(s.Faults()) == 0 && s.Sequential() && len(s.Settings) == 0
			if s.Attempts == 1 || plain || s.Find(fault.Snapshot) != nil {
				require.True(t, triage.Shows(triage.Classes(r.Violations), broker.Class(class)), r.Reason)
			}
			if len(r.Violations[0].Shown) > 0 { // no reply shows that replicas differ
				require.Contains(t, string(readFile(t, r.BugReport)), "In step ")
			}
		})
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

// brokerOf returns the options for the release of a script's broker, or skips the test.
func brokerOf(t *testing.T, s *source.Script, version string) Options {
	o, wanted := Defaults(s.Target), strings.Fields(*brokers)
	o.Out = t.TempDir()
	switch program := map[string]string{"Redis": *redis, "Valkey": *valkey}[strings.Fields(version)[0]]; {
	case version == "nats-server "+server.VERSION:
	case strings.Contains(s.File, "nisshi-") && s.HasCallFault():
		variable := "PURGELAB_NISSHI_" + strings.ToUpper(strings.Split(s.File, "-")[1])
		if o.NodeCommand, o.Store, o.Allow = os.Getenv(variable), os.Getenv(variable+"_STORE"), []string{"empty-beyond-end"}; o.Store == "" {
			t.Skipf("needs nisshi's node command in %s, and the URL of its store in %[1]s_STORE", variable)
		}
	case strings.HasPrefix(s.File, "nisshi-") && len(s.Faults()) > 0:
		if o.NodeCommand, o.Allow = os.Getenv("PURGELAB_NISSHI_SQLITE"), []string{"empty-beyond-end"}; o.NodeCommand == "" {
			t.Skip("needs nisshi's node command in PURGELAB_NISSHI_SQLITE")
		}
	case strings.HasPrefix(s.File, "nisshi-"):
		variable := "PURGELAB_NISSHI"
		if strings.Contains(s.File, "slatedb") {
			variable += "_SLATEDB"
		}
		if o.Addrs, o.Allow = strings.Fields(os.Getenv(variable)), []string{"empty-beyond-end"}; len(o.Addrs) == 0 {
			t.Skip("needs the address of a running nisshi in " + variable)
		}
	case strings.HasPrefix(s.File, "kfake-"):
		if o.NodeCommand = os.Getenv("PURGELAB_KFAKE"); o.NodeCommand == "" {
			t.Skip("needs the node command of a kfake with a data directory in PURGELAB_KFAKE")
		}
	case s.Target == "exec" && program == "":
		t.Skip("needs " + version + "; make redis runs this test")
	case s.Target == "exec":
		o = editedAdapter(t, "redis")
		o.NodeCommand = program + " --bind 127.0.0.1 --port {port} --dir {data} " + redisSettings[s.File]
	case !slices.Contains(wanted, s.Target):
		t.Skip("needs " + version + "; make brokers runs this test")
	case s.Target == "kafka" && s.Nodes > 1 && !slices.Contains(wanted, "kafka:3"):
		t.Skip("needs kafka:3 among the brokers")
	case s.Target == "iggy":
		o.ServerBin = os.Getenv("PURGELAB_IGGY")
	case s.Target == "nats":
		dir := t.TempDir()
		install := exec.Command("go", "install", "github.com/nats-io/nats-server/v2@v"+strings.TrimPrefix(version, "nats-server "))
		install.Env = append(os.Environ(), "GOBIN="+dir, "GOTOOLCHAIN=auto")
		output, err := install.CombinedOutput()
		require.NoError(t, err, "%s", output)
		o.ServerBin = filepath.Join(dir, "nats-server")
	}
	return o
}

func TestEarlierNamesOfTheTrackRecordStillWork(t *testing.T) {
	aliases := 0
	for line := range strings.Lines(bugs.Aliases) {
		if words := strings.Fields(line); words[0] != "#" {
			found, _, err := source.Find(words[0])
			require.NoError(t, err)
			require.Equal(t, words[1], found[0].File)
			aliases++
		}
	}
	require.Equal(t, 74, aliases)
}
