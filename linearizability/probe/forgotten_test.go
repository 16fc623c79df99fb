package probe

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

// pythonMock returns the options for an adapter and, unless it is empty, a node command of testdata/mocks.
func pythonMock(t *testing.T, node string, adapter ...string) Options {
	python, err := suite.Python()
	if err != nil {
		suite.Unsupported(t, "the mock needs python3")
	}
	mocks, err := filepath.Abs("testdata/mocks")
	require.NoError(t, err)
	o := Defaults("exec")
	o.Out, o.Fixed, o.SettleTimeout = t.TempDir(), []string{"faults"}, time.Second
	if o.Command = append([]string{python, filepath.Join(mocks, adapter[0])}, adapter[1:]...); node != "" {
		o.NodeCommand = python + " " + filepath.Join(mocks, node)
	}
	return o
}

func TestBugThatNeedsTwoTopicsGetsAScript(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	for bug, class := range map[string]string{"crash": "node failed", "stuck": "purged message returned"} {
		t.Run(bug, func(t *testing.T) {
			t.Parallel()
			o := pythonMock(t, "two-topics.py {port} "+bug, "fwd.py")
			o.ShrinkTimeout, o.SettleTimeout = 5*time.Minute, 100*time.Millisecond
			r := exploreUntilFailure(t, &Exhaustive{Options: o, Steps: 2, Jobs: 1})
			g := r.Groups[0]
			require.Equal(t, []any{class, 2, true}, []any{g.Class, g.Topics, g.Reproduced}, g.Title())
			require.Contains(t, string(readFile(t, g.Scripts[0].Report)), "The failure needs 2 topics")

			o.Out, o.Replay, o.ShrinkTimeout = t.TempDir(), g.Scripts[0].Script, 0
			require.Equal(t, verdict.Fail, mustRun(t, o).Verdict)
			alone, _, _ := strings.Cut(string(readFile(t, o.Replay)), "other-topic")
			require.NoError(t, os.WriteFile(o.Replay, []byte(alone), 0o644))
			o.Force = true
			require.Equal(t, verdict.Pass, mustRun(t, o).Verdict)
		})
	}
}

func TestFurtherTopicIsChecked(t *testing.T) {
	t.Parallel()
	o := exhaustiveMock(t, subjectProfile(), "ignores-keep", 0).Options
	o.Replay, o.ShrinkTimeout = workload(t, "append m1\nother-topic after\nappend m1\npurge keep=1"), 0
	r := mustRun(t, o)
	require.Equal(t, verdict.Fail, r.Verdict)
	require.Contains(t, r.Reason, "(in logs/topic-2.jsonl)")
	require.FileExists(t, filepath.Join(o.Out, LogsDir, "topic-2.jsonl"))
}

func TestClientLeavesTheKilledNode(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	o := pythonMock(t, "cluster.py {node} {port} {data} {addrs} bad-missed-purge", "fwd.py")
	o.Replay = workload(t, "nodes 3\nappend m1 m2\ncatch-up\nkill follower\ndelete-records at=-1\nheal")
	r := mustRun(t, o)
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	require.Equal(t, 1, r.Purges)

	// Only the first node takes writes.
	o.Out, o.Replay = t.TempDir(), workload(t, "nodes 3\nappend m1 m2\ncatch-up\nkill leader\ndelete-records at=-1\nheal")
	r = mustRun(t, o)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Reason, "may never have taken effect")
}

func TestSettlingWaitsForCounts(t *testing.T) {
	t.Parallel()
	for mode, want := range map[string]verdict.Verdict{"late": verdict.Pass, "subject": verdict.Fail} {
		o := pythonMock(t, "", "counts-and-times.py", mode)
		o.Replay = workload(t, "append m1 subject=b\ndelete-message at=m1\nappend m2 subject=a\ncatch-up\ncount")
		r := mustRun(t, o)
		require.Equal(t, want, r.Verdict, r.Reason)
	}
}

