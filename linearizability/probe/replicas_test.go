package probe

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// slowReads is the number of reads for which a slow follower shows an old log.
const slowReads = 5

// followedTopic is a correct mock topic whose last replica applies the writes in its own way.
type followedTopic struct {
	*clusteredTopic
	follower string
	// behind counts the reads of the follower since the journal has had the length seen.
	behind, seen int
}

func (f *followedTopic) ReadReplica(_ context.Context, node int) ([]operation.Record, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	journal := slices.Clone(f.journal)
	purge := slices.IndexFunc(journal, func(o operation.Op) bool { return o.Removes() })
	switch {
	case node < 2:
	case f.follower == "slow":
		if len(journal) != f.seen {
			f.behind, f.seen = 0, len(journal)
		}
		f.behind++
		if f.behind <= slowReads {
			journal = journal[:len(journal)/2]
		}
	case f.follower == "stops after one write":
		journal = journal[:min(1, len(journal))]
	case f.follower == "stops at a purge" && purge >= 0:
		journal = journal[:purge]
	case f.follower == "purges late" && purge >= 0 && purge+1 < len(journal):
		journal[purge], journal[purge+1] = journal[purge+1], journal[purge]
	}
	state := newMockState(f.mock)
	for _, o := range journal {
		_, _ = state(0, &o)
	}
	answer, err := state(0, &operation.Op{F: operation.Poll, Ask: operation.Ask{Strategy: op.First, Max: new(uint32(1 << 20))}})
	return answer.Records, err
}

// followedMock returns an exhaustive probe of a cluster of followedTopic.
func followedMock(t *testing.T, follower string) *Exhaustive {
	x := exhaustiveMock(t, withFeatures(logProfile("restart"), adapter.ReplicaReads), "", 2)
	x.Nodes, x.SettleTimeout = 3, 100*time.Millisecond
	if follower == "slow" {
		x.SettleTimeout = 10 * time.Second
	}
	changeTarget(&x.Options, func(target *adapter.Target) {
		open := target.Open
		target.Search.Shapes, target.Search.SharedLog = nil, true
		target.Open = func(c adapter.Config) (adapter.Broker, error) {
			b, err := open(c)
			return &followedTopic{clusteredTopic: b.(*clusteredTopic), follower: follower}, err
		}
	})
	return x
}

func TestReplicasAreCompared(t *testing.T) {
	const leader = "node-1 holds m2 at 0, m3 at 1; node-2 holds m2 at 0, m3 at 1; "
	for follower, reason := range map[string]string{
		"slow":             "",
		"stops at a purge": "replicas diverged: " + leader + "node-3 holds m1 at 0, after 100ms without a write",
		"purges late":      "replicas diverged: " + leader + "node-3 holds m3 at 0, after 100ms without a write",
	} {
		t.Run(follower, func(t *testing.T) {
			o := followedMock(t, follower).Options
			o.Replay, o.ShrinkTimeout, o.Fixed = filepath.Join(t.TempDir(), "script.txt"), 0, nil
			require.NoError(t, os.WriteFile(o.Replay, []byte("purgelab script 1\nnodes 3\n\nappend m1\npurge\nappend m2\nappend m3\n"), 0o644))
			r := mustRun(t, o)
			if reason == "" {
				require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
				return
			}
			require.Equal(t, verdict.Fail, r.Verdict)
			require.Equal(t, reason, r.Reason)
			require.Contains(t, string(readFile(t, r.BugReport)), reason)

			o.Out, o.Without = t.TempDir(), []string{string(adapter.ReplicaReads)}
			require.Equal(t, verdict.Pass, mustRun(t, o).Verdict, "the history alone shows nothing")
		})
	}
}

func TestExhaustiveComparesReplicas(t *testing.T) {
	r := explore(t, followedMock(t, "slow"))
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
	if !suite.Exhaustive() {
		return
	}
	r = explore(t, followedMock(t, "purges late"))
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	require.Contains(t, titles(r.Groups)[0], "replica")
}

