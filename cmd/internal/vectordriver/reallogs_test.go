package vectordriver_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/internal/vectordriver"
	"purgelab/linearizability/suite"
	"purgelab/traces/vectors"
)

// A realLog lists all that the delete-records suite finds in a broker's log.
type realLog struct {
	// waived has the guarantees that the broker does not give. The log must violate each, or it needs no waiver.
	waived []vectors.Guarantee
	bugs   []recordedBug
	// stride selects the long cases of an exhaustive run: 1 is all of them, and n is every nth.
	stride int
}

// A recordedBug is a row of docs/bugs/README.md.
type recordedBug struct {
	name     string
	violates []vectors.Guarantee
	calls    *regexp.Regexp // those at which a fault causes it
	longCase bool           // the quick run need not show it
}

func (b recordedBug) explains(kind vectordriver.Kind) bool {
	otherCall := func(call string) bool { return !b.calls.MatchString(call) }
	return slices.Contains(b.violates, kind.Shortest.Guarantee) && len(kind.Calls) > 0 && !slices.ContainsFunc(kind.Calls, otherCall)
}

func TestKafkaLog(t *testing.T) {
	suite.E2E(t, "kafka")
	jars := suite.ToolPath("kafka-log")
	require.NoError(t, os.RemoveAll(jars))
	prepare(t, "mvn", "--batch-mode", "--quiet", "--strict-checksums", "-f", "testdata/kafka/pom.xml",
		"dependency:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory="+jars)

	kafka := realLog{
		waived: []vectors.Guarantee{
			// UnifiedLog.maybeIncrementLogStartOffset leaves the new start to a periodic checkpoint, and its
			// comment accepts the loss. See kafka-deletion-undone.
			vectors.DurableRemoval,
			// A follower installs no snapshot. It truncates its log, and then fetches one batch after another.
			vectors.AtomicRemoval,
		},
		bugs: []recordedBug{{
			// Only after a crash before the deletion does the broker find the old log, and set it aside.
			name:     "a new topic inherits the start of a deleted one",
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableAppends},
			calls:    regexp.MustCompile(`^delete log\b`),
		}},
		stride: 16, // each run starts a LogManager several times
	}
	kafka.check(t, "java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData",
		"-Djava.io.tmpdir="+scratchDir(t), "-cp", filepath.Join(jars, "*"), "testdata/kafka/KafkaAdapter.java")
}

func TestNATSFileStore(t *testing.T) {
	suite.E2E(t, "nats")
	dir := suite.ToolPath("nats", "vectors")
	prepare(t, "sh", "testdata/nats/build.sh", dir)

	nats := realLog{
		// fileStore.compactLocked unlinks whole blocks, oldest first, and then writes a tombstone for each
		// further message. Nothing records the purge as a whole.
		waived: []vectors.Guarantee{vectors.AtomicRemoval},
		bugs: []recordedBug{{
			// A full purge writes a tombstone for the newest message into a new block, and commits by moving
			// that block. A fault between the two removes only the newest message.
			name:     "nats-killed-purge",
			violates: []vectors.Guarantee{vectors.Messages},
			calls:    regexp.MustCompile(`^(fsync msgs/\d+\.blk|mkdir __new_msgs__|rename msgs/\d+\.(key|blk))`),
		}, {
			name:     "a purge is undone after a failed compaction",
			violates: []vectors.Guarantee{vectors.DurableRemoval},
			calls:    regexp.MustCompile(`^(create|write|rename) msgs/\d+\.new`),
			longCase: true,
		}},
		stride: 1,
	}
	nats.check(t, "env", "TMPDIR="+scratchDir(t), filepath.Join(dir, "nats-adapter"))
}

func (l realLog) check(t *testing.T, adapter ...string) {
	all := generated(t, vectors.DeleteRecordsSuite)
	cases := quick(all)
	if suite.Exhaustive() {
		long := slices.DeleteFunc(all, func(c vectordriver.Case) bool { return c.Quick })
		cases = append(cases, every(l.stride, long)...)
	}
	report := runCommand(t, cases, vectordriver.Options{Waive: l.waived}, adapter...)
	t.Log(report)
	require.Empty(t, report.Undecided)
	require.Zero(t, report.Blocked, "every step must get its faults")

	for _, kind := range report.Kinds {
		recorded := slices.ContainsFunc(l.bugs, func(b recordedBug) bool { return b.explains(kind) })
		require.True(t, recorded, "neither a waiver nor a row of the track record covers %+v", kind)
	}
	for _, b := range l.bugs {
		if !b.longCase || suite.Exhaustive() {
			require.True(t, slices.ContainsFunc(report.Kinds, b.explains), "no case shows this bug: %s", b.name)
		}
	}
	for _, row := range report.Guarantees {
		// Both brokers keep bookmarks outside their logs.
		ofBookmarks := row.Guarantee == vectors.Bookmarks || row.Guarantee == vectors.BookmarkStays
		require.Equal(t, ofBookmarks, row.Status == vectordriver.NotTested, "%s is %s", row.Guarantee, row.Status)
		require.Equal(t, slices.Contains(l.waived, row.Guarantee), row.Status == vectordriver.Waived, "%s is %s", row.Guarantee, row.Status)
	}
}

// prepare runs a command that fetches or builds what an adapter needs.
func prepare(t *testing.T, command ...string) {
	out, err := exec.CommandContext(t.Context(), command[0], command[1:]...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// scratchDir returns a directory for an adapter's files. It prefers one in memory, because the runs make many
// thousands of fsyncs, and no result depends on them.
func scratchDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "purgelab-vectors")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	return dir
}
