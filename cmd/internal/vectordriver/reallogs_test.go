package vectordriver_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/internal/vectordriver"
	"purgelab/linearizability/suite"
	"purgelab/traces/vectors"
)

// A realLog lists all that the delete-records suite finds in an unmodified log on the driver's disk.
type realLog struct {
	// sample has the numbers of some cases that show all of it. The nightly suite adds the quick run.
	sample []int
	// waived has the guarantees that the log does not give. It must violate each, or it needs no waiver.
	waived []vectors.Guarantee
	bugs   []recordedBug
	// blocked is the number of faults that the sample's steps do not get, because a bug ends their case before them.
	blocked int
}

// A recordedBug is a row of docs/bugs/README.md.
type recordedBug struct {
	// row is a part of the row's text, and shownBy the number of the case that its command runs.
	row      string
	shownBy  int
	violates []vectors.Guarantee
	// cause matches all of Kind.Cause, and calls, unless it is empty, each call at which a fault causes the bug.
	cause, calls string
	// report matches the three lines with a failure's requests, what it has found, and the changes that it needs to lose.
	report string
}

// The causes that several logs have, as patterns that lack the file.
const (
	unsyncedCause  = `the log depends on the %s before an fsync has made it durable`
	inheritedCause = `the log relies on changes of %s that an interrupted or failed request has not made durable`
)

func (b recordedBug) explains(kind vectordriver.Kind, f vectordriver.Failure) bool {
	matches := func(pattern, text string) bool { return regexp.MustCompile(pattern).MatchString(text) }
	otherCall := func(call string) bool { return !matches(b.calls, call) }
	return slices.Contains(b.violates, f.Guarantee) &&
		matches("^("+b.cause+")$", kind.Cause) &&
		matches(b.report, f.Requests+"\n"+f.Found+"\n"+strings.Join(f.Dropped, "; ")) &&
		(b.calls == "" || len(kind.Calls) > 0 && !slices.ContainsFunc(kind.Calls, otherCall))
}

func caseName(number int) string { return fmt.Sprintf("%s-%03d", vectors.DeleteRecordsSuite, number) }

func TestKafkaLog(t *testing.T) {
	suite.E2E(t, "kafka")
	jars := suite.ToolPath("kafka-log")
	require.NoError(t, os.RemoveAll(jars))
	prepare(t, "mvn", "--batch-mode", "--quiet", "--strict-checksums", "-f", "testdata/kafka/pom.xml",
		"dependency:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory="+jars)

	kafka := realLog{
		sample: []int{36, 114, 120, 491},
		waived: []vectors.Guarantee{
			// UnifiedLog.maybeIncrementLogStartOffset leaves the new start to a periodic checkpoint, and its
			// comment accepts the loss. See kafka-deletion-undone.
			vectors.DurableRemoval,
			// A follower installs no snapshot. It truncates its log, and then fetches one batch after another.
			vectors.AtomicRemoval,
			vectors.DurableReads, vectors.FailedFsync,
		},
		bugs: []recordedBug{{
			// Only after a crash before the deletion does the broker find the old log, and set it aside.
			row: "A new topic inherits the start of a deleted one", shownBy: 491,
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableAppends},
			// The crash can fall before the first call, so the driver names no cause.
			calls:  `^(rename vectors-0|fsync \.|\w+ \S+-checkpoint\.tmp)$`,
			report: `delete records.*re-create as incarnation 2 \[.*\nstart [1-9]`,
		}, {
			row: "A restart empties a partition", shownBy: 36,
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableAppends, vectors.SameInstant},
			cause:    `recover succeeds although a call on vectors-<n>/<n>\.snapshot has failed`,
			report:   `recover \[\w+ \S+\.snapshot fails, result ok\]`,
		}, {
			row: "A follower's log has a gap", shownBy: 114,
			violates: []vectors.Guarantee{vectors.Opens},
			cause:    `install is interrupted after create vectors-<n>/<n>\.log`,
			calls:    `^\w+ vectors-0/\d+\.`,
			report:   `(?s)install \[stops at .*NoSuchElementException`,
		}},
	}
	kafka.check(t, "java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData",
		"-cp", filepath.Join(jars, "*"), "testdata/kafka/KafkaAdapter.java")
}

