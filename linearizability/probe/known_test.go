package probe

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

func TestKnownScriptsDoNotFailTheRun(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	first := exhaustiveMock(t, subjectProfile(), "blocks:ignores-keep", 2)
	r := explore(t, first)
	require.Len(t, r.Groups, 1, titles(r.Groups))
	require.Equal(t, r.Probes, r.Passed+r.Groups[0].Failures)
	var stored SweepResult
	require.NoError(t, json.Unmarshal(readFile(t, first.Out, SweepFile), &stored))
	require.Equal(t, r.Scopes, stored.Scopes)

	var written []string
	for _, s := range r.Groups[0].Scripts {
		written = append(written, s.Script)
	}
	failures := r.Groups[0].Failures

	again := *first
	again.Known, again.Force = []string{first.Out}, true
	_, err := again.Run(t.Context())
	require.ErrorContains(t, err, "holds scripts of --known")
	again.Out = t.TempDir()
	r = explore(t, &again)
	require.Equal(t, verdict.Pass, r.Verdict, titles(r.Groups))
	require.Len(t, r.Known, len(written), "each known script has one group")
	var files []string
	for _, g := range r.Known {
		files, failures = append(files, g.KnownAs...), failures-g.Failures
	}
	require.ElementsMatch(t, written, files)
	require.Zero(t, failures, "exactly the earlier failures are known")

	// A known script excuses neither another bug, nor the same one under other settings.
	for _, quirks := range []string{"blocks:ignores-keep starts-at-purged-messages", "ignores-keep"} {
		worse := exhaustiveMock(t, subjectProfile(), quirks, 2)
		known := t.TempDir()
		for _, file := range files {
			text := strings.Replace(string(readFile(t, file)), "target "+first.Target+"\n", "", 1)
			require.NoError(t, os.WriteFile(filepath.Join(known, filepath.Base(filepath.Dir(file))+".txt"), []byte(text), 0o644))
		}
		worse.Known = []string{known}
		r := explore(t, worse)
		require.Equal(t, verdict.Fail, r.Verdict, quirks)
		require.NotEmpty(t, r.Known, quirks)
	}
}

// knownDirectory returns a directory with a known script for any target.
func knownDirectory(t *testing.T, class, steps string) []string {
	dir := t.TempDir()
	text := fmt.Sprintf("# %s on mock\n# violations: %[1]s\npurgelab script 1\n%s\n", class, steps)
	require.NoError(t, os.WriteFile(filepath.Join(dir, ScriptFile), []byte(text), 0o644))
	return []string{dir}
}

func TestKnownMinorViolationHidesNoLoss(t *testing.T) {
	t.Parallel()
	x := exhaustiveMock(t, subjectProfile(), "ignores-keep", 2)
	x.Known = knownDirectory(t, "wrong purge count", "append m1\npurge keep=1")
	r := explore(t, x)
	require.Empty(t, r.Known)
	require.Equal(t, []string{"lost append in list-offsets earliest after purge, on one node"}, titles(r.Groups))
	require.Contains(t, r.Groups[0].Also, "wrong purge count")
	require.Contains(t, string(readFile(t, r.Groups[0].Scripts[0].Report)), "broke another guarantee (wrong purge count)")
}

// workload returns a file with steps that stand in for the random workload of a sweep.
func workload(t *testing.T, steps string) string {
	return filepath.Join(knownDirectory(t, "", steps)[0], ScriptFile)
}

// Both bugs do the same harm, and the workload shrinks to the known one.
func TestSweepLooksPastAKnownBug(t *testing.T) {
	for quirks, want := range map[string]verdict.Verdict{"ignores-keep": verdict.Pass, "ignores-keep ignores-the-subject": verdict.Fail} {
		t.Run(quirks, func(t *testing.T) {
			o := streamTarget(t, func(int64) string { return quirks })
			o.Replay = workload(t, "append m1\npurge keep=1\nread\nappend m2\nappend m3 subject=b\npurge subject=b")
			w := Sweep{Options: o, From: 1, To: 1, Known: knownDirectory(t, "lost append, wrong purge count", "append m1\npurge keep=1")}
			r, err := w.Run(t.Context())
			require.NoError(t, err)
			require.Len(t, r.Known, 1)
			require.Equal(t, want, r.Verdict, titles(r.Groups))
		})
	}
}

