package probe

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/internal/kafkacase"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// kafkaMock is a Kafka-compatible server, whose modes plant defects.
type kafkaMock string

func buildKafkaMock(t *testing.T) kafkaMock {
	suite.Integration(t)
	return kafkaMock(suite.Program(t, "purgelab/linearizability/internal/kafkacase/testdata/mock"))
}

func (m kafkaMock) command(mode string) string {
	return fmt.Sprintf("'%s' -mode %s -port {port} -data {data}", m, mode)
}

// options returns the options that probe a mode, and replay some steps unless those are empty.
func (m kafkaMock) options(t *testing.T, mode, steps string) Options {
	o := Defaults("kafka")
	if o.Out, o.NodeCommand = t.TempDir(), m.command(mode); steps != "" {
		o.Replay = filepath.Join(t.TempDir(), ScriptFile)
		require.NoError(t, os.WriteFile(o.Replay, []byte("purgelab script 1\n"+steps), 0o644))
	}
	return o
}

// requireVerdict replays some steps on a mode behind random delays and short fetches, and returns the result. It then
// adds retriable errors. Those may leave a step's outcome unknown, but must not give the opposite verdict.
func (m kafkaMock) requireVerdict(t *testing.T, want verdict.Verdict, mode, steps string) *Result {
	replay := func(disturbance string) *Result {
		o := m.options(t, fmt.Sprintf("%s,%s -seed %d", mode, disturbance, xxhash.Sum64String(t.Name())), steps)
		o.Timeout = 2 * time.Second
		return mustRun(t, o)
	}
	r := replay("slow")
	require.Equal(t, want, r.Verdict, r.Reason)
	unclear := replay("slow,retriable")
	require.Contains(t, []verdict.Verdict{want, verdict.Undecided}, unclear.Verdict, unclear.Reason)
	return r
}

func TestKafkaMockThatIsSlowNeverFails(t *testing.T) {
	mock := buildKafkaMock(t)
	var all strings.Builder
	for _, c := range kafkacase.Cases {
		fmt.Fprintln(&all, "case", c.Name)
	}
	for mode, header := range map[string]string{"correct": "", "redpanda": "without produce-log-start\n"} {
		mock.requireVerdict(t, verdict.Pass, mode, header+all.String())
	}
	for seed, settings := range []map[string]string{nil, {"partitions": "3"}, {"cleanup": "compact+delete", "compression": "snappy"}} {
		o := mock.options(t, fmt.Sprint("slow,retriable -seed ", seed), "")
		o.Settings, o.Duration, o.Clients = settings, 500*time.Millisecond, 3
		r := mustRun(t, o)
		require.Empty(t, r.Violations)
		require.Contains(t, string(readFile(t, o.Out, HistoryFile)), `"records"`)
	}
}

func TestKafkaMockPassesACaseUnderItsWaiver(t *testing.T) {
	mock := buildKafkaMock(t)
	for _, c := range []struct {
		mode, name     string
		allow, without []string
	}{
		{"empty-beyond-end", "fetch-beyond-end", []string{"empty-beyond-end"}, nil},
		{"stale-log-start", "inside-batch", nil, []string{"reported-bounds"}},
		{"no-headers", "inside-snappy-batch", nil, []string{"keys-and-headers"}},
		{"negative", "out-of-range", nil, []string{"negative-cutoff"}},
		{"time-index", "inside-batch", nil, []string{"timestamps"}},
		{"own-commits", "committed-offsets", nil, []string{"bookmarks"}},
		{"producer-state", "idempotent-producer", nil, []string{"dedup-id"}},
	} {
		o := mock.options(t, c.mode, "case "+c.name)
		require.Equal(t, verdict.Fail, mustRun(t, o).Verdict, c)
		o.Out, o.Allow, o.Without = t.TempDir(), c.allow, c.without
		r := mustRun(t, o)
		require.Equal(t, verdict.Pass, r.Verdict, "%v: %s", c, r.Reason)
	}
}

// Kafka assigns replicas to a broker that has registered, and does not listen yet.
func TestCaseWaitsForANodeThatStartsLate(t *testing.T) {
	o := buildKafkaMock(t).options(t, "slow", "nodes 3\ncase inside-batch")
	o.Nodes, o.NodeCommand = 3, "test {node} != 1 || sleep 1; exec "+o.NodeCommand
	r := mustRun(t, o)
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
}

