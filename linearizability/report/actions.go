package report

import (
	"fmt"
	"strings"

	"purgelab/impl/observe"
)

// action holds the report's description of one action of the TLA+ specification. Trace events are
// named after these actions, and use the same descriptions.
type action struct {
	text string
	// kind selects the symbol on the timeline. The stepper can skip routine actions.
	kind string
}

// The kinds into which the page sorts the specification's actions.
const (
	routine  = ""
	purging  = "purge"
	crashing = "crash"
	notable  = "notable"
)

// actions describes what each action does in every model that has it, whatever its constants and defects. The
// states show the effects.
var actions = map[string]action{
	"Propose":          {"the leader adds to the log", routine},
	"StoreProgress":    {"the leader adds the consumer's bookmark to the log", routine},
	"Journal":          {"writes ops to its journal", routine},
	"Receive":          {"writes the next op to its journal", routine},
	"Commit":           {"committed", routine},
	"CommitElsewhere":  {"the other replicas commit an op", routine},
	"Materialize":      {"applies", routine},
	"Apply":            {"applies the next op", routine},
	"Answer":           {"answers a read", routine},
	"Reply":            {"answers a write", routine},
	"NoReply":          {"leaves a write unanswered", routine},
	"Checkpoint":       {"writes a checkpoint", routine},
	"Reclaim":          {"deletes a file as obsolete", routine},
	"ReclaimOld":       {"deletes obsolete directories", routine},
	"Shutdown":         {"fsyncs its journal and stops", routine},
	"Compact":          {"compacts its journal", routine},
	"Hold":             {"holds a request back until the purge completes", routine},
	"Release":          {"proposes a request that it held back", routine},
	"Refuse":           {"refuses a request that it held back", routine},
	"Discard":          {"frees messages ahead of their removal, because its disk is full", notable},
	"MaterializeFails": {"fails to apply an op because of a disk error", notable},

	"RequestPurge":    {"a client requests a purge", purging},
	"Reconcile":       {"proposes the requested purge", purging},
	"PurgeBegin":      {"records that a purge has begun", purging},
	"Unlink":          {"unlinks a file of the purged generation", purging},
	"SyncDir":         {"fsyncs a directory that it has emptied", purging},
	"PurgeSwitch":     {"creates the new, empty generation", purging},
	"PurgeComplete":   {"completes a purge", purging},
	"PurgeDuplicate":  {"treats a purge as repeated or refused", purging},
	"PurgeLocally":    {"purges everything that its own journal holds", purging},
	"ResetFrontier":   {"begins a purge at its journal's end", purging},
	"UnlinkSegments":  {"unlinks its message files", purging},
	"SyncSegments":    {"fsyncs the message directory", purging},
	"ResetRecord":     {"records the new generation", purging},
	"UnlinkBookmarks": {"unlinks its bookmark files", purging},
	"SyncBookmarks":   {"fsyncs the bookmark directories", purging},
	"RetryPurge":      {"resumes a purge", purging},
	"Filtered":        {"discards an op at or below its purge boundary", notable},
	"StepFails":       {"fails a purge step", notable},
	"SyncFails":       {"fails to fsync a directory", notable},
	"RecordNotSynced": {"fails to fsync the purge record", notable},

	"ProcessCrash":   {"crashes and loses its memory", crashing},
	"PowerLoss":      {"loses power; unsynced writes may be lost", crashing},
	"BeginSequence":  {"all journals are lost, and op numbers restart", crashing},
	"Boot":           {"starts from its last checkpoint", notable},
	"Serve":          {"has replayed its journal and serves", notable},
	"BecomeLeader":   {"becomes the leader", notable},
	"Rejoin":         {"returns as a new member with an empty disk", notable},
	"ChangeMembers":  {"applies a membership change", routine},
	"Joined":         {"becomes a voter", notable},
	"NewIncarnation": {"a new incarnation of the partition starts", notable},
	"CopyState":      {"starts from a copied snapshot", notable},

	"OfferTransfer":  {"offers a snapshot", notable},
	"DropOffer":      {"withdraws its snapshot", notable},
	"RefuseTransfer": {"refuses a snapshot", notable},
	"StageManifest":  {"starts to download a snapshot", notable},
	"StageChunk":     {"downloads a chunk of a snapshot", routine},
	"StageState":     {"has downloaded a snapshot", notable},
	"CommitInstall":  {"installs a snapshot", notable},
	"DropTransfer":   {"abandons a download", notable},

	"Initial predicate": {"the initial state", notable},
	"Stuttering":        {"nothing more happens, forever", notable},
	"Back to state":     {"the steps repeat forever", notable},
}

// eventFacts lists the details of a trace event, other than the replica's state.
func eventFacts(e *observe.Event) string {
	var facts []string
	add := func(present bool, format string, args ...any) {
		if present {
			facts = append(facts, fmt.Sprintf(format, args...))
		}
	}
	add(e.Op > 0 && e.Action != observe.Boot, "op %d", e.Op)
	switch {
	case e.Action == observe.Boot:
		add(e.Kind == "begun", "finds an unfinished purge")
	case e.Kind == "append":
		add(true, "append of %d", e.Count)
		add(e.Action != observe.Commit, "at offset %d", e.Offset)
	case e.Kind == "store":
		add(true, "bookmark %s = %d", e.Key, e.Offset)
	case e.Kind == "delete":
		add(true, "delete bookmark %s", e.Key)
	case e.Kind == "advance" && e.Offset < 0:
		add(true, "delete all records")
	case e.Kind == "advance":
		add(true, "delete records below %d", e.Offset)
	case e.Kind == "poll":
		add(true, "poll, %d messages from offset %d", e.Count, e.Offset)
	case (e.Kind == "get-bookmark" || e.Kind == "list-offsets") && e.Offset < 0:
		add(true, "%s, none", strings.TrimSpace(e.Kind+" "+e.Key))
	case e.Kind == "get-bookmark", e.Kind == "list-offsets":
		add(true, "%s, offset %d", strings.TrimSpace(e.Kind+" "+e.Key), e.Offset)
	case e.Kind == "other":
		add(e.Action == observe.Materialize, "no effect")
	default:
		add(e.Kind != "", "%s", e.Kind)
	}
	add(e.Kind == "purge" || actions[string(e.Action)].kind == purging, "generation %d", e.Generation)
	add(e.Action == observe.BecomeLeader, "term %d", e.Term)
	return strings.Join(facts, ", ")
}