// The mock loses its messages after a pull and a purge with keep, depending on two further purges. Shrinking cannot
// remove either alone, so it keeps both.
func TestKnownBugIsExcusedWithStepsThatShrinkingHasLeft(t *testing.T) {
	const pull = "poll key=consumer-1 max=1 strategy=next"
	type state struct{ bySubject, bySequence, firstBroker bool }
	cancel := func(s state) bool { return s.bySubject == s.bySequence }
	both := func(s state) bool { return s.bySubject && s.bySequence }
	never := func(state) bool { return false }
	for name, c := range map[string]struct {
		losesMessages, altersMessage func(state) bool
		want                         verdict.Verdict
	}{
		"the purges cancel each other":              {cancel, never, verdict.Pass},
		"the bug needs both purges":                 {both, never, verdict.Fail},
		"it hides a bug that needs both purges":     {cancel, both, verdict.Fail},
		"a failure after both purges never repeats": {func(s state) bool { return cancel(s) && (s.firstBroker || !both(s)) }, never, verdict.Fail},
	} {
		t.Run(name, func(t *testing.T) {
			o := mockTarget(t)
			var opened atomic.Bool
			changeTarget(&o, func(target *adapter.Target) {
				target.Open = func(adapter.Config) (adapter.Broker, error) {
					stream := &mockStream{mock: mock{Profile: subjectProfile()}}
					s := state{firstBroker: !opened.Swap(true)}
					var pulled, kept bool
					serve := func(connection int, o *operation.Op) (operation.Answer, error) {
						pulled = pulled || o.F == operation.Poll && o.Ask.Strategy == op.Next
						s.bySubject = s.bySubject || o.Removes() && o.Ask.Subject != ""
						s.bySequence = s.bySequence || o.Removes() && o.Ask.At != nil
						kept = kept || pulled && o.Ask.Keep != nil
						if kept && !o.Removes() && c.losesMessages(s) {
							stream.live, kept = nil, false
						}
						answer, err := stream.do(connection, o)
						readsFirst := o.Ask.Strategy != op.Next && len(answer.Records) > 0 && answer.Records[0].At.Offset == 1
						if readsFirst && c.altersMessage(s) {
							answer.Records[0].Payload = "altered"
						}
						return answer, err
					}
					return &mockBroker{profile: stream.Profile, do: serve}, nil
				}
			})
			o.Replay = workload(t, "purge subject=b\nappend m1\n"+pull+"\npurge keep=1\npurge at=m1")
			known := knownDirectory(t, "lost append", "append m1\n"+pull+"\npurge keep=1")
			w := Sweep{Options: o, From: 1, To: 1, Known: known}
			r, err := w.Run(t.Context())
			require.NoError(t, err)
			require.Equal(t, c.want, r.Verdict, titles(r.Groups))
		})
	}
}

// One topic brings purged messages back after a power loss, and the others lose their messages.
func TestSweepKeepsHarmsApartUnderDiskFaults(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	if !powerfs.Available() {
		suite.Unsupported(t, powerfs.ErrUnavailable)
	}
	o := exhaustiveMock(t, streamProfile(), "", 0).Options
	var second atomic.Bool
	changeTarget(&o, func(mock *adapter.Target) {
		open := mock.Open
		mock.Open = func(c adapter.Config) (adapter.Broker, error) {
			b, err := open(c)
			b.(*clusteredTopic).mock.quirks = []string{map[bool]string{false: "forgets-all-purges", true: "forgets-everything"}[second.Load()]}
			return b, err
		}
	})
	o.Replay = workload(t, "append m1\npurge\nappend m2\npower all")
	w := Sweep{Options: o, From: 1, To: 2, Jobs: 1, Known: knownDirectory(t, "purged message returned", "append m1\npurge\nkill all")}
	w.Finished = func(*Result) { second.Store(true) }
	r, err := w.Run(t.Context())
	require.NoError(t, err)
	require.Len(t, r.Known, 1, titles(r.Groups))
	require.Equal(t, []uint64{1}, r.Known[0].Seeds)
	require.Equal(t, verdict.Fail, r.Verdict)
	require.Equal(t, "lost append", r.Groups[0].Class)
}

// In both bugs of the linked NATS server, the first wrong reply only shows where the stream starts.
func TestReturnedMessageIsReportedAsSuch(t *testing.T) {
	for _, steps := range []string{
		strings.Replace(secondPurge, "purge at=m2", "purge keep=2", 1),
		"set max-msgs=2\nappend m1 m2 subject=a\nappend m3 subject=b\npurge subject=b\nread\nkill all\n",
	} {
		_, report := reportOf(t, "nats", "without poll-next\n"+steps)
		require.Regexp(t, `^# purged message returned in `, report)
	}
}

// In the second search, no script without a purge runs to its end.
func TestKnownFailureWithoutADecidedControlIsUndecided(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	x := exhaustiveMock(t, subjectProfile(), "ignores-keep", 2)
	x.Known = knownDirectory(t, "lost append, wrong purge count", "append m1\npurge keep=1 # or: any removal")
	require.Equal(t, verdict.Pass, explore(t, x).Verdict)

	x.Force = true
	changeMock(x, func(topic *clusteredTopic, connection int, o *operation.Op) (operation.Answer, error) {
		purged := slices.ContainsFunc(topic.journal, func(o operation.Op) bool { return o.Removes() })
		if len(topic.journal) > 0 && !purged && o.F == operation.ListOffsets {
			return operation.Answer{}, adapter.Crashed(io.EOF)
		}
		return topic.serve(connection, o)
	})
	r := explore(t, x)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, fmt.Sprint(r.Undecided), "may hide another failure")
}
