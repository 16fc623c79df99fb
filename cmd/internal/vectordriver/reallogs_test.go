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
}

// A recordedBug is a row of docs/bugs/README.md.
type recordedBug struct {
	name     string
	violates []vectors.Guarantee
	// calls matches each call at which a fault causes it, and report the text of its shortest failure. Either may be empty.
	calls, report string
}

func (b recordedBug) explains(kind vectordriver.Kind) bool {
	otherCall := func(call string) bool { return !regexp.MustCompile(b.calls).MatchString(call) }
	text := kind.String() + strings.Join(kind.Shortest.Dropped, "\n")
	return slices.Contains(b.violates, kind.Shortest.Guarantee) && regexp.MustCompile(b.report).MatchString(text) &&
		(b.calls == "" || len(kind.Calls) > 0 && !slices.ContainsFunc(kind.Calls, otherCall))
}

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
			name:     "a new topic inherits the start of a deleted one",
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableAppends},
			report:   `re-create as incarnation 2 \[`,
		}, {
			name:     "a recovery that cannot write a producer snapshot truncates the log",
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableAppends, vectors.SameInstant},
			report:   `recover \[\w+ \S+\.snapshot fails, result ok\]`,
		}, {
			name:     "a follower that restarts its log at the leader's start is left with a gap",
			violates: []vectors.Guarantee{vectors.Opens},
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
		sample: []int{8, 9, 78, 108, 128},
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
			name:     "nats-killed-purge",
			violates: []vectors.Guarantee{vectors.Messages},
			report:   `delete records below -?\d+ \[`,
		}, {
			name:     "nats-power-purge",
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableRemoval},
			report:   `the rename of msgs to __msgs__`,
		}, {
			name:     "a purge of whole blocks is undone",
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableRemoval},
			report:   `the removal of msgs/\d+\.blk`,
		}, {
			name:     "a repeated purge is acknowledged while its tombstones are not durable",
			violates: []vectors.Guarantee{vectors.DurableRemoval},
			calls:    `^fsync msgs/\d+\.blk`, report: `\]; crash; recover; delete records`,
		}, {
			name:     "a message that recovery has served leaves a gap",
			violates: []vectors.Guarantee{vectors.Messages},
			// The report groups it with nats-power-purge, which a power loss at a write shows too.
			calls: `^(write|fsync) msgs/\d+\.blk`, report: `messages? \[stops at \S+ \S+\]; crash; recover`,
		}, {
			name:     "a purge is undone after a failed compaction",
			violates: []vectors.Guarantee{vectors.DurableRemoval},
			calls:    `^\w+ msgs/\d+\.new`,
		}},
	}
	nats.check(t, filepath.Join(dir, "nats-adapter"))
}

// library builds an adapter of testdata/libraries. Like NATS's, it needs only Go's modules.
func library(t *testing.T, name string) string {
	suite.E2E(t, "nats")
	program := filepath.Join(t.TempDir(), name)
	prepare(t, "go", "-C", "testdata/libraries", "build", "-buildvcs=false", "-o", program, "./"+name)
	return program
}

func TestTidwallWAL(t *testing.T) {
	wal := realLog{
		sample: []int{1, 10, 30, 51, 60, 77},
		// It never fsyncs its directory, and writes a batch to each of its segments in turn.
		waived: []vectors.Guarantee{vectors.DurableRemoval, vectors.AtomicAppend, vectors.DurableReads, vectors.FailedFsync},
		bugs: []recordedBug{{
			name:     "a truncation is undone even after Sync",
			violates: []vectors.Guarantee{vectors.Messages},
			report:   `missing +an fsync of the data directory after the rename of \d+\.START`,
		}, {
			name:     "Open fails after a torn append",
			violates: []vectors.Guarantee{vectors.Opens},
			report:   `stopped: log corrupt\n +dropped +all but \d+ of the bytes`,
		}, {
			name:     "zeros are served as empty entries",
			violates: []vectors.Guarantee{vectors.Messages},
			calls:    `^fsync \d+$`, report: `with a reboot at the restart`,
		}},
	}
	wal.check(t, library(t, "tidwall"))
}

func TestRaftWAL(t *testing.T) {
	wal := realLog{
		sample: []int{10, 30},
		waived: []vectors.Guarantee{vectors.DurableReads, vectors.FailedFsync},
		bugs: []recordedBug{{
			name:     "every append fails after an interrupted rotation",
			violates: []vectors.Guarantee{vectors.Opens},
			report:   `found +stopped: segment is sealed`,
		}, {
			name:     "Open trusts a commit of its metadata that was not fsynced",
			violates: []vectors.Guarantee{vectors.Opens, vectors.Messages, vectors.DurableAppends, vectors.DurableRemoval},
			calls:    `^fsync wal-meta\.db$`, report: `the write of 4096 bytes at offset \d+ of wal-meta\.db`,
		}},
	}
	wal.check(t, library(t, "raftwal"))
}

func (l realLog) check(t *testing.T, adapter ...string) {
	cases := slices.DeleteFunc(generated(t, vectors.DeleteRecordsSuite), func(c vectordriver.Case) bool {
		sampled := slices.ContainsFunc(l.sample, func(n int) bool { return c.Name == fmt.Sprintf("%s-%03d", c.Suite, n) })
		return !sampled && !(c.Quick && suite.Exhaustive())
	})
	require.GreaterOrEqual(t, len(cases), len(l.sample))
	report := runCommand(t, cases, vectordriver.Options{Waive: l.waived}, adapter...)
	t.Log(report)
	require.Empty(t, report.Undecided)

	for _, kind := range report.Kinds {
		recorded := slices.ContainsFunc(l.bugs, func(b recordedBug) bool { return b.explains(kind) })
		require.True(t, recorded, "neither a waiver nor a row of the track record covers %s", kind)
	}
	for _, b := range l.bugs {
		require.True(t, slices.ContainsFunc(report.Kinds, b.explains), "no case shows this bug: %s", b.name)
	}
	for _, g := range l.waived {
		require.Equal(t, vectordriver.Waived, status(report, g), g)
	}
	for _, f := range report.Faults {
		require.Equal(t, f.Missing == "", f.Runs > 0, f.Fault)
	}
}

// prepare runs a command that fetches or builds what an adapter needs.
func prepare(t *testing.T, command ...string) {
	out, err := exec.CommandContext(t.Context(), command[0], command[1:]...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}
