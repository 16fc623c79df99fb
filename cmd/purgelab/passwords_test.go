package main

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Every made-up password contains this word, in some case, except in its encoded forms.
var anyPassword = regexp.MustCompile(`(?i)fish|ZmlzaA`)

// declarePasswords lets the Python programs of a test quote passwords. No filter can know those in LOGGED, which
// they print. They put REPLIED into their replies.
const declarePasswords = `import base64, os, sys, urllib.parse
url = os.environ["DATABASE_URL"]
REPLIED = " ".join([url, urllib.parse.unquote(urllib.parse.urlsplit(url).password), urllib.parse.quote(url, safe=""), os.environ["PGPASSWORD"],
    os.environ["UNSUSPICIOUS"], "amqp://me:catfish@host", "password=dogfish", *sys.argv[1:]])
LOGGED = REPLIED + " lionfish " + base64.b64encode(b"fish").decode()
`

func setPasswords(t *testing.T) {
	t.Setenv("DATABASE_URL", "postgres://app:tuna%2Ftunafish@localhost/db")
	t.Setenv("PGPASSWORD", "pufferfish")
	t.Setenv("UNSUSPICIOUS", "Starfish 42")
}

func editProgram(t *testing.T, name string, edits ...string) {
	source, err := os.ReadFile(name)
	require.NoError(t, err)
	for i := 0; i < len(edits); i += 2 {
		require.Contains(t, string(source), edits[i])
	}
	require.NoError(t, os.WriteFile(name, []byte(declarePasswords+strings.NewReplacer(edits...).Replace(string(source))), 0o644))
}

// textsBelow returns the files below a directory, by their names without numbers.
func textsBelow(t *testing.T, dir string) map[string]string {
	texts := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := os.ReadFile(filepath.Join(dir, path))
		texts[regexp.MustCompile(`\d+`).ReplaceAllString(path, "N")] += string(text)
		return err
	}))
	return texts
}

// requireShareable checks the printed text and the files in "out", which must be among those listed.
func requireShareable(t *testing.T, printed string, listed []string) {
	require.NotRegexp(t, anyPassword, printed)
	require.NotContains(t, printed, "{port}", "only a terminal gets the user's commands")
	named := false
	for name, text := range textsBelow(t, "out") {
		require.Contains(t, listed, name)
		require.Empty(t, anyPassword.FindAllString(text, 1), name)
		require.NotContains(t, text, "{port}", name)
		named = named || strings.Contains(text, ".out.private")
	}
	require.True(t, named, "a report names the private directory")

	info, err := os.Stat(".out.private")
	require.NoError(t, err)
	require.Equal(t, fs.FileMode(0o700), info.Mode().Perm())
	var private string
	for _, text := range textsBelow(t, ".out.private") {
		private += text
	}
	require.True(t, strings.Contains(private, "lionfish"), "the logs are kept")
}

// probeFiles lists every file that a probe may write to --out.
func probeFiles() []string {
	run := []string{"probe.json", "report.html", "history.jsonl", "faults.jsonl", "reduced.jsonl", "script.txt", "bug.md", "logs/topic-N.jsonl"}
	all := []string{"junit.xml", "probes.json"}
	for _, dir := range []string{".", "seed-N", "script-N", "steps"} {
		for _, below := range []string{".", "script-replay", "further-violations/N", "further-violations/N/script-replay"} {
			for _, name := range run {
				all = append(all, filepath.Join(dir, below, name))
			}
		}
	}
	return all
}

