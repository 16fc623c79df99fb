package driver

import (
	"slices"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors/adapter"
)

// A fault is one kind of failure that the driver injects into a step.
type fault struct {
	name    string // in the list of known failures, and in JSON
	text    string
	needs   []adapter.Feature
	atCall  adapter.FaultKind // empty if the fault does not fall at a call
	power   bool              // the crash that it causes is a power loss
	powered bool              // the crashes of later steps lose no power
}

var (
	processCrash = &fault{
		name: "crash", text: "a crash", needs: []adapter.Feature{adapter.CrashPoints},
		atCall: adapter.CrashAtCall, powered: true,
	}
	powerLoss = &fault{
		name: "power-loss", text: "a power loss", needs: []adapter.Feature{adapter.CrashPoints, adapter.PowerLoss},
		atCall: adapter.CrashAtCall, power: true,
	}
	crashThenPowerLoss = &fault{
		name: "crash-then-power-loss", text: "a crash",
		needs: []adapter.Feature{adapter.CrashPoints, adapter.PowerLoss}, atCall: adapter.CrashAtCall,
	}
	ioError = &fault{
		name: "io-error", text: "an I/O error", needs: []adapter.Feature{adapter.IOErrors}, atCall: adapter.ErrorAtCall,
	}
	journalLoss = &fault{
		name: "journal-loss", text: "the loss of every journal", needs: []adapter.Feature{adapter.JournalLoss}, power: true,
	}

	faults = []*fault{processCrash, powerLoss, crashThenPowerLoss, ioError, journalLoss}
)

// missing returns a feature that the fault needs and that the adapter lacks, or "".
func (f *fault) missing(declared Declaration) adapter.Feature {
	if i := slices.IndexFunc(f.needs, func(need adapter.Feature) bool { return !declared.has(need) }); i >= 0 {
		return f.needs[i]
	}
	return ""
}

// A plan describes one run of a case. Each run has its faults in a single step, so that no failure in one
// step hides the faults of another.
type plan struct {
	fault *fault // decides which crashes lose power, even if it is not armed
	step  int    // the step of the fault; earlier steps have only process crashes
	armed bool
	call  int // or afterReply; in a target, also everyCall
	// second, if set, is a fault in the recovery that follows the first.
	second *adapter.Fault
	// killsRecovery makes a second crash a kill, even if the first is a power loss.
	killsRecovery bool
	// targets identify the calls of both faults in a log with concurrent calls, whose numbers vary.
	targets [2]callID
	// direct replaces the crashes and snapshots before the step with the ops that they commit.
	direct bool
	// omits lists further steps to replace in that way. An op among them is left out.
	omits []int
	// loss selects one of the disks that the power loss at the call can leave. Only the driver's disk has several.
	loss lossChoice
	// search is set while the plan goes through those disks.
	search *lossSearch
	// fixed replaces the results of some crashes of the replica, which it counts from 0.
	fixed map[int]powerfs.Aftermath
	// long is the message that is padded to more than a page, or "".
	long   string
	detour detour
	// surveys ends the run at its fault. See survey.
	surveys bool
	// reboots drops the data of a failed fsync from the page cache when the replica restarts.
	reboots bool
	// withholds selects the journal that a recovery gets, by its index in injector.withholdings.
	withholds int
	repair    repair

	// These belong to a fullCase: the length of its messages, the bytes that stay free when its disk fills, and whether
	// its removal frees space on a disk with room.
	messageBytes int
	free         int64
	mustFree     bool
}

// A detour is another way to go on after a fault. The usual way repeats the request, which can repair the damage.
type detour int

const (
	noDetour detour = iota
	// restartAtOnce restarts the replica even if it lives on, and catches up with ops instead of a snapshot.
	restartAtOnce
	// skipRetry sends the append that follows a failed removal, and then restarts the replica.
	skipRetry
	// losePowerAtOnce cuts the power after a request that has succeeded despite an I/O error.
	losePowerAtOnce
)
