package invariant

import (
	"slices"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// Cause is a documented weakness of a design or a setting, such as floors that differ. A violation is
// expected only if a cause that explains its check had occurred in its partition by then.
type Cause struct {
	Name string
	// Text says what occurred.
	Text string
	// Checks are the checks that may fail afterwards.
	Checks []string
}

// HistoryCheck stands for the linearizability check in Cause.Checks.
const HistoryCheck = "history"

// divergence lists the checks that fail if replicas, or a replica and its clients, place a purge at
// different ops. It has no check that compares a replica with its own past.
var divergence = []string{
	"op-discarded-elsewhere", "op-removed-elsewhere", "position-reused", "purged-message-visible", "message-duplicated",
	"seen-message-missing", "reply-lowers-generation", "reply-lowers-start", "reply-lowers-end", "poll-skips-unseen", HistoryCheck,
}

var (
	floorsDiffer = &Cause{
		"floors-differ", "replicas chose different floors for a purge",
		slices.Concat(divergence, []string{"floors-differ"}),
	}
	floorAhead = &Cause{
		"floor-ahead", "a floor covered an op that a later leader wrote",
		slices.Concat(divergence, []string{"fresh-op-discarded"}),
	}
	floorKept = &Cause{
		"floor-kept", "op numbers restarted below a floor that was kept",
		slices.Concat(divergence, []string{"fresh-op-discarded"}),
	}
	syncRetried = &Cause{
		"sync-retried", "the power failed after a purge had retried a failed fsync",
		slices.Concat(divergence, []string{"bookmark-of-old-generation", "bookmark-below-floor", "bookmark-beyond-end", "poll-skips-uncovered"}),
	}
	journalLost = &Cause{
		"journal-lost", "a power loss erased the journal that persisted writes share with replicated ones",
		[]string{"restart-loses-messages", "restart-loses-bookmark"},
	}
	bareOffset = &Cause{
		"bare-offset", "a client stored an offset without its generation, across a purge",
		[]string{"late-bookmark", "poll-skips-uncovered", "poll-skips-unseen"},
	}
)

// Causes lists the causes of expected violations, which docs/guarantees.md documents.
var Causes = []*Cause{floorsDiffer, floorAhead, floorKept, syncRetried, journalLost, bareOffset}

// Explain returns the Text of the cause with the given name, or the name if it is unknown.
func Explain(cause string) string {
	if i := slices.IndexFunc(Causes, func(c *Cause) bool { return c.Name == cause }); i >= 0 {
		return Causes[i].Text
	}
	return cause
}

// occurrence records since when a cause has been present in a partition.
type occurrence struct {
	cause     *Cause
	partition op.Partition
	since     int64
}

func (c *Checker) occurred(cause *Cause, part op.Partition, since int64) {
	for i := range c.causes {
		if o := &c.causes[i]; o.cause == cause && o.partition == part {
			o.since = min(o.since, since)
			return
		}
	}
	c.causes = append(c.causes, occurrence{cause, part, since})
}

// CauseOf returns the name of a cause that explains why a check failed in a partition at the given
// time, or "" if none does. Replicas choose their floors at different times, so the answer is final only
// at the end of the run.
func (c *Checker) CauseOf(check string, part op.Partition, at int64) string {
	if c.resets != nil {
		c.compareFloors(c.parts[part])
	}
	for _, cause := range Causes {
		if slices.Contains(cause.Checks, check) && slices.ContainsFunc(c.causes, func(o occurrence) bool {
			return o.cause == cause && o.partition == part && o.since <= at
		}) {
			return cause.Name
		}
	}
	return ""
}

// compareFloors looks for the causes floorsDiffer and floorAhead. Each counts from the time at which the
// first replica recorded the purge concerned.
func (c *Checker) compareFloors(p *reference) {
	a := c.resets[p.id]
	for _, x := range a.chosen {
		for _, y := range a.chosen {
			// A replica that skips a generation gives it the floor of the next one.
			if y.replica != x.replica && y.from < x.gen && x.gen <= y.gen && y.floor != x.floor {
				c.occurred(floorsDiffer, p.id, min(x.at, y.at))
			}
		}
		// A replica that has applied a later op in an earlier generation can only choose a higher floor.
		if slices.ContainsFunc(a.reached, func(y progress) bool { return y.replica != x.replica && y.gen < x.gen && y.op > x.floor }) {
			c.occurred(floorsDiffer, p.id, x.at)
		}
		// Terms never decrease along the log, so the last committed op under the floor decides.
		if n := min(x.floor, p.committed); len(a.replicas) > 2 && !x.renumbered && p.opRecord(n).term > x.term {
			c.occurred(floorAhead, p.id, x.at)
		}
	}
}

// progress is the last op that a replica has applied in a generation.
type progress struct {
	replica int
	gen     op.Generation
	op      op.Number
}

func (a *resetPart) noteProgress(x progress) {
	for i := len(a.reached) - 1; i >= 0; i-- {
		if y := &a.reached[i]; y.replica == x.replica && y.gen == x.gen {
			y.op = max(y.op, x.op)
			return
		}
	}
	a.reached = append(a.reached, x)
}

// noteRetriedSync looks for the cause syncRetried in a replica's event.
func (c *Checker) noteRetriedSync(p *reference, e *observe.Event) {
	switch failed := &p.replicas[e.Replica].syncFailed; e.Action {
	case "SyncFails", "RecordNotSynced":
		*failed = true
	case "PowerLoss":
		if *failed {
			c.occurred(syncRetried, p.id, e.Time)
		}
	}
}