// The follower misbehaves only in the first batch, so every script passes alone.
func TestPassAloneExcusesNothing(t *testing.T) {
	for _, follower := range []string{"stops at a purge", "purges late"} {
		x := followedMock(t, follower)
		x.Steps, x.Jobs, x.TimeLimit = 3, 1, time.Nanosecond
		changeTarget(&x.Options, func(target *adapter.Target) {
			target.Search.Topics = 60
			open, alone := target.Open, &replayWatcher{}
			x.ShrinkTimeout, x.Log = 0, alone
			target.Open = func(c adapter.Config) (adapter.Broker, error) {
				b, err := open(c)
				if alone.begun.Load() {
					b.(*followedTopic).follower = ""
				}
				return b, err
			}
		})
		r := explore(t, x)
		require.Equal(t, verdict.Fail, r.Verdict, follower)
		require.False(t, r.Groups[0].Reproduced)
		require.Contains(t, string(readFile(t, ScriptDir(x.Out, r.Groups[0].Example), BugFile)), "# "+r.Groups[0].Title()+"\n")
	}
}

// replayWatcher reads the progress of a search, and notes when its first replay begins.
type replayWatcher struct{ begun atomic.Bool }

func (w *replayWatcher) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("replaying it alone")) {
		w.begun.Store(true)
	}
	return len(line), nil
}

func TestRandomProbeComparesReplicas(t *testing.T) {
	for follower, want := range map[string]verdict.Verdict{"slow": verdict.Pass, "stops at a purge": verdict.Fail} {
		o := followedMock(t, follower).Options
		o.Duration, o.Rate, o.Clients, o.ShrinkTimeout, o.Fixed = 100*time.Millisecond, 400, 2, 0, nil
		r := mustRun(t, o)
		require.Equal(t, want, r.Verdict, r.Reason)
	}
}

// The example adapter has one copy of its log, which it shows for every node unless an edit says otherwise.
func TestAdapterReadsReplicasAndNamesItsLeader(t *testing.T) {
	suite.Integration(t)
	for second, want := range map[string]verdict.Verdict{"records": verdict.Pass, "records[1:]": verdict.Fail} {
		elected := filepath.Join(t.TempDir(), "elected")
		o := exampleAdapter(t, "tempfile.gettempdir()", strconv.Quote(t.TempDir()), `"delete-records"],`, `"delete-records", "replica-reads", "leader", "elect"],`, `    if f == "append":`, `    if f == "leader":
        return {"node": int(open("`+elected+`").read())} if os.path.exists("`+elected+`") else {"addr": os.environ["PURGELAB_ADDRS"].split(",")[1]}
    if f == "elect":
        open("`+elected+`", "w").write(str(request["node"]))
        return {}
    if f == "read-replica":
        records = handle(db, "poll", {"at": start, "max": 1000})["records"]
        return {"records": `+second+` if request["node"] == 2 else records}
    if f == "append":`)
		addrs := filepath.Join(t.TempDir(), "addrs")
		o.Nodes, o.NodeCommand = 2, "sh -c 'echo $0 >"+addrs+"; exec sleep 600' {addrs}"
		o.Replay, o.SettleTimeout, o.ShrinkTimeout = filepath.Join(t.TempDir(), "script.txt"), 100*time.Millisecond, 0
		require.NoError(t, os.WriteFile(o.Replay, []byte("purgelab script 1\nnodes 2\n\nappend m1 m2\nkill follower\nelect\nkill leader\n"), 0o644))
		r := mustRun(t, o)
		require.Equal(t, want, r.Verdict, r.Reason)
		require.Len(t, r.Faults, 3)
		for _, f := range r.Faults {
			require.True(t, f.Effect, f.Fault)
			require.Equal(t, []string{"node-1"}, f.Nodes, f.Fault)
		}
		require.Regexp(t, `^127.0.0.1:\d+,127.0.0.1:\d+\n$`, string(readFile(t, addrs)))
	}
}
