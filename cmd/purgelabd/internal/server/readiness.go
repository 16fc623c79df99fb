package server

import (
	"fmt"
	"time"

	"purgelab/impl/consensus"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// The states of a replica, as Partition.State reports them.
const (
	// Starting means that the replica is being opened, or replays its journal.
	Starting = "starting"
	// Joining means that the replica has lost its data, and does not count towards a quorum yet.
	Joining = "joining"
	// CatchingUp means that the replica votes, but has not reached the leader since it was opened, had no
	// room for its messages, or could not follow it.
	CatchingUp = "catching-up"
	// Serving is the normal state.
	Serving = "serving"
	// Sealed means that the replica waits for the next incarnation.
	Sealed = "sealed"
	// Copying means that the replica copies the log that its incarnation inherits.
	Copying = "copying"
	// Failed means that the replica is down after an error.
	Failed = "failed"
)

// ReplicaStates lists every value of Partition.State.
var ReplicaStates = []string{Starting, Joining, CatchingUp, Serving, Sealed, Copying, Failed}

// CheckReplicas returns an error unless every replica of this node holds its partition's data. Until
// then the cluster cannot afford to lose the disk of another node.
func (s *Status) CheckReplicas() error {
	count, first := 0, ""
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			if p.State == Serving || p.Founding {
				continue
			}
			count++
			if count == 1 {
				first = fmt.Sprintf("partition %d of topic %q is %s", p.Index, t.Name, p.State)
			}
		}
	}
	if count == 0 {
		return nil
	}
	return fmt.Errorf("%d of this node's replicas are not serving: %s", count, first)
}

// stuckAfter is how long a follower may lag without applying an op, and still be serving.
const stuckAfter = 5 * time.Second

// catchUp follows a replica from its opening until it has reached the leader. A busy follower is
// always slightly behind, so it has caught up once it has applied what the leader had committed at the
// previous look.
type catchUp struct {
	member uint64
	goal   op.Number // 0 until the replica knows a leader
	done   bool

	applied op.Number // at the previous look
	moved   time.Time // the last look at which the replica had made progress, or was not known to lag
}

// look notes the replica's progress. A new member starts over, and so does one that is stuck behind
// the leader, which look then reports.
func (c *catchUp) look(v *replica.View, now time.Time) (stuck bool) {
	if v.Member != c.member || v.Joining {
		*c = catchUp{member: v.Member}
	}
	if !v.Joining && v.Leader != 0 {
		c.done = c.done || c.goal > 0 && v.Facts.Applied >= c.goal
		c.goal = v.LeaderCommitted
	}
	lags := v.Leader != 0 && v.Role != consensus.Leader && v.Facts.Applied < v.LeaderCommitted
	if !lags || v.Facts.Applied != c.applied || c.moved.IsZero() {
		c.applied, c.moved = v.Facts.Applied, now
	}
	stuck = now.Sub(c.moved) >= stuckAfter
	c.done = c.done && !stuck
	return stuck
}

// reached reports whether the replica has caught up. A leader has every committed op.
func (c *catchUp) reached(v *replica.View) bool {
	return c.done && c.member == v.Member || v.Role == consensus.Leader
}
