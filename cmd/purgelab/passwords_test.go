package main

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Every made-up password contains this word, in some case, except in its encoded forms.
var anyPassword = regexp.MustCompile(`(?i)fish|Zmlza|Zpc2|maXNo|66697368`)

// declarePasswords lets the Python programs of a test quote passwords. No filter can know those in FROM_A_VAULT.
// The programs print LOGGED, put REPLIED into their replies, give WORDS where the protocol expects a name, and call a file NAMED.
const declarePasswords = `import base64, json, os, sys, urllib.parse
url = os.environ["DATABASE_URL"]
KNOWN = " ".join([url, urllib.parse.unquote(urllib.parse.urlsplit(url).password), urllib.parse.quote(url, safe=""), os.environ["PGPASSWORD"],
    os.environ["UNSUSPICIOUS"], "amqp://me:catfish@host", "password=dogfish", *sys.argv[1:]])
FROM_FILES = [open("db.conf").read().split()[-1], open(os.environ["ANY_FILE"]).read().strip()]
for secret in [*FROM_FILES, os.environ["PGPASSWORD"]]:
    KNOWN += " ".join(["", secret, json.dumps(secret), repr(secret), secret.encode().hex(), base64.b64encode(b"me:" + secret.encode()).decode()])
FROM_A_VAULT = ["lionfish", "Lionfish42", "red-lion-fish", "RED_LION_FISH", base64.b64encode(b"fish").decode()]
LOGGED = REPLIED = " ".join([*FROM_A_VAULT, KNOWN])
WORDS = " ".join([*FROM_FILES, FROM_A_VAULT[0]])
NAMED = "-".join([urllib.parse.quote(url, safe=""), os.environ["PGPASSWORD"], os.environ["UNSUSPICIOUS"], *FROM_FILES, "swordfish", "Lionfish42"])
`

func setPasswords(t *testing.T) {
	t.Setenv("DATABASE_URL", "postgres://app:tuna%2Ftunafish@localhost/db")
	t.Setenv("PGPASSWORD", "pufferfish")
	t.Setenv("UNSUSPICIOUS", "Starfish 42")
	t.Setenv("ANY_FILE", "mounted")
	require.NoError(t, os.WriteFile("mounted", []byte("jellyfish\n"), 0o600))
	require.NoError(t, os.WriteFile("db.conf", []byte("user: me\npassword: monkfish\n"), 0o600))
}

func editProgram(t *testing.T, name string, edits ...string) {
	source, err := os.ReadFile(name)
	require.NoError(t, err)
	for i := 0; i < len(edits); i += 2 {
		require.Contains(t, string(source), edits[i])
	}
	require.NoError(t, os.WriteFile(name, []byte(declarePasswords+strings.NewReplacer(edits...).Replace(string(source))), 0o644))
}

var anyNumber = regexp.MustCompile(`\d+`)

// textsBelow returns the files below a directory, by their names without numbers.
func textsBelow(t *testing.T, dir string) map[string]string {
	texts := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := os.ReadFile(filepath.Join(dir, path))
		texts[anyNumber.ReplaceAllString(path, "N")] += string(text)
		return err
	}))
	return texts
}

// requireShareable checks the printed text and the files in "out", which must be among those listed.
func requireShareable(t *testing.T, printed string, listed []string) {
	require.NotRegexp(t, anyPassword, printed)
	require.NotContains(t, printed, "{port}", "only a terminal gets the user's commands")
	for name, text := range textsBelow(t, "out") {
		require.Contains(t, listed, name)
		require.Empty(t, anyPassword.FindAllString(text, 1), name)
		require.NotContains(t, text, "{port}", name)
	}
}

