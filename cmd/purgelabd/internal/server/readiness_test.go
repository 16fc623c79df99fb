package server

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/model/op"
)

func TestCatchUp(t *testing.T) {
	var c catchUp
	for i, x := range []struct {
		member             uint64
		leader             int
		applied, committed op.Number
		reached            bool
	}{
		{1, 0, 5, 5, false}, {1, 0, 5, 5, false}, // without a leader the replica cannot know what it lacks
		{1, 2, 5, 90, false}, {1, 2, 80, 100, false},
		{1, 2, 100, 110, true}, {1, 0, 100, 110, true}, // an election does not undo it
		{2, 2, 110, 110, false}, {2, 2, 110, 110, true},
	} {
		v := replica.View{Member: x.member, Leader: x.leader, LeaderCommitted: x.committed}
		v.Facts.Applied = x.applied
		c.look(&v, time.Now())
		require.Equal(t, x.reached, c.reached(&v), "look %d", i)
	}
}

func TestFollowerServesOnceItHasCaughtUp(t *testing.T) {
	var p partition
	v := replica.View{Member: 1, Leader: 2, LeaderCommitted: 90, Serving: true}
	p.catchUp.look(&v, time.Now())
	require.Equal(t, CatchingUp, p.stateOf(&v))

	v.Facts.Applied = 90
	p.catchUp.look(&v, time.Now())
	require.Equal(t, Serving, p.stateOf(&v))
}

func TestFollowerThatCannotFollowIsNotServing(t *testing.T) {
	var p partition
	now := time.Now()
	for i, x := range []struct {
		after              time.Duration
		applied, committed op.Number
		state              string
	}{
		{0, 69, 69, CatchingUp},
		{time.Second, 69, 69, Serving},
		{time.Hour, 69, 69, Serving}, // idle
		{time.Second, 69, 85, Serving},
		{time.Minute, 70, 85, Serving}, // slow
		{stuckAfter - 1, 70, 85, Serving},
		{1, 70, 85, CatchingUp},
		{time.Second, 71, 85, CatchingUp},
		{time.Second, 85, 85, Serving},
	} {
		v := replica.View{Member: 1, Leader: 2, LeaderCommitted: x.committed, Serving: true}
		v.Facts.Applied, now = x.applied, now.Add(x.after)
		p.catchUp.look(&v, now)
		require.Equal(t, x.state, p.stateOf(&v), "look %d", i)
	}
}

func TestOnlyServingReplicasAreReady(t *testing.T) {
	for _, state := range ReplicaStates {
		s := Status{Topics: []Topic{{Name: "t", Partitions: []Partition{{State: Serving}, {Index: 1, State: state}}}}}
		if state == Serving {
			require.NoError(t, s.CheckReplicas())
		} else {
			require.ErrorContains(t, s.CheckReplicas(), `partition 1 of topic "t" is `+state)
		}
	}
}