func TestNATSFileStore(t *testing.T) {
	suite.E2E(t, "nats")
	dir := suite.ToolPath("nats", "vectors")
	prepare(t, "sh", "testdata/nats/build.sh", dir)

	nats := realLog{
		sample:  []int{8, 9, 78, 108, 128},
		blocked: 1,
		waived: []vectors.Guarantee{
			// fileStore.compactLocked unlinks whole blocks, oldest first, and then writes a tombstone for each
			// further message. Nothing records the purge as a whole.
			vectors.AtomicRemoval,
			// The store takes one message at a time.
			vectors.AtomicAppend,
			vectors.DurableReads, vectors.FailedFsync,
		},
		bugs: []recordedBug{{
			// A full purge writes a tombstone for the newest message into a new block, and commits by moving
			// that block. A fault between the two removes only the newest message.
			row: "nats-killed-purge", shownBy: 78,
			violates: []vectors.Guarantee{vectors.Messages},
			cause:    `deleteRecords is interrupted after write msgs/<n>\.blk`,
			calls:    `^(fsync msgs/\d+\.blk|mkdir __new_msgs__|rename msgs/\d+\.(key|blk))`,
			report:   `delete records below -?\d+ \[`,
		}, {
			// One fsync of msgs is missing in this bug and the next, so the driver gives them one cause.
			row: "nats-power-purge", shownBy: 78,
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableRemoval},
			cause:    fmt.Sprintf(unsyncedCause, `(unlink|rename) of msgs/<n>\.blk`),
			report:   `the rename of msgs to __msgs__`,
		}, {
			row: "A partial purge is undone", shownBy: 8,
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableRemoval},
			cause:    fmt.Sprintf(unsyncedCause, `(unlink|rename) of msgs/<n>\.blk`),
			report:   `\nthe removal of msgs/\d+\.blk`,
		}, {
			row: "A repeated purge is acknowledged", shownBy: 9,
			violates: []vectors.Guarantee{vectors.DurableRemoval},
			cause:    fmt.Sprintf(inheritedCause, `msgs/<n>\.blk`),
			calls:    `^(write|fsync) msgs/\d+\.blk`,
			report:   `\]; crash; recover; delete records`,
		}, {
			row: "A message that readers have seen disappears", shownBy: 78,
			violates: []vectors.Guarantee{vectors.Messages},
			cause:    fmt.Sprintf(inheritedCause, `msgs/<n>\.blk`),
			calls:    `^(write|fsync) msgs/\d+\.blk`,
			report:   `messages? \[stops at \S+ \S+\]; crash; recover`,
		}, {
			row: "undone after a failed compaction", shownBy: 128,
			violates: []vectors.Guarantee{vectors.DurableRemoval},
			cause:    `a call on msgs/<n>\.new fails in checkpoint`,
			calls:    `^\w+ msgs/\d+\.new`,
		}},
	}
	nats.check(t, filepath.Join(dir, "nats-adapter"))
}

