package probe

import (
	"testing"
	"time"

	"al.essio.dev/pkg/shellescape"
	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
)

// redisCommand returns the node command of the server "redis" or "valkey".
func redisCommand(t *testing.T, server, settings string) string {
	program := suite.Installed(t, server, "bin", server+"-server")
	return shellescape.Quote(program) + " --bind 127.0.0.1 --port {port} --dir {data} " + settings
}

func redisOptions(t *testing.T, settings string, edits ...string) Options {
	o := editedAdapter(t, "redis", edits...)
	o.NodeCommand = redisCommand(t, "redis", settings)
	o.Rate, o.Duration = 200, 3*time.Second
	return o
}

// TestRedisExample shows that the faults reach a broker that a user's command starts.
//
// Redis writes its commands to the append-only file before it replies (beforeSleep in server.c), so a
// kill loses nothing that a client has seen. Only "always" also syncs the file first.
func TestRedisExample(t *testing.T) {
	suite.E2E(t, "redis")
	for _, c := range []struct {
		settings, fault string
		want            verdict.Verdict
	}{
		{"--appendonly yes --appendfsync always", "kill", verdict.Pass},
		{"--appendonly yes --appendfsync always", "power", verdict.Pass},
		{"--appendonly yes --appendfsync no", "kill", verdict.Pass},
		{"--appendonly yes --appendfsync no", "power", verdict.Fail},
	} {
		t.Run(c.settings+" under "+c.fault, func(t *testing.T) {
			if c.fault == "power" {
				disk, err := powerfs.Mount(t.TempDir())
				if err != nil {
					suite.Unsupported(t, "a power loss needs FUSE: ", err)
				}
				require.NoError(t, disk.Unmount())
			}
			o := redisOptions(t, c.settings)
			o.Faults, o.FaultInterval = []string{c.fault}, 200*time.Millisecond
			r := probeUntil(t, o, func(r *Result) bool { return c.want == verdict.Pass && len(r.Faults) >= 4 && r.Fences > 0 })
			t.Log(r.Verdict, r.Reason, r.Effective(), r.Evidence)
			require.Equal(t, c.want, r.Verdict, r.Reason)
		})
	}
}

func TestRedisExampleWithBugsFails(t *testing.T) {
	suite.E2E(t, "redis")
	for name, edit := range map[string][]string{
		"a read skips its first id":   {`request.get("at", request.get("timestamp", "-"))`, `"(" + request["at"] if "at" in request else "-"`},
		"a read ignores its id":       {`request.get("at", request.get("timestamp", "-"))`, `"-"`},
		"a trim is approximate":       {`"MINID", request`, `"MINID", "~", request`},
		"a trim removes its id":       {`"MINID", request["at"]`, `"MINID", request["at"] + "1"`},
		"a trim keeps one more":       {`request.get("keep", 0)`, `request.get("keep", -1) + 1`},
		"a trim rewinds a group":      {`    if f == "purge":`, `    if f == "purge":` + "\n" + `        call("XGROUP", "SETID", stream, GROUPS[1], 0)`},
		"a trim makes a group skip":   {`    if f == "purge":`, `    if f == "purge":` + "\n" + `        call("XGROUP", "SETID", stream, GROUPS[1], "$")`},
		"the groups share a position": {`"GROUP", request["key"]`, `"GROUP", GROUPS[0]`},
		"ids lose their sequence":     {`{"at": id,`, `{"at": id.split("-")[0],`},
	} {
		t.Run(name, func(t *testing.T) {
			r := probeUntil(t, redisOptions(t, "", edit...), func(*Result) bool { return false })
			t.Log(r.Reason)
			require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
		})
	}
}