func TestNoSharedFileOfAProbeHasAPassword(t *testing.T) {
	const request, respond = "            request = json.loads(line)\n", "    print(json.dumps(response), "
	crashes := []string{request, request + `            assert request["f"] != "delete-records" or print("panic:", LOGGED, file=sys.stderr, flush=True) or os._exit(1)` + "\n"}
	namesItsServer := []string{respond, `    print(LOGGED, file=sys.stderr, flush=True)
    if request["f"] == "create" and response["type"] == "ok":
        response["value"]["version"] += " at " + REPLIED
    elif response["type"] != "ok":
        response["value"] = {"note": REPLIED}
` + respond}
	replay := []string{"--replay", "steps.txt"}
	for name, c := range map[string]struct {
		broker, adapter, flags []string
		want                   int
	}{
		"replay":        {nil, namesItsServer, replay, exitViolated},
		"replays":       {nil, namesItsServer, []string{"--replay", "steps.txt", "--replay", "steps.txt", "--faults", "none"}, exitViolated},
		"no start":      {[]string{"Server((", "sys.exit(LOGGED)\nServer(("}, nil, replay, exitUndecided},
		"no survey":     {[]string{"Server((", "sys.exit(LOGGED)\nServer(("}, nil, []string{"--exhaustive"}, exitUndecided},
		"adapter exits": {nil, []string{respond, `    request["f"] == "append" and sys.exit(LOGGED)` + "\n" + respond}, replay, exitUsage},
		"search":        {crashes, namesItsServer, []string{"--exhaustive", "--steps", "1", "--faults", "none", "--time-limit", "1s", "--shrink-timeout", "1s"}, exitViolated},
		"sweep":         {crashes, namesItsServer, []string{"--seeds", "1..1", "--duration", "1s", "--clients", "1", "--shrink-timeout", "2s"}, exitViolated},
	} {
		t.Run(name, func(t *testing.T) {
			useSmallBroker(t, "append m1\npower-call all fsync */start\ndelete-records at=-1\n")
			setPasswords(t)
			editProgram(t, "log.py", c.broker...)
			editProgram(t, "adapter.py", c.adapter...)
			var printed bytes.Buffer
			code := execute(t.Context(), slices.Concat([]string{"probe", "exec", "--out", "out", "--junit", "out/junit.xml"}, c.flags, []string{
				"--node-command", "KEY=swordfish " + logCommand + " --requirepass swordfish", "--", "python3", "adapter.py", "db?key=clownfish",
			}), &printed, &printed)
			require.Equal(t, c.want, code, printed.String())
			listed := probeFiles()
			for _, name := range probeFiles() {
				listed = append(listed, filepath.Join("steps-N", name))
			}
			requireShareable(t, printed.String(), listed)
		})
	}
}

func TestSharedLogsAreFiltered(t *testing.T) {
	useSmallBroker(t, "append m1\n")
	setPasswords(t)
	editProgram(t, "log.py", "Server((", "sys.exit('cannot reach ' + REPLIED)\nServer((")
	out := probeExec(t, exitUndecided, "--replay", "steps.txt", "--share-logs", "--node-command", logCommand+" swordfish", "--", "python3", "adapter.py")
	require.Contains(t, out, "which ends with: cannot reach [variable]")
	texts := textsBelow(t, "out")
	require.Contains(t, texts["logs/node-N.log"], "cannot reach [variable]")
	for name, text := range texts {
		require.Empty(t, anyPassword.FindAllString(text, 1), name)
	}
	require.NoDirExists(t, ".out.private")
}

func TestNoSharedFileOfTheVectorsHasAPassword(t *testing.T) {
	cases, err := filepath.Abs("../../traces/vectors/driver/testdata/cases")
	require.NoError(t, err)
	const adapter = declarePasswords + `import json
for line in sys.stdin:
    do = json.loads(line)["do"]
    if do == sys.argv[1]:
        sys.exit(LOGGED)
    print(json.dumps({"result": "ok", "suites": ["purge"], "features": ["directory"]} if do == "hello" else
        {"result": "ok", "messages": [], "view": {"start": 0, "end": 0, "messages": []}} if do != "apply" else {"result": "error", "why": REPLIED}), flush=True)
`
	for exitsAt, want := range map[string]int{"hello": exitUsage, "apply": exitViolated, "view": exitViolated} {
		t.Run(exitsAt, func(t *testing.T) {
			useSmallBroker(t, "")
			setPasswords(t)
			require.NoError(t, os.WriteFile("exits.py", []byte(adapter), 0o644))
			var printed bytes.Buffer
			code := execute(t.Context(), []string{
				"vectors", "run", cases, "--case", "purge-009", "--out", "out", "--junit", "out/junit.xml", "--write-known", "out/known.txt",
				"--", "python3", "exits.py", exitsAt, "--key=swordfish",
			}, &printed, &printed)
			require.Equal(t, want, code, printed.String())
			listed := []string{"junit.xml", "known.txt"}
			for _, dir := range []string{"purge-N-opens/", "purge-segments-N-opens/"} {
				listed = append(listed, dir+"report.txt", dir+"before.jsonl", dir+"after.jsonl")
			}
			requireShareable(t, printed.String(), listed)
		})
	}
}
