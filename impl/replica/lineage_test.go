package replica

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/storage/journal"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// Incarnation 2 may have been forced from a shorter log, and then stored other messages at these offsets.
func TestPositionOfASkippedIncarnationIsStale(t *testing.T) {
	l := lineage{
		spans:   []datadir.Span{{Incarnation: 1}},
		current: 3,
		starts:  []incarnationStart{{Incarnation: 3, Agreed: op.Position{Incarnation: 1, Offset: 5}}},
	}
	require.True(t, l.stillValid(op.Position{Incarnation: 1, Offset: 3}, 0))
	require.False(t, l.stillValid(op.Position{Incarnation: 2, Offset: 3}, 0))
	require.True(t, l.stillValid(op.Position{Incarnation: 3, Offset: 3}, 0))
}

// A position stays valid only if every later incarnation has agreed on it, in the same generation.
func TestPositionMustSurviveEveryIncarnation(t *testing.T) {
	l := lineage{
		spans:   []datadir.Span{{Incarnation: 2}},
		current: 3,
		starts:  []incarnationStart{{Incarnation: 3, Agreed: op.Position{Incarnation: 2, Generation: 4, Offset: 5}}},
	}
	require.True(t, l.stillValid(op.Position{Incarnation: 2, Generation: 4, Offset: 4}, 4))
	require.False(t, l.stillValid(op.Position{Incarnation: 2, Generation: 4, Offset: 5}, 4))
	require.False(t, l.stillValid(op.Position{Incarnation: 1, Generation: 4, Offset: 4}, 4), "it belongs to a deleted topic")
	require.False(t, l.stillValid(op.Position{Incarnation: 2, Generation: 6, Offset: 4}, 6), "its purge was not agreed")
	require.False(t, (&lineage{current: 3}).stillValid(op.Position{Incarnation: 2}, 0))
}

// thirdIncarnation returns a cluster that has inherited two uncompacted logs, and has committed an append.
func thirdIncarnation(t *testing.T, forced bool) *cluster {
	c := newClusterOf(t, 3, func(*Config) {})
	for range 2 {
		c.elect()
		c.history(1, 0)
		c.reach("all ops everywhere", c.whole)
		c.begin()
		c.cfg.Base.Forced, c.events = forced, nil
		c.reach("a base everywhere", c.copied)
	}
	c.elect()
	c.append("a")
	return c
}

// A replica traces the start of each incarnation once. Only its own can be marked as forced.
func TestIncarnationsAreTracedOnce(t *testing.T) {
	for forced, want := range map[bool][]string{false: {"2 ", "3 "}, true: {"2 ", "3 forced"}} {
		c := thirdIncarnation(t, forced)
		var got []string
		for _, e := range c.events {
			if e.Replica == c.leader() && e.Action == observe.NewIncarnation {
				got = append(got, fmt.Sprint(e.Count, " ", e.Kind))
			}
		}
		require.Equal(t, want, got)
	}
}

// Until a restarted replica has replayed its base, it shows the state of an earlier incarnation, and serves nothing.
func TestReplayOfTheBase(t *testing.T) {
	c := thirdIncarnation(t, false)
	c.disks[0].PowerLossAs(nil) // the engine loses all ops
	require.NoError(t, c.boot(1))
	r := c.replicas[0]
	seen := map[op.Incarnation]bool{}
	for r.member().ops.applied < r.member().ops.baseLast() {
		require.False(t, r.View().Serving, r.member().ops.applied)
		c.step(1, Input{Request: &Request{Op: &op.Request{Kind: op.Append}}})
		require.Equal(t, op.NotReady, c.answers[0].Code)
		c.step(1, Input{Work: true, Job: ApplyOne})
		if at, found := r.member().eng.Bookmark(op.Key{Kind: op.Group}); found {
			require.Equal(t, r.member().eng.Facts().Incarnation, at.Incarnation)
			seen[at.Incarnation] = true
		} else {
			require.Zero(t, at)
		}
	}
	require.Contains(t, seen, op.Incarnation(2))
}

// Any range of op numbers reads as a prefix of that range, whichever logs it spans.
func TestEntriesAcrossIncarnations(t *testing.T) {
	c := thirdIncarnation(t, false)
	r := c.replicas[c.leader()-1]
	for from := journal.Bootstrap + 1; from <= r.member().ops.last(); from++ {
		for to := from + 1; to <= r.member().ops.last()+1; to++ {
			entries, err := r.member().ops.entries(from, to)
			require.NoError(t, err)
			require.Equal(t, from, entries[0].Op)
			require.Less(t, entries[len(entries)-1].Op, to)
		}
	}
}

// A new leader is not ready before it has applied its first op, although the base has higher numbers than that op's index.
func TestLeaderOfALaterIncarnationWaitsForItsOwnOp(t *testing.T) {
	c := newClusterOf(t, 3, moving)
	c.inherit(50)
	leads := func() bool {
		return slices.ContainsFunc(c.replicas, func(r *Replica) bool { return r.member().raft.leading })
	}
	for !leads() {
		c.turn(leads, none)
	}
	for id := range c.replicas {
		c.step(id+1, Input{Work: true})
	}
	require.Zero(t, c.leader())
}

// A replica answers a request for its base only if it has one, even an empty one, and can read it.
func TestRequestsForTheBase(t *testing.T) {
	ask := func(c *cluster) (Output, error) {
		r := c.replicas[0]
		return r.Step(Input{Now: c.now, Message: &Message{From: 2, Incarnation: r.cfg.Incarnation, Base: &BasePart{From: 2}}})
	}
	c := newClusterOf(t, 3, moving)
	out, err := ask(c)
	require.NoError(t, err)
	require.Empty(t, out.Messages)

	c.inherit(0)
	out, err = ask(c)
	require.NoError(t, err)
	require.Len(t, out.Messages, 1)

	c = thirdIncarnation(t, false)
	c.crash(1, false)
	faults := c.rules(1)
	require.NoError(t, c.boot(1))
	faults.Add(faultfs.New(faultfs.FailBefore))
	_, err = ask(c)
	require.ErrorIs(t, err, faultfs.ErrInjected)
}
