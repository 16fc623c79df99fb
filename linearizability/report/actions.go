package report

import (
	"fmt"
	"strings"

	"purgelab/impl/observe"
	"purgelab/traces/behaviours"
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

// TLC gives these names to the steps of a counterexample that are no actions of the specification.
const (
	initialPredicate observe.Action = "Initial predicate"
	stuttering       observe.Action = "Stuttering"
	backToState      observe.Action = "Back to state"
)

// actions describes what each action does in every model that has it, whatever its constants and defects. The
// states show the effects.
var actions = map[observe.Action]action{
	behaviours.Propose:         {"the leader adds to the log", routine},
	behaviours.StoreProgress:   {"the leader adds the consumer's bookmark to the log", routine},
	observe.Journal:            {"writes ops to its journal", routine},
	behaviours.Receive:         {"writes the next op to its journal", routine},
	observe.Commit:             {"committed", routine},
	behaviours.CommitElsewhere: {"the other replicas commit an op", routine},
	observe.Materialize:        {"applies", routine},
	behaviours.Apply:           {"applies the next op", routine},
	observe.Answer:             {"answers a read", routine},
	observe.Reply:              {"answers a write", routine},
	observe.NoReply:            {"leaves a write unanswered", routine},
	observe.JournalSync:        {"has fsynced its journal", routine},
	observe.Skip:               {"skips committed ops, because its disk is full", notable},
	observe.Checkpoint:         {"writes a checkpoint", routine},
	observe.Reclaim:            {"deletes a file as obsolete", routine},
	observe.ReclaimOld:         {"deletes obsolete directories", routine},
	observe.Shutdown:           {"fsyncs its journal and stops", routine},
	observe.Compact:            {"compacts its journal", routine},
	observe.Hold:               {"holds a request back until the purge completes", routine},
	observe.Release:            {"proposes a request that it held back", routine},
	observe.Refuse:             {"refuses a request that it held back", routine},
	observe.Discard:            {"frees messages ahead of their removal, because its disk is full", notable},
	observe.MaterializeFails:   {"fails to apply an op because of a disk error", notable},

	behaviours.RequestPurge: {"a client requests a purge", purging},
	behaviours.Reconcile:    {"proposes the requested purge", purging},
	observe.PurgeBegin:      {"records that a purge has begun", purging},
	behaviours.Unlink:       {"unlinks a file of the purged generation", purging},
	behaviours.SyncDir:      {"fsyncs a directory that it has emptied", purging},
	observe.PurgeSwitch:     {"creates the new, empty generation", purging},
	observe.PurgeComplete:   {"completes a purge", purging},
	observe.PurgeDuplicate:  {"treats a purge as repeated or refused", purging},
	behaviours.PurgeLocally: {"purges everything that its own journal holds", purging},
	observe.ResetFrontier:   {"begins a purge at its journal's end", purging},
	observe.UnlinkSegments:  {"unlinks its message files", purging},
	observe.SyncSegments:    {"fsyncs the message directory", purging},
	observe.ResetRecord:     {"records the new generation", purging},
	observe.UnlinkBookmarks: {"unlinks its bookmark files", purging},
	observe.SyncBookmarks:   {"fsyncs the bookmark directories", purging},
	observe.RetryPurge:      {"resumes a purge", purging},
	observe.Filtered:        {"discards an op at or below its purge boundary", notable},
	observe.StepFails:       {"fails a purge step", notable},
	observe.SyncFails:       {"fails to fsync a directory", notable},
	observe.RecordNotSynced: {"fails to fsync the purge record", notable},

	observe.ProcessCrash:   {"crashes and loses its memory", crashing},
	observe.PowerLoss:      {"loses power; unsynced writes may be lost", crashing},
	observe.BeginSequence:  {"all journals are lost, and op numbers restart", crashing},
	observe.Boot:           {"starts from its last checkpoint", notable},
	observe.Serve:          {"has replayed its journal and serves", notable},
	observe.BecomeLeader:   {"becomes the leader", notable},
	observe.Rejoin:         {"returns as a new member with an empty disk", notable},
	observe.ChangeMembers:  {"applies a membership change", routine},
	observe.Joined:         {"becomes a voter", notable},
	observe.NewIncarnation: {"a new incarnation of the partition starts", notable},
	observe.CopyState:      {"starts from a copied snapshot", notable},

	observe.OfferTransfer:  {"offers a snapshot", notable},
	behaviours.DropOffer:   {"withdraws its snapshot", notable},
	observe.RefuseTransfer: {"refuses a snapshot", notable},
	observe.StageManifest:  {"starts to download a snapshot", notable},
	behaviours.StageChunk:  {"downloads a chunk of a snapshot", routine},
	observe.StageState:     {"has downloaded a snapshot", notable},
	observe.CommitInstall:  {"installs a snapshot", notable},
	observe.DropTransfer:   {"abandons a download", notable},

	initialPredicate: {"the initial state", notable},
	stuttering:       {"nothing more happens, forever", notable},
	backToState:      {"the steps repeat forever", notable},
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
	add(e.Kind == "purge" || actions[e.Action].kind == purging, "generation %d", e.Generation)
	add(e.Action == observe.BecomeLeader, "term %d", e.Term)
	return strings.Join(facts, ", ")
}
