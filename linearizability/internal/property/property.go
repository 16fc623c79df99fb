// Package property is the table of the properties that package invariant checks in a simulated run.
// A run's verdicts, the guarantee matrix, scenarios and the failure page derive their lists from it.
package property

import "slices"

// Property is a guarantee that the simulator checks on running replicas.
type Property struct {
	Name    string // as in spec/Properties.tla
	Promise string // the guarantee in one sentence
	// Designs are the purge designs to which it applies; nil means all.
	Designs []string
	// Transfers is set if only a run with state transfers can violate it.
	Transfers bool
}

var (
	withGenerations  = []string{"ordered", "reset-record"}
	withLoggedPurges = []string{"ordered", "advance"}
)

// Table lists the properties in the order in which a run reports them.
var Table = []Property{
	{Name: "CommittedPrefixSafe", Promise: "A committed op is never dropped or replaced within an incarnation."},
	{Name: "AckDurable", Promise: "An acknowledged write survives every fault that its durability policy covers."},
	{Name: "AckedRemovalStays", Promise: "Once a purge or a deletion is acknowledged, no poll returns a message that it removed."},
	{Name: "BoundaryAgreement", Designs: withGenerations, Promise: "A purge has one place in the log, and every replica cuts the log there."},
	{Name: "BoundaryScope", Designs: withGenerations, Promise: "A purge discards only the ops that precede it in its own log."},
	{Name: "HistoryAgreement", Promise: "A serving replica's messages, bookmarks and purge record belong to the same generation of the agreed log."},
	{Name: "NoFreshLoss", Promise: "A purge never removes a message that was appended after it, even when it is retried or recovered."},
	{Name: "NoHiddenFresh", Promise: "A write that is committed after a purge is visible on every replica that applies it."},
	{Name: "NoResurrectedMessage", Promise: "A purged message never returns."},
	{Name: "NoResurrectedBookmark", Promise: "A purged bookmark never returns."},
	{Name: "RetryIdempotent", Promise: "Delivering a purge a second time changes nothing."},
	{Name: "GenerationMonotone", Designs: withGenerations, Promise: "A completed purge is never undone: the generation does not decrease."},
	{Name: "CompletionLast", Designs: withGenerations, Promise: "A purge is recorded as complete only after its effects are durable."},
	{Name: "NoErrorNoAdvance", Designs: withGenerations, Promise: "A purge step that fails does not advance the generation."},
	{Name: "CommittedOnlyDurable", Promise: "A bookmark on disk holds only a value that was committed."},
	{Name: "BookmarkBound", Promise: "A bookmark never points at or beyond the end of the log."},
	{Name: "NextContract", Promise: "A consumer skips only messages that it has committed."},
	{Name: "NoLateProgress", Promise: "An offset that a consumer read before a purge is never committed after it."},
	{Name: "OffsetUnique", Promise: "Within a generation, an offset never names two different messages."},
	{Name: "SessionOnce", Promise: "A request executes at most once, and its retries get the first reply."},
	{Name: "StartMonotone", Promise: "The start offset never decreases between purges."},
	{Name: "LatestMonotone", Promise: "The end offset never decreases between purges."},
	{Name: "NoPhantomEmpty", Promise: "A lagging replica never passes off its stale or empty log as the current one."},
	{Name: "PurgeEventuallyApplied", Promise: "Every accepted purge is carried out on every replica that stays up."},
	{Name: "OnePurgeOutstanding", Designs: withGenerations, Promise: "A leader proposes each purge once per term."},
	{Name: "SiblingsIndependent", Designs: withGenerations, Promise: "A topic purge that fails for one partition still purges the others."},
	{Name: "IncarnationIsolation", Promise: "Data of one incarnation of a partition has no effect in another."},
	{Name: "NoStuckReplica", Promise: "After the faults stop, every replica catches up."},
	{Name: "HeldCommits", Designs: []string{"reset-record"}, Promise: "Bookmark changes that wait for a purge are executed afterwards, once and in order."},
	{Name: "NoRewindInstall", Transfers: true, Promise: "Installing a snapshot lowers the end offset only if the snapshot contains a purge."},
	{Name: "OfferFreshness", Transfers: true, Promise: "A replica installs only a snapshot that is newer than its own state."},
	{Name: "PurgedNeverTravels", Designs: withLoggedPurges, Transfers: true, Promise: "State transfer never sends purged or deleted messages."},
}

// Names returns the properties of a design that need state transfers, or those that do not.
func Names(design string, transfers bool) (names []string) {
	for _, p := range Table {
		if p.Transfers == transfers && (p.Designs == nil || slices.Contains(p.Designs, design)) {
			names = append(names, p.Name)
		}
	}
	return slices.Clip(names)
}

// Promise returns the guarantee of the named property, or "" if the table lacks it.
func Promise(name string) string {
	if i := slices.IndexFunc(Table, func(p Property) bool { return p.Name == name }); i >= 0 {
		return Table[i].Promise
	}
	return ""
}
