package invariant

import (
	"slices"

	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// Cause is a documented weakness of a design or a setting, such as floors that differ. A violation is expected only
// if a cause that explains its check had occurred by then in its generation, and for its bookmark if the cause
// concerns only one.
//
// A bug must not produce its own excuse. A cause therefore rests on the settings, the clients' requests and the
// injected faults, and on no output of a replica that the checker has not verified.
type Cause struct {
	Name string
	// Text says what occurred.
	Text string
	// Checks are the checks that may fail afterwards.
	Checks []string
	// Waives is set if the contract itself gives up the property, so that a violation fails no run. Its checks fail
	// only where the cause has occurred.
	Waives bool
}

// HistoryCheck stands for the linearizability check in Cause.Checks. See Checker.Undisputed.
const HistoryCheck = "history"

// divergence lists the checks that fail if replicas, or a replica and its clients, place a purge at different
// ops. It has no check that compares a replica with its own past, or with the model of resetmodel.go.
var divergence = []string{
	"op-discarded-elsewhere", "op-removed-elsewhere", "position-reused", "purged-message-visible", "message-duplicated",
	"seen-message-missing", "reply-lowers-generation", "reply-lowers-start", "reply-lowers-end", "poll-skips-unseen",
	"removed-message-returned", HistoryCheck,
}

var (
	floorsDiffer = &Cause{
		Name: "floors-differ", Text: "replicas chose different floors for a purge",
		Checks: slices.Concat(divergence, []string{"floors-differ"}),
	}
	floorAhead = &Cause{
		Name: "floor-ahead", Text: "a floor covered an op that a later leader wrote",
		Checks: slices.Concat(divergence, []string{"fresh-op-discarded"}),
	}
	floorKept = &Cause{
		Name: "floor-kept", Text: "op numbers restarted below a floor that was kept",
		Checks: slices.Concat(divergence, []string{"fresh-op-discarded"}),
	}
	syncRetried = &Cause{
		Name: "sync-retried", Text: "the power failed after a purge had retried a failed fsync",
		Checks: []string{"bookmark-of-old-generation", "bookmark-below-floor", "bookmark-beyond-end", "poll-skips-uncovered", HistoryCheck},
	}
	journalLost = &Cause{
		Name: "journal-lost", Text: "a power loss erased the journal that persisted writes share with replicated ones",
		Checks: []string{"restart-loses-messages", "restart-loses-bookmark"},
	}
	bareOffset = &Cause{
		Name: "bare-offset", Text: "a client stored an offset without its generation, across a purge",
		Checks: []string{"late-bookmark", "poll-skips-uncovered"},
	}
	removalLost = &Cause{
		Name: "removal-lost", Text: "a new incarnation lacks a removal that the policy replicated had not fsynced, or that an operator gave up",
		Checks: []string{PurgeLost, DeletionLost}, Waives: true,
	}
)

// Causes lists the causes of expected violations, which docs/guarantees.md documents. Each needs two planted bugs in
// TestExcusesAreCheckedAndNarrow, in package run: one that produces the cause wrongly, and one that does unrelated
// harm after it.
var Causes = []*Cause{floorsDiffer, floorAhead, floorKept, syncRetried, journalLost, bareOffset, removalLost}

// Explain returns the Text of the cause with the given name, or the name if it is unknown.
func Explain(cause string) string {
	if i := slices.IndexFunc(Causes, func(c *Cause) bool { return c.Name == cause }); i >= 0 {
		return Causes[i].Text
	}
	return cause
}

// Disputes reports whether the cause with the given name can make a history non-linearizable.
func Disputes(cause string) bool {
	return slices.ContainsFunc(Causes, func(c *Cause) bool { return c.Name == cause && slices.Contains(c.Checks, HistoryCheck) })
}

// waiving returns the cause that waives a check, or nil.
func waiving(check string) *Cause {
	for _, c := range Causes {
		if c.Waives && slices.Contains(c.Checks, check) {
			return c
		}
	}
	return nil
}

// ofFloors reports whether the cause rests on the floors that replicas report.
func (c *Cause) ofFloors() bool { return c == floorsDiffer || c == floorAhead || c == floorKept }

// scope is the part of a run that one occurrence of a cause can harm.
type scope struct {
	cause     *Cause
	partition op.Partition
	gen       op.Generation
	key       string // the only bookmark that is affected, or "" if the whole generation is
	trial     bool   // it has occurred only on a copy of a disk
}

// occurrences records since when each cause has been present.
type occurrences struct {
	order []scope
	since map[scope]int64
}

func (c *Checker) occurred(s scope, at int64) {
	since, known := c.causes.since[s]
	if !known {
		c.causes.order = append(c.causes.order, s)
	}
	if !known || at < since {
		c.causes.since[s] = at
	}
}

// present reports whether a cause had occurred in a scope by the given time.
func (c *Checker) present(s scope, at int64) bool {
	since, ok := c.causes.since[s]
	return ok && since <= at && !(s.cause.ofFloors() && c.resets[s.partition].wrongFloor)
}

// findCauses completes the record of causes with those that only a comparison of all floors shows.
func (c *Checker) findCauses() {
	for part := range c.resets {
		c.compareFloors(c.parts[part])
	}
}

// explain returns the name of a cause that explains a violation, or "".
func (c *Checker) explain(f *finding) string {
	for _, cause := range Causes {
		if !slices.Contains(cause.Checks, f.Check) {
			continue
		}
		whole := scope{cause: cause, partition: f.Partition, gen: f.Generation}
		if cause.ofFloors() && c.resets != nil {
			whole.gen = c.resets[f.Partition].resetFor(f.Generation)
		}
		bookmark := scope{cause, f.Partition, f.Generation, f.key, f.Trial != ""}
		if c.present(whole, f.At) || c.present(bookmark, f.At) {
			return cause.Name
		}
	}
	return ""
}

// unsyncedUnlinks tracks the bookmark files whose removal a failed fsync has left in doubt on one machine. Each field
// is the last op that can have written such a file.
type unsyncedUnlinks struct {
	pending  op.Number // the next power loss can restore them
	restored op.Number // a power loss may have restored them
}

// FaultHit implements sim.ResetWatch. Under the variant retry-sync, a purge goes on after the fsync of a bookmark
// directory has failed.
func (c *Checker) FaultHit(id int, label vfs.Label) {
	if !c.variants.RetrySync || label != "purge.bookmark.dirsync" {
		return
	}
	for part, a := range c.resets {
		a.unlinks[id].pending = c.parts[part].committed
	}
}

// notePurgedBookmark looks for the cause syncRetried when a replica in generation g has a bookmark that op n wrote
// before a purge.
func (c *Checker) notePurgedBookmark(p *reference, id int, g op.Generation, key op.Key, n op.Number) {
	u, trial := c.resets[p.id].unlinks[id], c.during.trial != ""
	if n <= u.restored || trial && n <= u.pending {
		c.occurred(scope{syncRetried, p.id, g, key.String(), trial}, c.now)
	}
}

// restored reports whether a power loss has restored a purged bookmark, whose value in generation g is then in doubt.
func (c *Checker) restored(p *reference, g op.Generation, key op.Key) bool {
	return c.variants.RetrySync &&
		(c.present(scope{syncRetried, p.id, g, key.String(), false}, c.now) || c.present(scope{syncRetried, p.id, g, key.String(), c.during.trial != ""}, c.now))
}
