package proof

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

var bugTimeout = flag.Duration("bug-timeout", 10*time.Minute, "time limit for refuting one planted bug")

// bug is an edit of a module, and the step of the proof that it breaks.
type bug struct {
	name, step, old, new string
	// config is a TLC configuration whose bounds reach the bug, if there is one.
	config string
}

const (
	purgeModel   = "MCPurge.cfg"
	topicModel   = "MCDeleteRecords.cfg"
	fencingModel = "MCDeleteRecordsFencing.cfg"
	locksModel   = "MCDeleteRecordsLocks.cfg"
)

var bugs = map[string][]bug{
	"Purge.tla": {
		{"a retried purge wipes again", "PurgeBegin", `op.g > mem.gen /\ NextOp`, `op.g >= mem.gen /\ NextOp`, purgeModel},
		{"the same after generation 1000", "PurgeBegin", `op.g > mem.gen /\ NextOp`, `(op.g > mem.gen \/ mem.gen > 1000) /\ NextOp`, ""},
		{"a replayed purge wipes", "PurgeSwitch", `marker.st = "begun" /\ mem.applied = marker.p - 1`, `mem.applied >= marker.p - 1`, purgeModel},
		{"complete before the directory exists", "PurgeComplete", `Pending /\ marker.g \in dirs`, `Pending`, purgeModel},
		{"the bookmark survives", "PurgeComplete", `mem' = Start(marker.g, marker.p)`, `mem' = [Start(marker.g, marker.p) EXCEPT !.bookmark = mem.bookmark]`, purgeModel},
		{"checkpoint before fsync", "PowerLoss", `n >= dir[g].ckpt.end /\ Stop`, `Stop`, purgeModel},
		{"reclaim before complete", "Reclaim", `up /\ marker.st = "complete" /\ g < marker.g`, `up /\ g < marker.g`, purgeModel},
		{"replay from op 0", "Boot", `mem' = dir[g].ckpt`, `mem' = [dir[g].ckpt EXCEPT !.applied = 0]`, purgeModel},
		{"an older snapshot is installed", "Install", `up /\ n > mem.applied`, `up`, purgeModel},
		{"a snapshot keeps the old bookmark", "Install", `bookmark |-> v.bookmark]`, `bookmark |-> mem.bookmark]`, purgeModel},
		{"a store without the generation", "Commit", `op.k = "store" /\ op.g = gen /\`, `op.k = "store" /\`, ""},
		{"a poll without the generation", "Poll", `(Received(g, o) /\ g = mem.gen)`, `Received(g, o)`, ""},
	},
	"DeleteRecords.tla": {
		{"a fenced server writes", "Produce", `Unblocked(s, p) /\ row[p].owner = s`, `Unblocked(s, p)`, fencingModel},
		{"a late request lowers the start", "MoveStart", `cutoff > cache[s][p].start /\ `, ``, topicModel},
		{"a deletion removes everything", "MoveStart", `Marks(cutoff, cache[s][p].end)`, `Marks(cache[s][p].end, cache[s][p].end)`, topicModel},
		{"the new start is not stored", "MoveStart", `Write(s, p, Marks(cutoff, cache[s][p].end))`, `Write(s, p, cache[s][p])`, topicModel},
		{"an append wipes the log", "Produce", `Marks(cache[s][p].start, end)`, `Marks(cache[s][p].end, end)`, topicModel},
		{"batches are not keyed by the ID", "CreateTopic", `b.id = topic.id /\ Covers`, `Covers`, topicModel},
		{"a cutoff beyond the end", "MoveStart", ` /\ cutoff <= cache[s][p].end`, ``, ""},
		{"a straddling batch is removed", "Sweep", `b.end <= Earliest(b.p)`, `b.base < Earliest(b.p)`, topicModel},
		{"a fetch ignores the start", "Inv", `o >= Earliest(p) /\ \E b`, `\E b`, topicModel},
		{"one transaction for all partitions", "Begin", ` /\ \A q \in Parts : lock[q] # s`, ``, locksModel},
		{"a deletion without the ID", "DeleteTopic", `topic.exists /\ id = topic.id`, `topic.exists`, topicModel},
		{"a live topic is replaced", "CreateTopic", `~topic.exists /\ id > topic.id`, `id > topic.id`, topicModel},
		{"the ID is used again", "CreateTopic", `id > topic.id`, `id >= topic.id`, topicModel},
		{"bookmarks survive the topic", "CreateTopic", `bookmark' = [p \in Parts |-> None]`, `bookmark' = bookmark`, topicModel},
		{"the old topic's server is not fenced", "CreateTopic", `row' = NewRows`, `row' = [p \in Parts |-> [row[p] EXCEPT !.marks = Marks(0, 0)]]`, topicModel},
		{"a commit without the ID", "CommitOffset", `topic.exists /\ at.id = topic.id`, `topic.exists`, topicModel},
		{"a fetch without the ID", "Fetch", `at.id = topic.id /\ Receive`, `Receive`, topicModel},
	},
}

// Z3 refutes each planted bug with a counterexample. Where TLC's bounds reach the bug, TLC shows
// that it breaks a theorem, and not merely the inductive invariant.
func TestPlantedBugs(t *testing.T) {
	suite.Nightly(t)
	for file, list := range bugs {
		for _, b := range list {
			t.Run(b.name, func(t *testing.T) {
				t.Parallel()
				path := edited(t, filepath.Join(specDir, file), b.old, b.new)
				m, z3 := load(t, path)
				r := m.proveStep(t.Context(), z3, m.proof.Steps[slices.Index(m.Steps(), b.step)], *bugTimeout)
				require.Equal(t, tlc.Fail, r.Verdict, r.Problem)
				require.NotNil(t, r.Counterexample, r.Problem)
				t.Logf("%s\n%s", r.Problem, r.Counterexample)
				if b.config != "" {
					requireTLCFails(t, path, b.config)
				}
			})
		}
	}
}

func requireTLCFails(t *testing.T, path, config string) {
	dir, module := filepath.Dir(path), "MC"+filepath.Base(path)
	for _, name := range []string{module, config} {
		text, err := os.ReadFile(tlc.Locate(specDir, name))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(strings.Replace(string(text), "    Inv\n", "", 1)), 0o666))
	}
	tool, _ := tools(t)
	res, err := tlc.Run(t.Context(), tool, tlc.Options{Dir: dir, Module: module, Config: config, Short: true})
	require.NoError(t, err)
	require.Contains(t, []string{"Safety", "AlwaysForward"}, res.Property, res.Reason)
}

// The text that each planted bug replaces still occurs in the TLA+ modules.
func TestBugsApply(t *testing.T) {
	for file, list := range bugs {
		for _, b := range list {
			edited(t, filepath.Join(specDir, file), b.old, b.new)
		}
	}
}
