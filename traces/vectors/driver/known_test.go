package driver_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/play"
)

// These tests play a library's pull requests. A smoke run lists a log's failures, the log changes, and the same run must
// fail only if the change has a bug.

// A change is a pull request to a Python log of testdata/logs: further switches, and pairs of an old and a new text.
type change struct {
	switches string
	edits    []string
}

func edit(pairs ...string) change { return change{edits: pairs} }

// applyTo returns the command of the changed log.
func (c change) applyTo(t *testing.T, script, switches string) []string {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/logs")))
	command := pythonLog(t, script, switches+" "+c.switches)
	command[2] = filepath.Join(dir, script)
	replaceIn(t, command[2], c.edits)
	return command
}

// replaceIn edits a file by pairs of an old and a new text.
func replaceIn(t *testing.T, file string, pairs []string) {
	source, err := os.ReadFile(file)
	require.NoError(t, err)
	text := string(source)
	for pair := range slices.Chunk(pairs, 2) {
		require.Contains(t, text, pair[0])
		text = strings.ReplaceAll(text, pair[0], pair[1])
	}
	require.NoError(t, os.WriteFile(file, []byte(text), 0o666))
}

// syncsAfterEachOp ends each op with an fsync of the directory, whose error it may ignore.
func syncsAfterEachOp(onError string) change {
	return edit(`        return log.apply(request["op"])`, `        result = log.apply(request["op"])
        try:
            fd = os.open(log.directory, os.O_RDONLY)
            try:
                os.fsync(fd)
            finally:
                os.close(fd)
        except OSError:
            `+onError+`
        return result`)
}

// The harmless changes to each script.
var harmless = map[string]map[string]change{
	"records.py": {
		"added fsync":           syncsAfterEachOp("raise"),
		"added unchecked fsync": syncsAfterEachOp("pass"),
		"renamed file":          edit(`"/log"`, `"/journal.dat"`),
		"truncation":            edit("        record = HEADER.pack(", "        os.ftruncate(self.fd, self.size)\n        record = HEADER.pack("),
		"longer records":        edit("json.dumps(op).encode()", "json.dumps(op, indent=1).encode()"),
		"further file":          {switches: "writes-hint"},
		"thread":                {switches: "prepares-in-thread"},
	},
	"segments.py": {
		"added fsync":           syncsAfterEachOp("raise"),
		"added unchecked fsync": syncsAfterEachOp("pass"),
		"renamed file":          edit(".seg", ".data"),
		"truncation":            edit("        elif tail:\n", "        else:\n"),
		"further file":          {switches: "writes-diagnostics"},
		"index files":           {switches: "has-indexes"},
	},
}

// A project is a log with a known bug. Each of its planted bugs is in a request that also has the known one.
type project struct {
	script, switches string
	// cases lists numbers of delete-records. Without any, the cases on several segments run.
	cases   []string
	planted []string
}

var projects = []project{
	{"records.py", "zero-tail", []string{"002", "010"}, []string{"acks-before-fsync", "acks-failed-fsync", "short-header", "trusts-cache"}},
	{"segments.py", "60 unsynced-roll", []string{"001", "030"}, []string{"ignores-fsync", "splits-batch", "strict-tail", "keeps-torn-tail"}},
	{"segments.py", "200 frees ends-at-gap frees-newest-first", nil, []string{"ignores-unlink-error", "frees-too-much", "keeps-last-two"}},
	{"records.py", "short-header", []string{"001"}, []string{"stale-marker", "counts-records"}},
	{"records.py", "acks-before-fsync", []string{"002", "010"}, []string{"acks-failed-op", "zero-tail"}},
	{"segments.py", "200 frees frees-last-message", nil, []string{"frees-too-much"}},
	{"segments.py", "30 splits-batch", []string{"001", "010"}, []string{"unsynced-roll", "trips-over-empty-file"}},
}

// plantedEdits holds the bugs that have no switch.
var plantedEdits = map[string]change{
	// Like unsynced-roll, it loses acknowledged appends in a power loss, but more than the latest one.
	"ignores-fsync": edit(`if "kills-only" not in ON:`, `if os.fstat(self.fd).st_size == 0:`),
	// It too loses acknowledged appends after a power loss in an append, but those that follow the recovery.
	"keeps-torn-tail": edit("os.ftruncate(self.fd, intact)", "pass"),
}

