package replay

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"purgelab/impl/observe"
	"purgelab/traces/behaviours"
)

// This file validates the parameters of actions in scenarios.

// parameters maps each TLA+ action of a single replica to the space-separated names of the arguments
// that a test script must give it. The name "o" stands for a log op, such as "append 1", and "q" for
// a client read. A script writes all other arguments as NAME=VALUE.
var parameters = map[observe.Action]string{
	observe.Boot: "", observe.Serve: "", observe.ProcessCrash: "", observe.PowerLoss: "keep", observe.Answer: "q",
	behaviours.ListOffsets: "start end", observe.Checkpoint: "", observe.Reclaim: "", observe.Compact: "n",
	observe.Materialize: "n o", observe.PurgeBegin: "n g", observe.PurgeSwitch: "n g", observe.PurgeComplete: "g",
	observe.PurgeDuplicate: "n g", behaviours.Unlink: "k", behaviours.SyncDir: "k",
	observe.Journal: "n o", behaviours.Cut: "n", observe.BeginSequence: "", behaviours.Recreate: "", observe.Filtered: "n",
	observe.ResetFrontier: "g", observe.UnlinkSegments: "", observe.SyncSegments: "", observe.ResetRecord: "",
	observe.UnlinkBookmarks: "", observe.SyncBookmarks: "", observe.StepFails: "step", observe.SyncFails: "step",
	observe.RetryPurge: "", observe.Hold: "o", observe.Release: "",
	behaviours.CommitElsewhere: "o", observe.StageManifest: "n", observe.RefuseTransfer: "n", behaviours.StageChunk: "",
	behaviours.SyncPiece: "", observe.StageState: "", observe.CommitInstall: "", observe.DropTransfer: "",
}

// groupParameters lists the required parameters of each action of a replica group.
var groupParameters = map[observe.Action]string{
	behaviours.RequestPurge: "g", behaviours.Reconcile: "r g", behaviours.Propose: "n o", observe.Commit: "n",
	observe.BecomeLeader: "r n commit", observe.Materialize: "r n",
	observe.PurgeBegin: "r n", observe.PurgeComplete: "r n", observe.PurgeDuplicate: "r n", observe.Answer: "r q",
	observe.ProcessCrash: "r", observe.PowerLoss: "r", observe.Boot: "r", observe.Rejoin: "r", observe.NewIncarnation: "",
	observe.OfferTransfer: "r n", observe.Compact: "n", observe.StageManifest: "r", observe.RefuseTransfer: "r",
	behaviours.StageChunk: "r batches", observe.CommitInstall: "r",
	observe.DropTransfer: "r", behaviours.DropOffer: "r",
	// AgreedLog.
	behaviours.ProposeAt: "r n v", behaviours.Receive: "r n", behaviours.SyncJournal: "r", behaviours.CommitBy: "n by",
	behaviours.LosePower: "r n", behaviours.ReplaceDisk: "r", behaviours.Stop: "r", behaviours.Return: "r", behaviours.Elect: "r by",
}

// resetGroupParameters maps each TLA+ action of a replica group in the reset-record design to the
// space-separated names of the arguments that a test script must give it.
var resetGroupParameters = map[observe.Action]string{
	behaviours.Propose: "n o", behaviours.StoreProgress: "n o", behaviours.Receive: "r n commit", observe.Commit: "n",
	behaviours.RequestPurge: "g", behaviours.Apply: "r n", behaviours.PurgeLocally: "r g",
	observe.Answer: "r q", observe.BecomeLeader: "r", observe.ProcessCrash: "s", observe.PowerLoss: "s", observe.Boot: "r",
	observe.OfferTransfer: "r n", observe.StageManifest: "r", observe.CommitInstall: "r", observe.DropTransfer: "r",
}

// Parameters returns the TLA+ actions that a test script may contain, for a replica group or for a
// single replica. It maps each action to the space-separated names of its required arguments.
func Parameters(design string, group bool) map[observe.Action]string {
	switch {
	case !group:
		return parameters
	case design == "reset-record":
		return resetGroupParameters
	}
	return groupParameters
}

// checkRequired returns an error if an action lacks a required parameter.
func checkRequired(a *behaviours.Act, needs string) error {
	for name := range strings.FieldsSeq(needs) {
		switch {
		case a.With[name] != nil:
		case name == "o":
			return fmt.Errorf("%s requires an op, one of %v", a.Action, slices.Sorted(maps.Keys(opWords)))
		case name == "q":
			return fmt.Errorf("%s requires a read, one of %v", a.Action, slices.Sorted(maps.Keys(readWords)))
		default:
			return fmt.Errorf("%s requires %s=…", a.Action, name)
		}
	}
	return nil
}

// textParameters lists the NAME=VALUE arguments in a test script whose values are parsed as strings
// instead of numbers.
var textParameters = []string{"keep", "step", "k", "without", "s", "by", "v"}

// highest is the largest number allowed as an argument in a test script. The numbers that TLC
// generates from the bounded models are all smaller.
const highest = 9999

// parseNumber parses a numeric argument in a test script. The value must be an integer in the range
// [least, highest]. Some callers allow -1, which stands for the end offset or for a missing generation.
func parseNumber(name, word string, least int) (float64, error) {
	n, err := strconv.Atoi(word)
	if err != nil || n < least || n > highest {
		return 0, fmt.Errorf("%s %q: must be an integer from %d to %d", name, word, least, highest)
	}
	return float64(n), nil
}

// replicaOf parses a replica's name, from "r1" up to the group size n, and returns its ID.
func replicaOf(name, word string, n int) (int, error) {
	if n == 0 {
		return 0, fmt.Errorf("%s %q: a single-replica scenario must not name a replica", name, word)
	}
	i, err := strconv.Atoi(strings.TrimPrefix(word, "r"))
	if err != nil || !strings.HasPrefix(word, "r") || i < 1 || i > n {
		return 0, fmt.Errorf("%s %q: must be r1 to r%d", name, word, n)
	}
	return i, nil
}

// checkSupported returns an error if the log op or client read in TLA+ action a cannot be converted
// to a client request that a real replica accepts.
func checkSupported(a *behaviours.Act) (err error) {
	switch o, q := operandsOf(a); {
	case q.Kind != "":
		_, err = q.request()
	case o.Kind != "other" || a.Action != behaviours.Propose:
		_, err = o.request(1)
	}
	return err
}