func TestKafkaMockShowsItsDefects(t *testing.T) {
	const cut = "append m1 m2\ndelete-records at=m2\n"
	mock := buildKafkaMock(t)
	for _, c := range []struct {
		mode, steps string
		class       broker.Class
	}{
		{"panic", "case version-2", adapter.Difference},
		{"compact-accepted", "case compact-only", adapter.Difference},
		{"sibling-fails", "case out-of-range", adapter.Difference},
		{"unknown-fatal", "case unknown-partitions", adapter.Difference},
		{"error-watermark", "case out-of-range", adapter.MinorDifference},
		{"earliest-timestamp", "case earliest-timestamp", adapter.Difference},
		{"deadlock", "attempts 5\ncase beside-end-txn", adapter.Difference},
		{"large-times-out", "case large-deletion", broker.KeepsFailing},
		{"other-topic", "case several-partitions", adapter.Difference},
		{"all-topics", "case deleted-topic", adapter.Difference},
		{"producer-state", "case idempotent-producer", adapter.Difference},
		{"lso-below-start", "case open-transaction", adapter.Difference},
		{"aborted-visible", "case aborted-transaction", adapter.Difference},
		{"old-version", "case version-1", adapter.Difference},
		{"zstd-straddle", "case inside-zstd-batch", adapter.Difference},
		{"straddle-headers", "case inside-lz4-batch", adapter.Difference},
		{"garbled-deletion", "case version-2", adapter.Unparsable},
		{"redpanda,aborted-visible", "without produce-log-start\ncase aborted-transaction", adapter.Difference},
		{"correct-strict", "case supports-segment-bytes", adapter.MissingFeature},
		{"panic", cut, broker.KeepsFailing},
		{"all-partitions", "set partitions=3\n" + cut, adapter.OtherPartition},
		{"sibling-commits", "set partitions=3\n" + cut, adapter.OtherPartition},
		{"compressed-straddle", "set compression=gzip\n" + cut, broker.LostAppend},
		{"zstd-straddle", "set compression=zstd\n" + cut, broker.LostAppend},
		{"straddle-keys", cut, adapter.ChangedRecord},
		{"straddle-headers", cut, adapter.ChangedRecord},
		{"garbled-deletion", cut, adapter.Unparsable},
		{"straddle", "append m1 m2\nappend m3\ndelete-records at=m2", broker.LostAppend},
		{"wrong-range", "append m1\nappend m2\ndelete-records at=m2", broker.LostAppend},
		{"stale-log-start", cut, adapter.WrongBounds},
		{"fetch-watermark", "append m1\ndelete-records at=-1", adapter.WrongBounds},
		{"start-not-durable", cut + "kill all", broker.PurgedReturned},
		{"producer-state", "append m1 dedup_id=a\ndelete-records at=-1\nappend m2 dedup_id=a", broker.RetriedTwice},
	} {
		t.Run(c.mode, func(t *testing.T) {
			t.Parallel()
			r := mock.requireVerdict(t, verdict.Fail, c.mode, c.steps)
			require.Equal(t, c.class, triage.Classes(r.Violations)[0].Harm(), r.Reason)
			require.NotContains(t, string(readFile(t, r.BugReport)), "kafka-server-start")
			mock.requireVerdict(t, verdict.Pass, "correct", c.steps)
		})
	}
}

func TestKafkaMockIsComparedWithItsBaseline(t *testing.T) {
	mock := buildKafkaMock(t)
	for _, c := range []struct {
		mode, baseline string
		want           verdict.Verdict
	}{
		{"sibling-fails", "sibling-fails", verdict.Pass},
		{"sibling-fails", "error-watermark", verdict.Fail},
		{"error-watermark", "sibling-fails", verdict.Fail},
	} {
		o := mock.options(t, c.mode, "case out-of-range")
		o.Baseline = mock.command(c.baseline)
		r := mustRun(t, o)
		require.Equal(t, c.want, r.Verdict, "%v: %s", c, r.Reason)
	}
}

func TestKafkaMockWithoutADataDirectoryLosesItsTopic(t *testing.T) {
	o := buildKafkaMock(t).options(t, "correct", "append m1\nrestart all")
	o.NodeCommand = strings.TrimSuffix(o.NodeCommand, " -data {data}")
	require.Equal(t, []broker.Class{adapter.LostTopic}, triage.Classes(mustRun(t, o).Violations))
}

func TestKafkaMockReportsBothAnswers(t *testing.T) {
	r := mustRun(t, buildKafkaMock(t).options(t, "old-version", "case version-0"))
	require.Contains(t, string(readFile(t, r.BugReport)), "| `log 0: ok low-watermark=2` | `log 0: ok low-watermark=1` |")
}