// changeMock lets a function serve the requests of each topic of a mock target.
func changeMock(x *Exhaustive, serve func(topic *clusteredTopic, connection int, o *operation.Op) (operation.Answer, error)) {
	changeTarget(&x.Options, func(mock *adapter.Target) {
		open := mock.Open
		mock.Open = func(c adapter.Config) (adapter.Broker, error) {
			b, err := open(c)
			topic := b.(*clusteredTopic)
			topic.do = func(connection int, o *operation.Op) (operation.Answer, error) { return serve(topic, connection, o) }
			return b, err
		}
	})
}

func TestWhatHappensOnceIsReported(t *testing.T) {
	t.Parallel()
	refusal := adapter.Reply(adapter.NoEffect(errors.New("out of range")))
	for name, c := range map[string]struct {
		f      string
		answer error
		want   verdict.Verdict
	}{
		"a lost append":    {operation.Append, nil, verdict.Fail},
		"a refused purge":  {operation.Purge, refusal, verdict.Undecided},
		"a refused read":   {operation.Poll, refusal, verdict.Undecided},
		"a lost reply":     {operation.Purge, errors.New("connection reset"), verdict.Undecided},
		"a read timed out": {operation.Poll, errors.New("timeout"), verdict.Pass},
	} {
		t.Run(name, func(t *testing.T) {
			x := exhaustiveMock(t, streamProfile(), "", 1)
			x.ShrinkTimeout = time.Second
			var happened atomic.Bool
			changeMock(x, func(topic *clusteredTopic, connection int, o *operation.Op) (operation.Answer, error) {
				// No script has a read by offset as its step after a removal.
				ownRead := o.Ask.Key == "" && len(topic.journal) > 0 && topic.journal[len(topic.journal)-1].Removes()
				if o.F != c.f || o.F == operation.Poll && !ownRead || happened.Swap(true) {
					return topic.serve(connection, o)
				}
				return at(1), c.answer
			})
			r := explore(t, x)
			require.Equal(t, c.want, r.Verdict, "%v %v", titles(r.Groups), r.Undecided)
			if c.want == verdict.Pass {
				return
			}
			kept, err := filepath.Glob(filepath.Join(x.Out, "script-*", "*"))
			require.NoError(t, err)
			require.NotEmpty(t, kept)
			dir := filepath.Dir(kept[0])
			require.Contains(t, string(readFile(t, dir, HistoryFile)), c.f)
			require.FileExists(t, filepath.Join(r.Logs, filepath.Base(dir), LogsDir, "node-1.log"))
			require.FileExists(t, filepath.Join(dir, ScriptFile))
		})
	}
}

func TestCrashThatDoesNotRepeatIsUndecided(t *testing.T) {
	t.Parallel()
	x := exhaustiveMock(t, streamProfile(), crashes, 1)
	var crashed atomic.Bool
	changeMock(x, func(topic *clusteredTopic, connection int, o *operation.Op) (operation.Answer, error) {
		if o.Removes() && !crashed.Swap(true) {
			require.NoError(t, os.WriteFile(filepath.Join(topic.nodes.Dir(), "crashed"), nil, 0o644))
			require.Eventually(t, func() bool { return topic.nodes.Nodes[0].PID() == 0 }, time.Minute, time.Millisecond)
		}
		return topic.state(connection, o)
	})
	r := explore(t, x)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Len(t, r.Undecided, 1)
	require.Contains(t, r.Undecided[0].Reason, "did not repeat")
	require.Contains(t, string(readFile(t, ScriptDir(r.Logs, r.Undecided[0].Seed), LogsDir, "node-1.log")), "out of range")
}

func TestEmptyShardDoesNotBlameTheBroker(t *testing.T) {
	t.Parallel()
	x := exhaustiveMock(t, streamProfile(), "", 1)
	x.Shard, x.Shards = 999, 1000
	r := explore(t, x)
	require.Equal(t, []any{verdict.Undecided, "shard 999/1000 has no scripts; use fewer shards, or more steps"}, []any{r.Verdict, r.Reason})
}