// requireKeptPrivate checks that the private directory has what no filter can know.
func requireKeptPrivate(t *testing.T, printed string) {
	shared := strings.Join(slices.Collect(maps.Values(textsBelow(t, "out"))), "")
	require.True(t, strings.Contains(shared+printed, ".out.private"), "a report names the private directory")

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
	// responds changes each successful response to a request.
	responds := func(f, change string) []string {
		return []string{respond, `    print(LOGGED, file=sys.stderr, flush=True)
    if request["f"] == "` + f + `" and response["type"] == "ok":
        ` + change + "\n" + respond}
	}
	const deletes = "        self.unlink_deleted_batches()\n"
	namesAFile := []string{deletes, `        (self.directory / NAMED).mkdir(exist_ok=True)
        (self.directory / NAMED / "new").write_text("x")
        (self.directory / NAMED / "new").rename(self.directory / NAMED / NAMED)
` + deletes}
	replay := []string{"--replay", "steps.txt"}
	for name, c := range map[string]struct {
		broker, adapter, flags []string
		want                   int
	}{
		"replay":                       {nil, namesItsServer, replay, exitViolated},
		"the name of a file":           {namesAFile, namesItsServer, replay, exitViolated},
		"an error":                     {nil, responds("poll", `response = {"type": "fail", "value": {"error_reply": REPLIED}}`), append(replay, "--settle-timeout", "1s"), exitUndecided},
		"an unknown allowance":         {nil, responds("create", `response["value"]["allow"] = FROM_FILES`), replay, exitUsage},
		"a position":                   {nil, responds("append", `response["value"]["position"] = FROM_FILES[0] + "-1"`), replay, exitUsage},
		"a bare password as a message": {nil, responds("poll", `[r.update(payload=FROM_FILES[0]) for r in response["value"]["records"]]`), replay, exitViolated},
		"passwords in a message":       {nil, responds("poll", `[r.update(payload=REPLIED) for r in response["value"]["records"]]`), replay, exitViolated},
		"an unknown field":             {nil, responds("append", `response[WORDS] = response["value"][WORDS] = 1`), replay, exitViolated},
		"an unknown code":              {nil, responds("append", `response["value"]["code"] = WORDS`), replay, exitUsage},
		"an unknown feature":           {nil, responds("create", `response["value"]["features"] = [WORDS]`), replay, exitUsage},
		"a malformed line":             {nil, responds("append", `print(*FROM_FILES, REPLIED)`), replay, exitUsage},
		"replays":                      {nil, namesItsServer, []string{"--replay", "steps.txt", "--replay", "steps.txt", "--faults", "none"}, exitViolated},
		"a malformed line in a survey": {nil, []string{respond, "    print(REPLIED)\n" + respond}, []string{"--exhaustive"}, exitUsage},
		"no start":                     {[]string{"Server((", "sys.exit(LOGGED)\nServer(("}, nil, replay, exitUndecided},
		"no survey":                    {[]string{"Server((", "sys.exit(LOGGED)\nServer(("}, nil, []string{"--exhaustive"}, exitUndecided},
		"adapter exits":                {nil, []string{respond, `    request["f"] == "append" and sys.exit(LOGGED)` + "\n" + respond}, replay, exitUsage},
		"search":                       {crashes, namesItsServer, []string{"--exhaustive", "--steps", "1", "--faults", "none", "--time-limit", "1s", "--shrink-timeout", "1s"}, exitViolated},
		"sweep":                        {crashes, namesItsServer, []string{"--seeds", "1..1", "--duration", "1s", "--clients", "1", "--shrink-timeout", "2s"}, exitViolated},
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
			requireKeptPrivate(t, printed.String())
		})
	}
}