func TestKafkaMockIsSearchedForWhatItSupports(t *testing.T) {
	mock := buildKafkaMock(t)
	for _, c := range []struct {
		mode, baseline string
		lacks          []string
		want           verdict.Verdict
	}{
		{"correct-old", "correct-old", []string{"offset-delete", "zstd", "delete-records-v1", "delete-records-v2"}, verdict.Pass},
		{"correct-no-groups", "correct-no-groups", []string{"committed-offsets", "offset-delete"}, verdict.Pass},
		{"snappy-fatal", "", []string{"offset-delete", "snappy"}, verdict.Fail},
		{"correct-strict", "correct", []string{"offset-delete", "segment-bytes"}, verdict.Fail},
	} {
		t.Run(c.mode, func(t *testing.T) {
			t.Parallel()
			x := Exhaustive{Options: mock.options(t, c.mode, ""), Steps: 2, Shard: 1, Shards: 32}
			if x.Fixed = []string{"faults"}; c.baseline != "" {
				x.Baseline = mock.command(c.baseline)
			}
			r, err := x.Run(t.Context())
			require.NoError(t, err)
			require.Equal(t, []any{c.lacks, c.want}, []any{r.Lacks, r.Verdict}, r.Reason)
			for _, g := range r.Groups {
				require.Equal(t, []string{"case supports-" + c.lacks[1]}, g.Outline)
			}
		})
	}
}

func TestKafkaMockRefusesASettingOnce(t *testing.T) {
	r := mustRun(t, buildKafkaMock(t).options(t, "correct-strict", "set segment-bytes=1000\nappend m1"))
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Reason, "on the broker: creating the topic, internal.segment.bytes=1600: INVALID_CONFIG")
}

func TestKafkaMockHasOneGroupForEachDeviation(t *testing.T) {
	const deviating = "redpanda,empty-beyond-end,no-headers,garbled-creation"
	mock, flags := buildKafkaMock(t), []string{"--allow empty-beyond-end", "--without produce-log-start", "--without keys-and-headers", "--without creation-replies"}
	search := func(mode string, change func(*Exhaustive)) (r *SweepResult, outlines []string) {
		x := Exhaustive{Options: mock.options(t, mode, ""), Steps: 2, Shard: 1, Shards: 32}
		x.Fixed = []string{"faults"}
		change(&x)
		r, err := x.Run(t.Context())
		require.NoError(t, err)
		require.Empty(t, r.Undecided)
		for _, g := range r.Groups {
			require.Equal(t, 1, g.Failures, g.Title())
			outlines = append(outlines, g.Outline...)
		}
		return r, outlines
	}
	first, outlines := search(deviating+",compact-accepted", func(*Exhaustive) {})
	require.Equal(t, []any{verdict.Fail, flags}, []any{first.Verdict, first.Assumed})
	require.ElementsMatch(t, []string{"case fetch-beyond-end", "case produce-log-start", "case keys-and-headers", "case concurrent-creations", "case compact-only"}, outlines)

	r, _ := search(deviating, func(x *Exhaustive) { x.Known = []string{first.Out} })
	require.Equal(t, []any{verdict.Pass, flags}, []any{r.Verdict, r.Assumed}, r.Reason)

	r, _ = search(deviating, func(x *Exhaustive) {
		x.Allow, x.Without = []string{"empty-beyond-end"}, []string{"produce-log-start", "keys-and-headers", "creation-replies"}
	})
	require.Equal(t, []any{verdict.Pass, 0}, []any{r.Verdict, len(r.Assumed)}, r.Reason)

	r, outlines = search("redpanda,empty-beyond-end", func(x *Exhaustive) { x.Baseline = mock.command("redpanda") })
	require.Equal(t, []any{flags[:2], []string{"case fetch-beyond-end"}}, []any{r.Assumed, outlines})
}

func TestKafkaMockThatCrashesInACaseFails(t *testing.T) {
	o := buildKafkaMock(t).options(t, "snappy-fatal", "case inside-snappy-batch")
	o.NodeCommand += " || sleep 0.3" // the command ends some time after its connections
	r := mustRun(t, o)
	require.Equal(t, []broker.Class{broker.NodeFailed}, triage.Classes(r.Violations), r.Reason)
}

func TestKafkaMockThatWaitsForALostRecordFails(t *testing.T) {
	mock := buildKafkaMock(t)
	t.Parallel()
	for mode, want := range map[string]verdict.Verdict{"long-polls": verdict.Pass, "long-polls,straddle": verdict.Fail} {
		r := mustRun(t, mock.options(t, mode, "append m1 m2\ndelete-records at=m2\nread"))
		require.Equal(t, want, r.Verdict, r.Reason)
		require.Equal(t, want == verdict.Fail, strings.Contains(r.Reason, "m2 at offset 1 is missing"), r.Reason)
	}
}
