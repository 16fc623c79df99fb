package run

import (
	"purgelab/impl/observe"
	"purgelab/linearizability/run/invariant"
	"purgelab/model/op"
)

// Coverage counts the situations that put a purge to the test. A pass says nothing about one whose
// count is zero. In the design advance, every deletion of records counts as a purge.
// docs/simulation.md shows the comment of each field.
type Coverage struct {
	// Purges counts the purges that removed at least one message.
	Purges int `json:"purges"`
	// Retries counts the repeats of a purge that found messages which were appended after it. A client,
	// a new leader or a replica whose step failed may repeat a purge. Only a replica's repeats appear
	// in a trace, as `PurgeDuplicate` or `RetryPurge`.
	Retries int `json:"retries"`
	// Recoveries counts the restarts of a replica between the first and the last step of a purge. In the
	// design `advance`, the last step is the checkpoint that stores the new start offset.
	Recoveries int `json:"recoveries"`
	// Installs counts the installed snapshots that included a purge which the receiver had not applied.
	Installs int `json:"installs"`
	// FullDiskRemovals counts the purges and deletions that were requested while a disk of limited size was full.
	FullDiskRemovals int `json:"fullDiskRemovals,omitempty"`
	// KeptFullDisks counts the times that a partition made no progress until its disks were enlarged, because the contract kept
	// messages that a purge or a deletion had named. The built-in contract never keeps them.
	KeptFullDisks int `json:"keptFullDisks,omitempty"`
}

func (c *Coverage) add(o Coverage) {
	c.Purges += o.Purges
	c.Retries += o.Retries
	c.Recoveries += o.Recoveries
	c.Installs += o.Installs
	c.FullDiskRemovals += o.FullDiskRemovals
	c.KeptFullDisks += o.KeptFullDisks
}

// coverageCounter derives a run's Coverage from the events and replies of its replicas.
type coverageCounter struct {
	Coverage
	advance    bool // the design is advance
	partitions []partitionProgress
	answered   map[*op.Request]bool // the purges that a replica has answered with success
}

// partitionProgress lets a purge or a retry count once, although every replica reports it.
type partitionProgress struct {
	generation op.Generation // of the last counted purge
	counted    op.Number     // the last op that counted as a deletion or a retry
	replicas   []replicaProgress
}

// replicaProgress is a replica's state after its last event that applied or loaded something.
type replicaProgress struct {
	generation op.Generation
	start, end op.Offset
	purging    bool // it has begun a purge and not completed it
	removing   bool // that purge found messages
}

func newCoverageCounter(s *Settings, partitions int) *coverageCounter {
	c := &coverageCounter{advance: s.Design == "advance", partitions: make([]partitionProgress, partitions), answered: map[*op.Request]bool{}}
	for i := range c.partitions {
		c.partitions[i].replicas = make([]replicaProgress, s.Replicas+1)
	}
	return c
}

func (c *coverageCounter) observe(e *observe.Event) {
	p := &c.partitions[e.Partition]
	r := &p.replicas[e.Replica]
	switch e.Action {
	case observe.Commit:
		repeated := e.Kind == "purge" && e.Generation <= r.generation
		if repeated && e.Start < e.End && e.Op > p.counted {
			p.counted = e.Op
			c.Retries++
		}
		return
	case observe.RetryPurge:
		if e.Start < e.End {
			c.Retries++
		}
		return
	case observe.PurgeBegin, observe.ResetFrontier:
		r.removing = r.purging && r.removing || r.start < r.end
		r.purging = true
		return
	case observe.PurgeComplete:
		if r.removing && e.Generation > p.generation {
			p.generation = e.Generation
			c.Purges++
		}
		r.purging, r.removing = false, false
	case observe.Materialize:
		if c.advance && e.Kind == "advance" && e.Start > r.start && e.Op > p.counted {
			p.counted = e.Op
			c.Purges++
		}
	case observe.Rejoin: // the replica has discarded its state, so it has no purge to recover
		*r = replicaProgress{}
		return
	case observe.Boot:
		if r.purging || c.advance && e.Start < r.start {
			c.Recoveries++
		}
		r.purging = false
	case observe.CommitInstall:
		if e.Generation > r.generation || c.advance && e.Start > r.start {
			c.Installs++
		}
		r.purging, r.removing = false, false
	case observe.CopyState:
		r.purging, r.removing = false, false
	case observe.ResetRecord:
	default:
		return
	}
	r.generation, r.start, r.end = e.Generation, e.Start, e.End
}

// answer counts a retry if a replica that holds messages answers a purge which was answered before.
func (c *coverageCounter) answer(id int, request *op.Request, reply *op.Reply) {
	if request.Kind != op.Purge || reply.Code != op.OK {
		return
	}
	if r := &c.partitions[request.Partition].replicas[id]; c.answered[request] && r.start < r.end {
		c.Retries++
	}
	c.answered[request] = true
}

// watcher is the invariant checker, and also shows the replicas' replies to a coverageCounter.
type watcher struct {
	*invariant.Checker
	coverage *coverageCounter
}

// Answered implements sim.Watch.
func (w watcher) Answered(at int64, id int, r *op.Request, reply *op.Reply, applied, asked op.Number) {
	w.Checker.Answered(at, id, r, reply, applied, asked)
	w.coverage.answer(id, r, reply)
}