func TestSharedLogsAreFiltered(t *testing.T) {
	useSmallBroker(t, "append m1\n")
	setPasswords(t)
	editProgram(t, "log.py", "Server((", "sys.exit('cannot reach ' + KNOWN)\nServer((")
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
	// Each case puts a statement in the place of CHANGE.
	const adapter = declarePasswords + `for line in sys.stdin:
    q = json.loads(line)
    do, messages = q["do"], []
    reply = {"result": "ok", "messages": messages, "view": {"start": 0, "end": 0, "messages": messages}}
    if do == "hello":
        reply = {"result": "ok", "suites": ["purge"], "features": ["directory"]}
    elif do == "apply":
        reply = {"result": "error", "why": REPLIED}
    CHANGE
    print(json.dumps(reply), flush=True)
`
	// This log appends in memory, and cannot open again.
	const storesPasswords = `if do == "open":
        kept, config = [], q["dir"] + "/" + NAMED
        reply = {"result": "error"} if os.path.exists(config) else reply
        with open(config, "a") as file:
            file.write(LOGGED)
    elif do == "apply" and q["op"]["kind"] == "append":
        kept, reply = kept + q["op"]["messages"], {"result": "ok"}
    elif do in ("view", "read"):
        messages += kept[q.get("from", 0):]
        reply["view"]["end"] = len(kept)`
	// This one overwrites its file without an fsync.
	const namesAFile = `if do == "open":
        path = q["dir"] + "/" + NAMED
        kept = open(path).read().split() if os.path.exists(path) else []
    elif do == "apply":
        kept, reply = kept + q["op"]["messages"] if q["op"]["kind"] == "append" else [], {"result": "ok"}
        with open(path, "w") as file:
            file.write(" ".join(kept))
    elif do in ("view", "read"):
        messages += kept[q.get("from", 0):]
        reply["view"]["end"] = len(kept)`
	for name, c := range map[string]struct {
		change  string
		want    int
		private bool
	}{
		"exit at the start":  {`do == "hello" and sys.exit(LOGGED)`, exitUsage, true},
		"exit at a write":    {`do == "apply" and sys.exit(LOGGED)`, exitViolated, true},
		"exit at a read":     {`do == "view" and sys.exit(LOGGED)`, exitViolated, true},
		"a file on the disk": {storesPasswords, exitViolated, true},
		"the name of a file": {namesAFile, exitViolated, false},
		"an error":           {`pass`, exitViolated, true},
		"a message":          {`messages += FROM_FILES + [REPLIED]; reply.get("view", {}).update(end=3)`, exitViolated, false},
		"an unknown result":  {`do == "apply" and reply.update(result=WORDS)`, exitUsage, false},
		"an unknown suite":   {`reply.update(suites=[WORDS])`, exitUsage, false},
		"an unknown feature": {`reply.update(features=[WORDS])`, exitUsage, false},
		"a malformed line":   {`print(*FROM_FILES, REPLIED)`, exitUsage, false},
	} {
		t.Run(name, func(t *testing.T) {
			useSmallBroker(t, "")
			setPasswords(t)
			require.NoError(t, os.WriteFile("leaks.py", []byte(strings.Replace(adapter, "CHANGE", c.change, 1)), 0o644))
			var printed bytes.Buffer
			ending := "--write-known=out/known.txt"
			if c.change == namesAFile { // this log fails in many ways, and a list names no file
				ending = "--fail-fast"
				defer func() { require.Contains(t, printed.String(), "-[argument]-[private]") }()
			}
			code := execute(t.Context(), []string{
				"vectors", "run", cases, "--case", "purge-009", "--out", "out", "--junit", "out/junit.xml", ending,
				"--", "python3", "leaks.py", "--key=swordfish",
			}, &printed, &printed)
			require.Equal(t, c.want, code, printed.String())
			listed := []string{"junit.xml", "known.txt"}
			failures, err := filepath.Glob("out/purge-*")
			require.NoError(t, err)
			for _, dir := range failures {
				for _, name := range []string{"report.txt", "before.jsonl", "after.jsonl"} {
					listed = append(listed, filepath.Join(anyNumber.ReplaceAllString(filepath.Base(dir), "N"), name))
				}
			}
			requireShareable(t, printed.String(), listed)
			if c.private {
				requireKeptPrivate(t, printed.String())
			}
		})
	}
}