func TestJobFailsOnlyForANewBug(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	for i, p := range projects {
		t.Run(p.script+" "+p.switches, func(t *testing.T) {
			if i >= 3 {
				suite.Nightly(t)
			}
			cases := segmentCases(vectors.DeleteRecordsSuite)
			if p.cases != nil {
				cases = nil
				for _, number := range p.cases {
					cases = append(cases, stored(t, "delete-records-"+number)...)
				}
			}
			o := play.Options{Smoke: true}
			if p.script == "segments.py" {
				o.Waive = []vectors.Guarantee{vectors.FailedFsync}
			}
			job := func(t *testing.T, c change) *explain.Report {
				return runCommand(t, cases, o, c.applyTo(t, p.script, p.switches)...)
			}
			o.Known = knownFailures(t, job(t, change{}))
			require.NotEmpty(t, o.Known.Lines)
			t.Log(o.Known.Lines)
			o.FailFast = true
			for name, c := range harmless[p.script] {
				t.Run(name, func(t *testing.T) {
					report := job(t, c)
					require.Equal(t, play.VerdictPass, report.Verdict, report.String())
				})
			}
			for _, bug := range p.planted {
				t.Run(bug, func(t *testing.T) {
					c, edits := plantedEdits[bug]
					if !edits {
						c.switches = bug
					}
					report := job(t, c)
					require.Equal(t, play.VerdictFail, report.Verdict, report.String())
				})
			}
		})
	}
}

// afterEachOp returns an adapter that makes further calls in the log's directory before it answers an op.
func afterEachOp(log client.Func, calls func(dir string) error) client.Func {
	var dirs [2]string
	return func(q adapter.Request) adapter.Reply {
		if q.Do == adapter.Open {
			dirs[q.Replica] = q.Dir
		}
		reply := log(q)
		if q.Do != adapter.Apply || reply.Result != adapter.OK {
			return reply
		}
		if err := calls(dirs[q.Replica]); err != nil {
			return adapter.Reply{Result: adapter.Stopped, Why: err.Error()}
		}
		return reply
	}
}

func TestJobOfALogWithSnapshotsFailsOnlyForANewBug(t *testing.T) {
	cases := similarCases(t)[1:3]
	o := play.Options{Smoke: true}
	o.Known = knownFailures(t, run(t, cases, o, fileAdapter(bookmarkInPlace, failedRollDropsLater)))
	require.NotEmpty(t, o.Known.Lines)
	o.FailFast = true
	for name, calls := range map[string]func(string) error{
		"added fsync":  func(dir string) error { return (&fileLog{dir: dir}).sync(".") },
		"further file": func(dir string) error { return (&fileLog{dir: dir}).write("hint", os.O_TRUNC, []byte("hint")) },
	} {
		report := run(t, cases, o, afterEachOp(fileAdapter(bookmarkInPlace, failedRollDropsLater), calls))
		require.Equal(t, play.VerdictPass, report.Verdict, "%s\n%s", name, report)
	}
	for _, bug := range []trait{noFileSync, trustsCache} {
		report := run(t, cases, o, fileAdapter(bookmarkInPlace, failedRollDropsLater, bug))
		require.Equal(t, play.VerdictFail, report.Verdict, "%s\n%s", bug, report)
	}
}

func TestGreenJobShowsWhatItHasCheckedAndWhatHasGone(t *testing.T) {
	cases := similarCases(t)[:1]
	var runs int
	counted := func(traits ...trait) client.Func {
		log := fileAdapter(traits...)
		runs = 0
		return func(q adapter.Request) adapter.Reply {
			if q.Do == adapter.Open {
				runs++
			}
			return log(q)
		}
	}
	o := play.Options{Smoke: true}
	first := run(t, cases, o, counted(trustsCache, failedRollDropsLater))
	withExplanations := runs
	require.Equal(t, play.Undecided, status(first, vectors.AtomicAppend))

	o.Known = knownFailures(t, first)
	job := run(t, cases, o, counted(trustsCache, failedRollDropsLater))
	require.Equal(t, play.VerdictPass, job.Verdict, job.String())
	require.Equal(t, play.Held, status(job, vectors.AtomicAppend))
	require.Equal(t, first.Runs, job.Runs)
	require.Less(t, runs, withExplanations)
	require.Empty(t, job.Gone)

	fixed := run(t, cases, o, fileAdapter(trustsCache))
	require.Equal(t, play.VerdictPass, fixed.Verdict, fixed.String())
	require.NotEmpty(t, fixed.Gone)
	require.Less(t, len(fixed.Gone), len(o.Known.Lines))
	require.Contains(t, fixed.String(), "\ngone       "+fixed.Gone[0]+"\n")
}