// library builds an adapter of a module in testdata. Like NATS's, it needs only Go's modules.
func library(t *testing.T, module, name string) string {
	suite.E2E(t, "nats")
	program := filepath.Join(t.TempDir(), name)
	// With cgo, Pebble would compile zstd's C code.
	prepare(t, "env", "CGO_ENABLED=0", "go", "-C", "testdata/"+module, "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, "./"+name)
	return program
}

func TestTidwallWAL(t *testing.T) {
	wal := realLog{
		sample: []int{1, 10, 30, 51, 60, 77},
		// It never fsyncs its directory, and writes a batch to each of its segments in turn.
		waived:  []vectors.Guarantee{vectors.DurableRemoval, vectors.AtomicAppend, vectors.DurableReads, vectors.FailedFsync},
		blocked: 1,
		bugs: []recordedBug{{
			row: "An acknowledged `TruncateFront` is undone", shownBy: 51,
			violates: []vectors.Guarantee{vectors.Messages},
			cause:    fmt.Sprintf(unsyncedCause, `rename of <n>\.START\.TEMP`),
			report:   `\nthe rename of \d+\.START`,
		}, {
			row: `fails with "log corrupt"`, shownBy: 1,
			violates: []vectors.Guarantee{vectors.Opens, vectors.TornWrites},
			cause:    `a power loss tears a write of <n>`,
			calls:    `^(write|fsync) \d+$`,
			report:   `\nstopped: log corrupt\n`,
		}, {
			row: "Entries that were never written are served", shownBy: 1,
			violates: []vectors.Guarantee{vectors.Messages},
			cause:    `a power loss leaves zeros in the place of a write of <n>`,
			calls:    `^(write|fsync) \d+$`,
			report:   `\n.*("" ""|\\x00)`,
		}},
	}
	wal.check(t, library(t, "libraries", "tidwall"))
}

func TestRaftWAL(t *testing.T) {
	wal := realLog{
		sample: []int{10, 30},
		waived: []vectors.Guarantee{vectors.DurableReads, vectors.FailedFsync},
		bugs: []recordedBug{{
			row: `Every append fails with "segment is sealed"`, shownBy: 30,
			violates: []vectors.Guarantee{vectors.Opens},
			// A thread rotates the segment after the reply, so the bug needs no particular call.
			cause:  `|.*(wal-meta\.db|<n>\.wal).*`,
			report: `\nstopped: segment is sealed\n`,
		}, {
			row: "An acknowledged append is lost, a deletion is undone", shownBy: 10,
			violates: []vectors.Guarantee{vectors.Opens, vectors.Messages, vectors.DurableAppends, vectors.DurableRemoval},
			cause:    fmt.Sprintf(inheritedCause+"|"+unsyncedCause, `wal-meta\.db`, `write of wal-meta\.db`),
			report:   `(?s)stops at fsync wal-meta\.db\]; crash.*the write of 4096 bytes at offset \d+ of wal-meta\.db`,
		}},
	}
	wal.check(t, library(t, "libraries", "raftwal"))
}

func TestEtcdWAL(t *testing.T) {
	wal := realLog{
		sample: []int{2, 10},
		// Each entry of a batch is a record of its own, and recovery does not fsync what it has read.
		waived: []vectors.Guarantee{vectors.AtomicAppend, vectors.DurableReads, vectors.FailedFsync},
	}
	wal.check(t, library(t, "stores", "etcdwal"))
}

func TestPebble(t *testing.T) {
	realLog{sample: []int{9}}.check(t, library(t, "stores", "pebble"))
}

func (l realLog) check(t *testing.T, adapter ...string) {
	l.checkTrackRecord(t)
	cases := slices.DeleteFunc(generated(t, vectors.DeleteRecordsSuite), func(c vectordriver.Case) bool {
		sampled := slices.ContainsFunc(l.sample, func(n int) bool { return c.Name == caseName(n) })
		return !sampled && !(c.Quick && suite.Exhaustive())
	})
	report := runCommand(t, cases, vectordriver.Options{Waive: l.waived}, adapter...)
	t.Log(report)
	require.Empty(t, report.Undecided)
	if !suite.Exhaustive() {
		require.Equal(t, len(l.sample), report.Cases)
		require.Equal(t, l.blocked, report.Blocked, "every other step must get its faults")
	}
	l.checkBugs(t, report)
	for _, row := range report.Guarantees {
		ofBookmarks := row.Guarantee == vectors.Bookmarks || row.Guarantee == vectors.BookmarkStays // no adapter stores them
		// A recorded bug that needs no assumption can mask TornWrites.
		if row.Guarantee != vectors.TornWrites {
			require.Equal(t, ofBookmarks, row.Status == vectordriver.NotTested, "%s is %s", row.Guarantee, row.Status)
		}
		require.Equal(t, slices.Contains(l.waived, row.Guarantee), row.Status == vectordriver.Waived, "%s is %s", row.Guarantee, row.Status)
	}
	for _, f := range report.Faults {
		require.Equal(t, f.Missing == "", f.Runs > 0, f.Fault)
	}
}

// checkBugs requires that each violation is a recorded bug, and that each of those occurs.
func (l realLog) checkBugs(t *testing.T, report *vectordriver.Report) {
	shownBy := map[string][]string{} // the cases, by row
	for _, kind := range report.Kinds {
		for _, v := range kind.Violations {
			i := slices.IndexFunc(l.bugs, func(b recordedBug) bool { return b.explains(kind, v.Shortest) })
			require.GreaterOrEqual(t, i, 0, "neither a waiver nor a row of the track record covers %q in %s", v.Shortest.Requests, kind)
			shownBy[l.bugs[i].row] = append(shownBy[l.bugs[i].row], v.Shortest.Case)
		}
	}
	for _, b := range l.bugs {
		require.NotEmpty(t, shownBy[b.row], "no case shows this bug: %s", b.row)
		if !suite.Exhaustive() { // where another case may be shorter
			require.Contains(t, shownBy[b.row], caseName(b.shownBy), b.row)
		}
	}
}

// checkTrackRecord requires that the row of each bug links its script, or has the command that runs its case.
func (l realLog) checkTrackRecord(t *testing.T) {
	text, err := os.ReadFile("../../../docs/bugs/README.md")
	require.NoError(t, err)
	for _, b := range l.bugs {
		row := regexp.MustCompile(regexp.QuoteMeta(b.row) + `(\.txt\)|.*--case ` + caseName(b.shownBy) + ` -- )`)
		require.True(t, row.Match(text), "no row of the track record matches %s", row)
	}
}

// prepare runs a command that fetches or builds what an adapter needs.
func prepare(t *testing.T, command ...string) {
	out, err := exec.CommandContext(t.Context(), command[0], command[1:]...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}
